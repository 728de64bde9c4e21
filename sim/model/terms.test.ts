import { execFile, spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeEach, expect, onTestFinished, test } from 'vitest'

const hasTools = ['spin', 'gcc'].every((tool) => spawnSync(tool, ['-V']).error === undefined)
beforeEach(({ skip }) => skip(!hasTools, 'needs spin and gcc: apt-get install spin gcc'))

/** Spin's report of a search that ends at the first broken assertion. */
async function search(fault: string): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), 'mesh-model-'))
  const ended = new AbortController()
  onTestFinished(() => {
    ended.abort()
    return rm(cwd, { recursive: true })
  })
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd, signal: ended.signal })
  await run('spin', `-DFAULT=${fault}`, '-a', join(import.meta.dirname, 'terms.pml'))
  await run('gcc', '-O1', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c')
  // -E: a candidate may wait for ever. -b: a search that is cut short by its depth is an error.
  return (await run('./pan', '-E', '-b', '-n', '-w22')).stdout
}

test('in no order of steps does a change of term or of replicas break a rule', async () => {
  const report = await search('NONE')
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
  expect(await search(fault)).toMatch(new RegExp(`assertion violated (${rules})`))
})
