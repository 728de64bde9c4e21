// Few calls and watches with many bytes. overload.test.ts has many with few.

import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeshError } from '../../api/errors.ts'
import { index, unique } from '../../api/indexes.ts'
import type { Watch } from '../../api/watch.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'

const LARGE = 100_000
const TEXT = 'x'.repeat(LARGE)
let door = Promise.withResolvers<void>()

const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n))
const outcomesOf = (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        ({ code }: MeshError) => code,
      ),
    ),
  )
const firstOf = (ok: number, all: number, code = 'OVERLOADED') => times(all, (n) => (n < ok ? 'ok' : code))

function opened(watch: Watch<unknown>): Watch<unknown> {
  watch.subscribe(() => {})
  return watch
}

type State = { text: string; count: number; tags: string[] }

class Doc extends Actor<State> {
  static readonly options = {
    readOnly: ['read', 'total'],
    transactions: ['fillAll', 'addAtomically'],
  } as const
  static readonly indexes = {
    tag: unique((s: State) => s.tags.map((key) => ({ key }))),
    line: index((s: State) => times(10, (key) => ({ key, value: s.text.slice(0, 10_000) }))),
  }
  override state: State = { text: '', count: 0, tags: [] }
  fill(length: number): void {
    this.state.text = 'x'.repeat(length)
  }
  tag(count: number): void {
    this.state.tags = times(count, (n) => `${this.context.name} ${n}`)
  }
  add(by: number): string {
    this.state.count += by
    return TEXT
  }
  async addAtomically(by: number): Promise<string> {
    await this.context.actor(Doc, '1').fill(this.state.count)
    return this.add(by)
  }
  read(_variant = 0): string {
    return this.state.text
  }
  async total(names: string[]): Promise<number> {
    return (await this.context.states(Doc, names)).length
  }
  async hang(_ballast: string): Promise<void> {
    await door.promise
  }
  fanOut(lengths: number[]): Promise<string[]> {
    return outcomesOf(lengths.map((length, n) => this.context.actor(Doc, `${n}`).hang('x'.repeat(length))))
  }
  async fillAll(count: number): Promise<void> {
    for (let n = 0; n < count; n++) await this.context.actor(Doc, `${n}`).fill(LARGE)
  }
}

/** Only the host has the limits. */
async function stage(limits: Partial<RuntimeLimits>) {
  door = Promise.withResolvers()
  const mesh = runtimeMesh()
  const host = await mesh.add('a', [Doc], { limits })
  const { runtime } = await mesh.add('b', [])
  await mesh.add('c', [])
  const doc = (name: string | number) => runtime.ref(Doc, `${name}`)
  await mesh.await(Promise.all(times(12, (n) => doc(n).fill(1))))
  const outcomes = (calls: readonly Promise<unknown>[]) => mesh.await(outcomesOf(calls))
  return { mesh, host, runtime, doc, outcomes }
}

test.each([1, 0])(
  '[large-answers-are-bounded]: calls that add %i are refused until their results are confirmed',
  async (by) => {
    const { mesh, runtime, doc, outcomes } = await stage({ pendingBytes: 12 * LARGE })
    for (let round = 0; round < 2; round++)
      expect(await outcomes([...times(6, () => doc(0).add(by)), doc(0).fill(2)])).toEqual([
        ...firstOf(3, 6),
        'ok',
      ])
    expect(await mesh.await(runtime.queries.states(Doc, ['0']))).toMatchObject([{ count: 6 * by }])
  },
)

test.each(['add', 'addAtomically'] as const)(
  'the sends of the app to %s all run at once, because their results are not kept',
  async (method) => {
    const { mesh, runtime, doc, outcomes } = await stage({ pendingBytes: 12 * LARGE })
    const sends = () => times(20, (n) => doc(0).send[method](n % 2))
    const calls = [...sends(), ...times(4, () => doc(0)[method](100)), ...sends(), doc(0).fill(2)]
    expect(await outcomes(calls)).toEqual([...firstOf(23, 24), ...firstOf(21, 21)])
    expect(await mesh.await(runtime.queries.states(Doc, ['0']))).toMatchObject([{ count: 320 }])
  },
)

test('[bounded-backlog]: answers that wait for a quorum count', async () => {
  const { mesh, host, doc, outcomes } = await stage({ pendingBytes: 2 * LARGE })
  await mesh.await(doc(0).fill(LARGE))
  for (let round = 0; round < 2; round++)
    expect(await outcomes(times(8, () => host.runtime.ref(Doc, '0').read()))).toEqual(firstOf(4, 8))
})

test('[bounded-backlog]: large calls cannot fill a host by going to many actors', async () => {
  const { mesh, doc, outcomes } = await stage({ pendingBytes: 2 * LARGE })
  const held = outcomesOf(times(8, (n) => doc(n).hang(TEXT)))
  await mesh.clock.run(500)
  expect(await outcomes([doc(9).fill(2)])).toEqual(['ok'])
  door.resolve()
  expect(await mesh.await(held)).toEqual(firstOf(5, 8))
})

test('[bounded-backlog]: the changes of open transactions count', async () => {
  const { mesh, doc, outcomes } = await stage({ pendingBytes: 4 * LARGE })
  expect(await outcomes([doc(11).fillAll(10)])).toEqual(['TRANSACTION_LIMIT'])
  await mesh.clock.run(1000)
  expect(await mesh.await(doc(0).read())).toBe('x')
  expect(await outcomes([doc(11).fillAll(3)])).toEqual(['ok'])
})

test('the large calls of methods have a limit, which leaves room for small ones', async () => {
  const { mesh, doc } = await stage({ pendingBytes: 3 * LARGE })
  door.resolve()
  for (let round = 0; round < 2; round++)
    expect(await mesh.await(doc(11).fanOut([...times(6, () => LARGE), 1]))).toEqual([...firstOf(3, 6), 'ok'])
})

test('so have claims of many unique values', async () => {
  const { host, doc, outcomes } = await stage({ pendingBytes: 2 * LARGE })
  const calls = [100, 100, 100, 1].map((count, n) => host.runtime.ref(Doc, `${n}`).tag(count))
  expect(await outcomes(calls)).toEqual(['ok', 'ok', 'OVERLOADED', 'ok'])
  expect(await outcomes([doc(2).tag(100)])).toEqual(['ok'])
})

test("an actor's keys follow the memory of its host", async () => {
  const { doc, outcomes } = await stage({ keyBytes: 2 * LARGE })
  const calls = times(3, (n) =>
    doc(0)
      .with({ idempotencyKey: `${n}` })
      .add(1),
  )
  expect(await outcomes(calls)).toEqual(firstOf(2, 3, 'TOO_MANY_KEYS'))
})

test('[largest-watch-ends]: also if it grows later, and a small one always finds room', async () => {
  const { mesh, doc, outcomes } = await stage({ watchBytes: 3.05 * LARGE })
  const watches = times(5, (n) => opened(doc(0).watch.read(n)))
  const living = async () =>
    (await outcomes(watches.map((watch) => watch.fresh()))).filter((its) => its === 'ok').length
  expect(await living()).toBe(5)
  await mesh.await(Promise.all([doc(0).fill(LARGE), doc(1).fill(LARGE / 10), doc(2).fill(2 * LARGE)]))
  expect(await living()).toBe(3)
  expect(await outcomes([opened(doc(1).watch.read()).fresh()])).toEqual(['ok'])
  expect(await living()).toBe(2)
  expect(await outcomes([opened(doc(2).watch.read()).fresh()])).toEqual(['OVERLOADED'])
  await mesh.await(doc(0).fill(1))
  await mesh.clock.run(1000)
  expect(await outcomes([opened(doc(2).watch.read()).fresh()])).toEqual(['ok'])
})

test('[largest-watch-ends]: a live query counts with its inputs, and a shared input counts once', async () => {
  const { mesh, doc, outcomes } = await stage({ watchBytes: 3.5 * LARGE })
  await mesh.await(Promise.all(times(5, (n) => doc(n).fill(LARGE))))
  expect(await outcomes([opened(doc(11).watch.total(times(5, String))).fresh()])).toEqual(['OVERLOADED'])
  const sharing = times(6, (n) => opened(doc(5 + n).watch.total(times(3, String))))
  for (let round = 0; round < 2; round++) {
    for (const watch of sharing) expect(await outcomes([watch.fresh()])).toEqual(['ok'])
    await mesh.clock.run(5000)
  }
})

test('[busy-link-gets-small-answers]: large states and pages come when it has room', async () => {
  const { mesh, host, runtime, doc, outcomes } = await stage({ readBytes: 2 * LARGE })
  const [{ states }, lines] = [runtime.queries, runtime.index(Doc, 'line')]
  await mesh.await(Promise.all(times(10, (n) => doc(n).fill(LARGE))))
  const queued = vi.spyOn(host.peer, 'queued').mockReturnValue(2 * LARGE)
  const answered = vi.fn()
  const large = [lines.page(), ...times(5, () => states(Doc, times(10, String)))].map((read) =>
    read.then(answered),
  )
  expect(await outcomes([states(Doc, ['11']), lines.get(0), lines.count()])).toEqual(['ok', 'ok', 'ok'])
  await mesh.clock.run(5000)
  expect(answered).not.toHaveBeenCalled()
  queued.mockRestore()
  expect(await outcomes(large)).toEqual(firstOf(6, 6))
})
