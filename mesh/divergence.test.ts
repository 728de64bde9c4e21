import { expect, test } from 'vitest'
import { Divergence } from './divergence.ts'
import { ANCESTORS_PER_PAGE, NAMED_ANCESTORS } from './lineage.ts'
import type { Ancestor, Pointer } from './log-types.ts'
import type { MeshMessage } from './messages.ts'
import type { MeshParts } from './parts.ts'
import { PointerStore } from './pointer.ts'
import { Bench, boot, digest, peer, pointerAfter, pointerOf, storedAs } from './test-support/role.ts'

/** What a store knows. */
interface History {
  readonly pointer: Pointer
  readonly ancestors: readonly Ancestor[]
}

const first: History = storedAs(pointerOf('a', ['a', 'b', 'c']))

/** One more term for each writer. Keys differ by writer, so histories with different writers are forks. */
const writtenBy = (...writers: string[]): History =>
  writers.reduce((before, name) => {
    const pointer = { ...pointerAfter(before.pointer, `${name}-${before.pointer.term}`), writer: boot(name) }
    return { pointer, ancestors: before.ancestors.concat(pointer.lineage.ancestors.slice(-1)) }
  }, first)

function judge(
  self: string,
  other: string,
  known: Partial<History>,
  { hearsHead = false, applied = 0 } = {},
) {
  const bench = new Bench(self, [other])
  const { env } = bench
  env.door.isExpelled = (id) => id === 'thief'
  env.door.roleOf = (id) => (id === 'thief' || id === 'new' ? undefined : 'host')
  env.door.digest = digest
  const pointers = new PointerStore(env, known, () => {})
  const follower = { log: known.pointer?.key, applied }
  const parts = { env, pointers, logs: new Map(), membership: new Map(), follower }
  const divergence = new Divergence(parts as unknown as MeshParts, () => hearsHead)
  const receive = (message: MeshMessage): void => {
    if (divergence.refuses(peer(other), boot(other), message)) return
    if (message.kind === 'pointer') pointers.adopt(message.pointer)
    if (message.kind === 'fetchAncestors' || message.kind === 'ancestors')
      divergence.handle(peer(other), message)
    bench.settle()
  }
  return { bench, pointers, divergence, receive }
}

/** The host `c` shows its pointer to `b`. Every other request is lost, and every answer comes twice. */
function shown(history: History, { known = first as Partial<History>, hearsHead = false, applied = 0 } = {}) {
  const [b, c] = [judge('b', 'c', known, { hearsHead, applied }), judge('c', 'b', history)]
  b.receive({ kind: 'pointer', pointer: history.pointer })
  for (let tick = 0; tick < 10; tick++) {
    b.bench.env.now += b.bench.env.settings.resendMs
    b.divergence.reconsider((_from, _boot, message) => b.receive(message))
    b.bench.settle()
    for (const request of b.bench.take('fetchAncestors')) if (tick % 2 === 1) c.receive(request)
    for (const answer of c.bench.take('ancestors').flatMap((each) => [each, each])) b.receive(answer)
  }
  return b
}

function verdict(...meeting: Parameters<typeof shown>): string {
  const { divergence } = shown(...meeting)
  if (!divergence.ignores(peer('c'))) return 'heard'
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

const TERMS = [2, NAMED_ANCESTORS, NAMED_ANCESTORS + 1, NAMED_ANCESTORS + 2, 2.5 * ANCESTORS_PER_PAGE]

test.each(TERMS)('[store-knows-all-ancestors]: old and new peers catch up with %i terms', (terms) => {
  const far = writtenBy(...'c'.repeat(terms))
  for (const known of [{}, first, writtenBy(...'c'.repeat(terms / 2))]) {
    const { current, ancestors } = shown(far, { known }).pointers
    expect({ pointer: current, ancestors }).toEqual(far)
  }
  expect(verdict(first, { known: far })).toBe('heard')
})

test.each(TERMS)('[follow-own-history]: %i terms hide no fork, from either side', (terms) => {
  const far = writtenBy(...'c'.repeat(terms))
  for (const fork of [writtenBy('a'), writtenBy(...'a'.repeat(100))]) {
    expect(verdict(far, { known: fork })).toBe('refused')
    expect(verdict(fork, { known: far })).toBe('refused')
  }
  expect(verdict(far, { applied: 1 })).toBe('heard')
  expect(verdict(far, { applied: 2 })).toBe('refused')
})

test('[ancestors-match-digest]: the carrier of a fork cannot make up its ancestors', () => {
  const { pointer } = writtenBy(...'c'.repeat(100))
  const { ancestors } = writtenBy(...'a'.repeat(100))
  expect(verdict({ pointer, ancestors }, { known: writtenBy('a') })).toBe('refused')
})

test('a pointer whose ancestors never come is not followed, and makes no head begin a term', () => {
  const { pointers, divergence, receive } = judge('b', 'c', first, { hearsHead: true })
  receive({ kind: 'pointer', pointer: writtenBy(...'c'.repeat(100)).pointer })
  divergence.reconsider((_from, _boot, message) => receive(message))
  expect(pointers.current).toBe(first.pointer)
  expect([divergence.ignores(peer('c')), divergence.hasDoubts]).toEqual([true, false])
})
