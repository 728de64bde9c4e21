import { beforeEach, expect, test } from 'vitest'
import { search, skipWithoutTools } from './search.ts'

beforeEach(skipWithoutTools)

test('in every order of steps, a transaction is atomic and leaves no lock', async () => {
  const report = await search('transactions.pml', 'NONE', '-O0')
  expect(report).toContain('errors: 0')
  expect(report).not.toContain('Search not completed')
})

test.each([
  ['PREPARED_EXPIRES', 'atomicity'],
  ['DEPOSED_ANSWERS', 'atomicity'],
  ['COMMITS_BEFORE_DURABLE', 'atomicity'],
  ['IGNORES_UNANSWERED', 'atomicity'],
  ['KEEPS_NAME', 'atomicity'],
  ['FORGETS_EARLY', 'atomicity'],
  ['IGNORES_TOKEN', 'atomicity'],
  ['NEVER_ASKS', 'locksEnd'],
])('the planted fault %s breaks %s', async (fault, rule) => {
  expect(await search('transactions.pml', fault, '-O0')).toContain(`assertion violated ${rule}`)
})
