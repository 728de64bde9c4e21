import { beforeEach, expect, test } from 'vitest'
import { search, skipWithoutTools } from './search.ts'

beforeEach(skipWithoutTools)

test('in no order of steps does a change of term or of replicas break a rule', async () => {
  const report = await search('terms.pml', 'NONE', '-O1')
  expect(report).toContain('errors: 0')
  expect(report).not.toContain('Search not completed')
})

test.each([
  ['IGNORES_ACCEPTED', 'oneSuccessor'],
  ['BREAKS_PROMISE', 'oneSuccessor'],
  ['VOTES_ON_FORGOTTEN', 'oneSuccessor|snapshotIsFound|commitsSurvive'],
  ['FORGETS_NEWEST', 'oneSuccessor|snapshotIsFound|commitsSurvive'],
  ['SNAPSHOT_ON_ONE', 'snapshotIsFound'],
  ['APPENDS_AFTER_SEAL', 'commitsSurvive'],
  ['REPLACED_REPLICA_VOTES', 'oneSuccessor|snapshotIsFound|commitsSurvive'],
  ['REFUSES_UNSEEN', 'everyReplicaVotes'],
])('the planted fault %s breaks %s', async (fault, rules) => {
  expect(await search('terms.pml', fault, '-O1')).toMatch(new RegExp(`assertion violated (${rules})`))
})
