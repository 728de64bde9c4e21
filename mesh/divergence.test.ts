import { expect, test } from 'vitest'
import { Divergence } from './divergence.ts'
import { MAX_ANCESTORS } from './lineage.ts'
import type { Pointer } from './log-types.ts'
import type { Parts } from './parts.ts'
import { PointerStore } from './pointer.ts'
import { Bench, boot, peer, pointerAfter, pointerOf } from './test-support/role.ts'

const first = pointerOf('a', ['a', 'b', 'c'])
const writtenBy = (...writers: string[]): Pointer =>
  writers.reduce((before, name) => ({ ...pointerAfter(before), writer: boot(name) }), first)

/** What a peer makes of a pointer that the honest host `c` carries. */
function verdict(pointer: Pointer, { self = 'b', known = first, hearsHead = false } = {}): string {
  const { env } = new Bench(self, ['c'])
  env.door.isExpelled = (id) => id === 'thief'
  env.door.roleOf = (id) => (id === 'thief' || id === 'new' ? undefined : 'host')
  const parts = {
    env,
    pointers: new PointerStore(env, known, () => {}),
    logs: new Map(),
    membership: new Map(),
    follower: {},
  }
  const divergence = new Divergence(parts as unknown as Parts, () => hearsHead)
  if (!divergence.refuses(peer('c'), boot('c'), { kind: 'pointer', pointer })) return 'heard'
  return divergence.has(peer('c')) ? 'refused' : 'doubted'
}

test('[no-expelled-history]: later terms of honest peers do not hide that of an expelled one', () => {
  expect(verdict(writtenBy('thief'))).toBe('refused')
  expect(verdict(writtenBy('thief', ...'c'.repeat(100)))).toBe('refused')
  expect(verdict(writtenBy('thief', 'c'), { known: writtenBy('thief') })).toBe('heard')
})

test('[head-outranks-rescue]: only a peer without a head follows a writer that it does not know', () => {
  expect(verdict(writtenBy('new', 'c'), { hearsHead: true })).toBe('doubted')
  expect(verdict(writtenBy('new', 'c'))).toBe('heard')
  expect(verdict(writtenBy('a', 'c'), { hearsHead: true })).toBe('heard')
})

test('no number of terms lets a fork replace the history of a replica, or of a peer with a head', () => {
  const far = writtenBy(...'c'.repeat(MAX_ANCESTORS + 1))
  expect(verdict(writtenBy(...'c'.repeat(MAX_ANCESTORS)))).toBe('heard')
  expect(verdict(far)).toBe('refused')
  expect(verdict(far, { self: 'd', hearsHead: true })).toBe('refused')
  expect(verdict(far, { self: 'd' })).toBe('heard')
  expect(verdict(first, { known: far })).toBe('heard')
})
