import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId } from '../../../mesh/ids.ts'
import { emptyRegistry } from '../../../mesh/registry/state.ts'
import { tried, trying } from '../../../mesh/registry/trials.ts'
import type { Command, ShardEntry, Work } from '../../../mesh/registry/types.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { Trials, type TrialsInit } from './trials.ts'

const boot = bootId(peerId('a'), '1')
const entry: ActorEntry & ShardEntry = {
  key: actorKey('Parser', 'a'),
  options: { class: { keepers: 1 }, labels: {} },
  incarnation: 1,
  epoch: 5,
  home: boot,
  sources: [],
  restarts: 0,
  status: { kind: 'running' },
}
const work = (args: string): Work => ({ method: 'parse', args })

/** Trials of blamed work, by its arguments. Commands take `latencyMs`, and fail while there is no head. */
function trialsWith(blamed: readonly string[], lost = 1, lostAgoMs = 0) {
  const clock = new TestClock()
  const registry = emptyRegistry(logKey('log-0'))
  const trials = blamed.map((args) => ({
    ...work(args),
    actor: entry.key,
    lost,
    lostAt: clock.wall() - lostAgoMs,
    epoch: 4,
  }))
  registry.shards.set(entry.key, { ...entry, trials })
  const on = { head: true, commands: 0 }
  const command = async (issued: Command): Promise<void> => {
    on.commands++
    await new Promise<void>((resolve) => void clock.setTimer(10, resolve))
    if (!on.head) throw new Error('no head')
    if (issued.kind === 'trying') trying(registry, issued)
    if (issued.kind === 'tried') tried(registry, issued)
  }
  const made = new Trials({ mesh: { registry, command }, clock, boot } as unknown as TrialsInit)
  const begun: string[] = []
  const begin = async (args: string) => {
    const end = await made.begin(entry, work(args))
    begun.push(args)
    return end
  }
  const onRecord = () =>
    (registry.shards.of(entry.key)!.trials ?? []).filter(({ epoch }) => epoch === 5).map(({ args }) => args)
  return { clock, on, begin, begun, onRecord, made }
}

test('trials B2: blamed work takes turns, and nothing else waits for it', async () => {
  const { clock, begin, begun, onRecord } = trialsWith(['x', 'y'])
  const [first] = [begin('x'), begin('y'), begin('new')]
  await clock.run(100)
  expect(begun.toSorted()).toEqual(['new', 'x'])
  expect(onRecord().toSorted()).toEqual(['new', 'x'])
  const end = await first
  end!()
  await clock.run(100)
  expect(begun.at(-1)).toBe('y')
  expect(onRecord().toSorted()).toEqual(['new', 'y'])
})

test('trials B1: blamed work begins only when it is on record, however long that takes', async () => {
  const { clock, on, begin, begun } = trialsWith(['x'])
  on.head = false
  void begin('x')
  void begin('new')
  await clock.run(60_000)
  // A first loss is usually not the fault of the work.
  expect(begun).toEqual(['new'])
  on.head = true
  await clock.run(2000)
  expect(begun).toEqual(['new', 'x'])
})

test('equal work at the same time is one trial, which ends after ten seconds even if the work continues', async () => {
  const { clock, on, begin, onRecord } = trialsWith([])
  const ends = Array.from({ length: 100 }, () => begin('same'))
  await clock.run(100)
  expect(on.commands).toBe(1)
  for (const end of ends.slice(1)) (await end)!()
  await clock.run(1000)
  expect(onRecord()).toEqual(['same'])
  await clock.run(10_000)
  expect(onRecord()).toEqual([])
})

test('work that was set aside is refused for half a minute, then tried once more', async () => {
  const { clock, begin } = trialsWith(['x'], 2)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(29_000)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(2000)
  expect(await clock.await(begin('x'))).toBeTypeOf('function')
})

test('the pause of work that was set aside does not begin again at each home, nor grow if clocks differ', async () => {
  const moved = trialsWith(['x'], 2, 25_000)
  expect(await moved.clock.await(moved.begin('x'))).toBeUndefined()
  await moved.clock.run(6000)
  expect(await moved.clock.await(moved.begin('x'))).toBeTypeOf('function')
  const { clock, begin } = trialsWith(['x'], 2, -3_600_000)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(31_000)
  expect(await clock.await(begin('x'))).toBeTypeOf('function')
})

test('blamed work that runs for long gives up its turn', async () => {
  const { clock, begin, begun } = trialsWith(['x', 'y'])
  void begin('x')
  void begin('y')
  await clock.run(11_000)
  expect(begun).toEqual(['x', 'y'])
})

test('trials B1: work that begins again just after its end stays on record until its next end', async () => {
  const { clock, begin, onRecord } = trialsWith([])
  const first = await clock.await(begin('same'))
  first!()
  await clock.run(50)
  const second = await clock.await(begin('same'))
  await clock.run(1000)
  expect(onRecord()).toEqual(['same'])
  second!()
  await clock.run(200)
  expect(onRecord()).toEqual([])
})

test('trials B3: a call that waits for its actor is on record until it is answered, unless it was blamed', async () => {
  const { clock, made, onRecord } = trialsWith(['blamed'])
  const [answered] = ['new', 'blamed'].map((args) => made.expect(entry, () => work(args)))
  await clock.run(1000)
  expect(onRecord()).toEqual(['new'])
  answered!()
  await clock.run(200)
  expect(onRecord()).toEqual([])
})
