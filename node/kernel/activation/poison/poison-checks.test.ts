import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId } from '../../../../mesh/ids.ts'
import { tried, trying } from '../../../../mesh/registry/poison-checks.ts'
import { emptyRegistry } from '../../../../mesh/registry/state.ts'
import type { Command, HostWork, ShardEntry } from '../../../../mesh/registry/types.ts'
import { TestClock } from '../../../../testnet/in-process/test-support/clocks.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import { PoisonChecks, type PoisonChecksInit } from './poison-checks.ts'

const boot = bootId(peerId('a'), '1')
const entry: ActorEntry & ShardEntry = {
  key: actorKey('Parser', 'a'),
  options: { class: { replicas: 1 }, labels: {} },
  incarnation: 1,
  epoch: 5,
  owner: boot,
  segments: [],
  restarts: 0,
  status: { kind: 'running' },
}
const work = (args: string): HostWork => ({ method: 'parse', args })

/** Poison checks of blamed work, by its arguments. Commands take `latencyMs`, and fail while there is no head. */
function poisonChecksWith(blamed: readonly string[], lost = 1, lostAgoMs = 0) {
  const clock = new TestClock()
  const registry = emptyRegistry(logKey('log-0'))
  const poisonChecks = blamed.map((args) => ({
    ...work(args),
    actor: entry.key,
    lost,
    lostAt: clock.wall() - lostAgoMs,
    epoch: 4,
  }))
  registry.shards.set(entry.key, { ...entry, poisonChecks })
  const on = { head: true, commands: 0 }
  const command = async (issued: Command): Promise<void> => {
    on.commands++
    await new Promise<void>((resolve) => void clock.setTimer(10, resolve))
    if (!on.head) throw new Error('no head')
    if (issued.kind === 'trying') trying(registry, issued)
    if (issued.kind === 'tried') tried(registry, issued)
  }
  const culprits = { reportedAt: () => undefined }
  const made = new PoisonChecks({
    mesh: { registry, command, members: () => [] },
    clock,
    boot,
    culprits,
  } as unknown as PoisonChecksInit)
  const begun: string[] = []
  const begin = async (args: string) => {
    const end = await made.begin(entry, work(args))
    begun.push(args)
    return end
  }
  const onRecord = () =>
    (registry.shards.of(entry.key)!.poisonChecks ?? [])
      .filter(({ epoch }) => epoch === 5)
      .map(({ args }) => args)
  return { clock, on, begin, begun, onRecord, made, registry }
}

test('[suspects-spread-out]: blamed work takes turns, and nothing else waits for it', async () => {
  const { clock, begin, begun, onRecord } = poisonChecksWith(['x', 'y'])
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

test('[blame-only-running-work]: blamed work begins only when it is on record, however long that takes', async () => {
  const { clock, on, begin, begun } = poisonChecksWith(['x'])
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

test('equal work at the same time is one poison check, which lasts as long as any of it runs', async () => {
  const { clock, on, begin, onRecord } = poisonChecksWith([])
  const ends = Array.from({ length: 100 }, () => begin('same'))
  await clock.run(100)
  expect(on.commands).toBe(1)
  for (const end of ends.slice(1)) (await end)!()
  await clock.run(1000)
  expect(onRecord()).toEqual(['same'])
  await clock.run(60_000)
  expect(onRecord()).toEqual(['same'])
  ;(await ends[0])!()
  await clock.run(1000)
  expect(onRecord()).toEqual([])
})

test('work that was quarantined is refused for 20 s, then tried once more', async () => {
  const { clock, begin } = poisonChecksWith(['x'], 2)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(19_000)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(2000)
  expect(await clock.await(begin('x'))).toBeTypeOf('function')
})

test('the pause of work that was quarantined does not begin again at each owner, nor grow if clocks differ', async () => {
  const moved = poisonChecksWith(['x'], 2, 15_000)
  expect(await moved.clock.await(moved.begin('x'))).toBeUndefined()
  await moved.clock.run(6000)
  expect(await moved.clock.await(moved.begin('x'))).toBeTypeOf('function')
  const { clock, begin } = poisonChecksWith(['x'], 2, -3_600_000)
  expect(await clock.await(begin('x'))).toBeUndefined()
  await clock.run(21_000)
  expect(await clock.await(begin('x'))).toBeTypeOf('function')
})

test('[suspects-spread-out]: long work begins at different times, and all of it within seconds', async () => {
  const all = Array.from({ length: 100 }, (_, n) => `${n}`)
  const { clock, begin, begun } = poisonChecksWith(all)
  for (const args of all) void begin(args)
  await clock.run(2500)
  expect(begun.length).toBeGreaterThan(30)
  expect(begun.length).toBeLessThan(70)
  await clock.run(1600)
  expect(begun).toHaveLength(100)
})

test('[blame-only-running-work]: work that begins again just after its end stays on record until its next end', async () => {
  const { clock, begin, onRecord } = poisonChecksWith([])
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

test('[waiting-call-blamed-once]: a call that waits for its actor is on record until it is answered, unless it was blamed', async () => {
  const { clock, made, onRecord } = poisonChecksWith(['blamed'])
  const [answered] = ['new', 'blamed'].map((args) => made.expect(entry, () => work(args)))
  await clock.run(1000)
  expect(onRecord()).toEqual(['new'])
  answered!()
  await clock.run(200)
  expect(onRecord()).toEqual([])
})

test.each([
  [2, ['x']],
  [3, []],
])(
  '[write-by-mesh-version]: at mesh version %i, a minute of running leaves %j registered',
  async (version, left) => {
    const { clock, begin, onRecord, registry } = poisonChecksWith(['x'])
    registry.version = version
    void begin('x')
    await clock.run(59_000)
    expect(onRecord()).toEqual(['x'])
    await clock.run(2000)
    expect(onRecord()).toEqual(left)
  },
)

test('[waiting-call-blamed-once]: a call that only waits does not clear the count of its fadings', async () => {
  const { clock, made, registry } = poisonChecksWith([])
  const poisonChecks = [{ ...work('x'), actor: entry.key, lost: 0, lostAt: 0, epoch: 0, fadings: 2 }]
  registry.shards.set(entry.key, { ...entry, poisonChecks })
  made.expect(entry, () => work('x'))
  await clock.run(20_000)
  expect(registry.shards.of(entry.key)!.poisonChecks).toEqual(poisonChecks)
})
