import { expect, test } from 'vitest'
import { candidateOf, lineOf } from './succession.ts'

test('a process of another user never follows the holder, whose next start could not open its files', () => {
  const server = { ...candidateOf({ dataDir: 'data' }, 'v1', {}), uid: 1000 }
  expect(lineOf([{ ...server, uid: 0 }, server], server, [])).toEqual([server])
})
