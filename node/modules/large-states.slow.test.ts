// States that no frame can carry, for readers and writers at other peers than their owner.

import { expect, test, vi } from 'vitest'
import { actorKey } from '../../mesh/ids.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../api/actor.ts'
import { type Change, index } from '../api/indexes.ts'
import { type InternalOptions, NO_HUGE_STATES } from '../kernel/call/internal-options.ts'
import type { RuntimeLimits } from '../limits/runtime-limits.ts'
import { sleep } from '../ports/timing.ts'
import { STATES, type StatesRequest } from './queries/query-requests.ts'

const MAX_BYTES = 100_000
/** Three pieces of a parcel. */
const HUGE = 2_200_000

/** Its period divides no piece, so a piece in the wrong place shows. */
const textOf = (length: number): string => 'abcdefg'.repeat(length / 7 + 1).slice(0, length)

class Page extends Actor<{ text: string }> {
  static readonly indexes = { all: index(() => ({ key: 0 })) }
  override state = { text: '' }
  fill(length: number): void {
    this.state.text = textOf(length)
  }
  isFilled(length: number): boolean {
    return this.state.text === textOf(length)
  }
}

/** The length of a state that has arrived whole. A failed comparison of the texts would print megabytes. */
function lengthOf(state: unknown): number | 'damaged' {
  const { text } = state as Page['state']
  return text === textOf(text.length) ? text.length : 'damaged'
}

async function lengthsIn(changes: AsyncIterable<Change>): Promise<Record<string, unknown>> {
  const lengths: Record<string, unknown> = {}
  for await (const { name, state } of changes) lengths[name] = lengthOf(state)
  return lengths
}

/** `a` hosts pages with these lengths, and `b` reads them. */
async function stage(lengths: Record<string, number>, more: Partial<RuntimeLimits> = {}) {
  const mesh = runtimeMesh()
  const limits = { maxBytes: MAX_BYTES, ...more }
  mesh.withoutActors.add('b')
  const host = await mesh.add('a', [Page], { limits })
  const { runtime, peer } = await mesh.add('b', [Page], { limits })
  await mesh.add('c', [])
  for (const [name, length] of Object.entries(lengths)) await mesh.await(runtime.ref(Page, name).fill(length))
  const readAll = () => lengthsIn(runtime.queries.changes(Page, { follow: false }))
  return { mesh, runtime, peer, readAll, hostParcels: host.runtime.parts.parcels }
}

test('[large-state-comes-alone], [parcel-is-let-go]: a feed has huge states, also while it follows', async () => {
  const lengths = { first: 5, huge: HUGE, between: 6, large: 2 * MAX_BYTES, last: 7 }
  const { mesh, runtime, readAll, hostParcels } = await stage(lengths)
  expect(await mesh.await(readAll())).toEqual(lengths)
  const changes = runtime.queries.changes(Page, {})[Symbol.asyncIterator]()
  for (const _ of Object.keys(lengths)) await mesh.await(changes.next())
  await mesh.await(runtime.ref(Page, 'first').fill(3 * MAX_BYTES))
  expect(lengthOf((await mesh.await(changes.next())).value.state)).toBe(3 * MAX_BYTES)
  await mesh.await(changes.return!())
  await mesh.clock.run(100)
  expect(hostParcels.bytes).toBe(0)
})

test('[large-state-in-slices]: an actor changes while its large state is encoded, and the reader gets one record', async () => {
  class Book extends Actor {
    override state = { pages: [] as { text: string; edition: number }[] }
    print(): void {
      this.state.pages = Array.from({ length: 50 }, () => ({ text: textOf(100_000), edition: 0 }))
    }
    revise(): void {
      for (const page of this.state.pages) page.edition++
    }
  }
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Book], { pause: () => sleep(mesh.node('a').clock, 5) })
  const book = runtime.ref(Book, 'thick')
  await mesh.await(book.print())
  let isRead = false
  let revisions = 0
  const revise = async (): Promise<void> => {
    for (; !isRead; revisions++) await book.revise()
  }
  const read = runtime.queries.states(Book, ['thick'], {}).finally(() => (isRead = true))
  const [[state]] = await mesh.await(Promise.all([read, revise()]))
  const editions = [...new Set((state as Book['state']).pages.map(({ edition }) => edition))]
  expect(editions).toHaveLength(1)
  expect(revisions - editions[0]!).toBeGreaterThan(5)
})

test('a read takes one huge state beside others, and a page ends before the second', async () => {
  const large = 2 * MAX_BYTES
  const { mesh, runtime } = await stage({ a: 5, b: large, c: large, d: 6 })
  const states = (names: string, options: InternalOptions = {}) =>
    mesh.await(runtime.queries.states(Page, [...names], options))
  expect((await states('abd')).map(lengthOf)).toEqual([5, large, 6])
  await expect(states('bc')).rejects.toThrow('Read fewer at a time')
  await expect(states('b', { [NO_HUGE_STATES]: true })).rejects.toMatchObject({ code: 'TOO_LARGE' })
  const all = runtime.index(Page, 'all')
  const first = await mesh.await(all.page({ states: true }))
  const second = await mesh.await(all.page({ states: true, after: first.next }))
  expect([first, second].map(({ rows }) => rows.map(({ state }) => lengthOf(state)))).toEqual([
    [5, large],
    [large, 6],
  ])
  expect(second.next).toBeUndefined()
})

test('[parcels-take-turns], [parcel-is-let-go]: readers that never fetch cost one copy, for a while', async () => {
  const large = 2 * MAX_BYTES
  const { mesh, peer, readAll, hostParcels } = await stage({ large, small: 5 }, { pendingBytes: large })
  const ask = (name: string, ticketWithinMs?: number) => {
    const actor = actorKey('Page', name)
    const actors: StatesRequest['actors'] = [[actor, mesh.registry.shards.of(actor)!.epoch]]
    const asked = { actors, want: { kind: 'states' }, isBackground: false, ticketWithinMs } as const
    return mesh.await(peer.ask(mesh.node('a').peer.self, STATES, asked, 3000))
  }
  // This reader takes no ticket.
  expect(await ask('large')).toBeInstanceOf(Uint8Array)
  expect(hostParcels.bytes).toBe(0)
  for (let n = 0; n < 3; n++) await ask('large', 3000)
  expect(Math.round(hostParcels.bytes / large)).toBe(1)
  expect(await mesh.await(readAll(), 60_000)).toEqual({ large, small: 5 })
})

test('[parcel-is-one-value]: a feed asks anew if a parcel is gone in the middle of its fetch', async () => {
  const { mesh, peer, readAll, hostParcels } = await stage({ huge: HUGE })
  const { ask } = peer
  let pieces = 0
  vi.spyOn(peer, 'ask').mockImplementation(async (to, request, ...rest) => {
    if (request.kind === 'piece' && ++pieces === 2) hostParcels.stop()
    return ask(to, request, ...rest)
  })
  expect(await mesh.await(readAll())).toEqual({ huge: HUGE })
  expect(pieces).toBe(8)
})

test('an import and a restore give an actor a huge state', async () => {
  const { mesh, runtime } = await stage({ old: 5 })
  const given = (name: string) => ({ name, version: 0, state: { text: textOf(HUGE) } })
  for (const name of ['new', 'old']) {
    expect(await mesh.await(runtime.import(Page, given(name), { replace: true }))).toBe(true)
    expect(await mesh.await(runtime.ref(Page, name).isFilled(HUGE))).toBe(true)
  }
  const { record } = await mesh.await(runtime.past.stateOf(actorKey('Page', 'old'), undefined))
  await mesh.await(runtime.ref(Page, 'old').fill(1))
  const restore = () => mesh.await(runtime.past.backups.restoreActors('Page', { name: 'old', record }))
  expect(await restore()).toMatchObject({ changed: { count: 1 }, examples: [{ field: 'text' }] })
  expect(await restore()).toMatchObject({ unchanged: { count: 1 } })
  expect(await mesh.await(runtime.ref(Page, 'old').isFilled(HUGE))).toBe(true)
  expect(runtime.parts.parcels.bytes).toBe(0)
})

test('a huge state is migrated, and a feed has it in the new shape', async () => {
  const { mesh } = await stage({ large: 2 * MAX_BYTES, small: 5 })
  class Next extends Page {
    static readonly version = 1
    static migrate = ({ text }: Page['state']) => ({ text: textOf(text.length + 1) })
  }
  mesh.release({ Page: Next })
  for (const name of 'abc') mesh.crash(name)
  await mesh.restart('a', 'b', 'c')
  const { queries } = mesh.node('b').runtime
  expect(await mesh.await(queries.migrator.finish('Page', {}))).toMatchObject({ phase: 'done', unfit: [] })
  const lengths = await mesh.await(lengthsIn(queries.changes('Page', { follow: false })))
  expect(lengths).toEqual({ large: 2 * MAX_BYTES + 1, small: 6 })
})
