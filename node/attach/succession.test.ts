import { expect, test } from 'vitest'
import { asServer } from '../api/as-server.ts'
import type { NodeOptions } from '../api/node.ts'
import { candidateOf, lineOf, outranks } from './succession.ts'

test('a process of another user never follows the holder, whose next start could not open its files', () => {
  const server = { ...candidateOf({ dataDir: 'data' }, 'v1', {}), uid: 1000 }
  expect(lineOf([{ ...server, uid: 0 }, server], server, [])).toEqual([server])
})

const candidate = (release: string, options: Partial<NodeOptions> = {}) =>
  candidateOf({ dataDir: 'data', ...options }, release, {})

test('a server never steps down, a script does for a server, and servers come first in the line', () => {
  const [server, next, script] = [
    candidate('v1', { host: true }),
    candidate('v2', { keep: true }),
    candidate('v2'),
  ]
  const releases = [server.release, next.release]
  expect([outranks(next, server, releases), outranks(server, script, releases)]).toEqual([false, true])
  expect(lineOf([script, server, next], server, releases)).toEqual([next, server, script])
})

test('`host: false` makes a script of a process that would be a server', () => {
  const all = [{}, asServer({}), asServer({ host: false }), { keep: true, host: false }]
  expect(all.map((options) => candidate('v1', options).isServer)).toEqual([false, true, false, false])
})
