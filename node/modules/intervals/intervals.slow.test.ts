import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, type ActorOptions } from '../../index.ts'

/** `seen` has the peer of each tick, also of those whose changes are lost. */
function game(more: ActorOptions = {}, inTick: (room: Actor) => unknown = () => {}) {
  const seen: string[] = []
  class Room extends Actor {
    static readonly options: ActorOptions = {
      ...more,
      methods: { view: { read: true }, _tick: { everyMs: 50 }, ...more.methods },
    }
    override state = { ticks: 0, ms: 0 }
    open() {}
    view() {
      return this.state
    }
    async _tick(elapsedMs: number) {
      seen.push(this.context.peer)
      this.state.ticks++
      this.state.ms += elapsedMs
      await inTick(this)
      if (more.durability === 'manual' && this.state.ticks % 10 === 0) this.schedule.after(0, this.open)
    }
  }
  return { Room, seen }
}

async function begin(...wanted: Parameters<typeof game>) {
  const { Room, seen } = game(...wanted)
  const lines: string[] = []
  const mesh = await createTestMesh({ actors: { Room }, peers: 3, log: (line) => lines.push(line) })
  onTestFinished(() => mesh.close())
  await mesh.actor(Room, 'r').open()
  const host = mesh.hostOf(mesh.actor(Room, 'r'))
  const room = mesh.peer((host + 1) % 3).actor(Room, 'r')
  const ticksIn = async (ms: number): Promise<number> => {
    seen.length = 0
    await mesh.advance(ms)
    return seen.length
  }
  return { mesh, Room, room, host, seen, lines, ticksIn }
}

describe.each(['synced', 'manual', { everyMs: 500 }] as const)('with the durability %j', (durability) => {
  test('[one-clock-per-object]: a watched room ticks at its rate through restarts and a crash', async () => {
    const { mesh, Room, room, host, ticksIn } = await begin({ durability, idleMs: 2000 })
    room.watch.view().subscribe(() => {})
    for (const fault of [
      () => mesh.advance(5000),
      () => mesh.node.admin.actors.restart(Room, 'r'),
      () => mesh.node.admin.actors.restart(Room, 'r', { force: true }),
      () => mesh.crash(host).then(() => mesh.restart(host)),
    ]) {
      await fault()
      await mesh.advance(1000)
      expect(await ticksIn(1000)).toBe(20)
    }
    expect((await room.view()).ticks).toBeGreaterThan(200)
  })

  test('[beats-need-owner]: a host that is cut off stops ticking', async () => {
    const { Room, seen } = game({ durability, idleMs: 0 })
    const mesh = runtimeMesh()
    for (const name of ['a', 'b', 'c']) await mesh.add(name, [Room])
    await mesh.await(mesh.node('a').runtime.ref(Room, 'r').open())
    await mesh.clock.run(3000)
    const host = mesh.hostOf('Room/r' as never)
    mesh.isolate(host)
    await mesh.clock.run(1100)
    seen.length = 0
    await mesh.clock.run(20_000)
    expect(new Set(seen).size).toBe(1)
    expect(seen).not.toContain(host)
  })
})

test('the time of a test mesh rests between its steps, however short the interval is', async () => {
  const { mesh, room, seen, ticksIn } = await begin({ methods: { _tick: { everyMs: 4 } } })
  expect([await ticksIn(1000), await ticksIn(1000)]).toEqual([250, 250])
  await mesh.settle()
  for (let turn = 0; turn < 2000; turn++) await new Promise(setImmediate)
  expect(seen).toHaveLength(250)
  const { ticks, ms } = await room.view()
  expect(ms).toBeGreaterThanOrEqual(4 * ticks - 1)
})

test.each([
  ['synced', 40],
  [{ everyMs: 1000 }, 2],
] as const)('ticks follow the durability %j', async (durability, writes) => {
  const { Room } = game({ durability })
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Room])
  await mesh.await(runtime.ref(Room, 'r').open())
  const durable = new Set<number>()
  await mesh.clock.run(2000, () => !durable.add(runtime.host.awake('Room/r' as never)!.log.existing.durable))
  expect(Math.abs(durable.size - writes)).toBeLessThanOrEqual(1)
})

test('[beats-are-no-use]: a room that nobody uses falls asleep, also with slow ticks, and one that does not exist never ticks', async () => {
  const { mesh, Room, room, ticksIn } = await begin({ idleMs: 2000 }, ({ context }) => context.kv.put('k', 1))
  mesh
    .actor(Room, 'absent')
    .watch.view()
    .subscribe(() => {})
  const stop = room.watch.view().subscribe(() => {})
  await mesh.advance(5000)
  expect(await ticksIn(1000)).toBe(20)
  stop()
  await mesh.advance(3000)
  expect(await ticksIn(1000)).toBe(0)
  await room.open()
  expect(await ticksIn(1000)).toBe(20)
})

test('[missed-beats-are-skipped]: a slow tick starves no call, and is told the time that has passed', async () => {
  const mesh = runtimeMesh()
  const { Room } = game({}, () => new Promise<void>((done) => mesh.clock.set(120, done)))
  const room = (await mesh.add('a', [Room])).runtime.ref(Room, 'r')
  await mesh.await(room.open())
  for (let call = 0; call < 10; call++) await mesh.await(room.open(), 200)
  await mesh.clock.run(3000)
  const { ticks, ms } = await mesh.await(room.view())
  expect(ticks).toBeGreaterThan(15)
  expect((ms - 50) / (ticks - 1)).toBeCloseTo(150, 0)
})

test('a tick that throws changes nothing, goes on, and is reported with restraint', async () => {
  const { room, lines, ticksIn } = await begin({}, () => Promise.reject(new Error('boom')))
  expect(await ticksIn(15_000)).toBe(300)
  expect((await room.view()).ticks).toBe(0)
  expect(lines.filter((line) => line.includes('the interval _tick has failed'))).toHaveLength(2)
})

test.each<[ActorOptions, string]>([
  [{ methods: { tick: { everyMs: 50 } } }, 'names tick, which is not a method of Room'],
  [{ methods: { view: { read: true, everyMs: 50 } } }, 'view is a read'],
  [{ methods: { _tick: { transaction: true, everyMs: 50 } } }, '_tick is a transaction'],
  [{ methods: { _tick: { everyMs: 3600_000 } } }, 'would not go on. Use an alarm'],
  [{ idleMs: 1000, methods: { _tick: { everyMs: 1001 } } }, 'falls asleep after 1000 ms'],
  [{ methods: { _tick: { everyMs: 0 } } }, '_tick.everyMs is 0, but must be from 1'],
  [{ methods: { open: { pacesMessages: true } } }, 'open has pacesMessages, but no everyMs'],
  [{ methods: { _tick: { everyMs: 50, pacesMessages: 50 as never } } }, 'must be true or false'],
  [{ methods: { _tick: { everyMs: 50, pacesMessages: true } } }, 'Room takes no connections'],
  [
    { methods: { _tick: { everyMs: 50, pacesMessages: true }, open: { everyMs: 80, pacesMessages: true } } },
    'has pacesMessages for _tick and open',
  ],
  [{ methods: { _tick: 50 as never } }, 'must be an object'],
])('%j is refused', async (options, message) => {
  await expect(begin(options)).rejects.toThrow(message)
})

test.each([2000, 1999])(
  '[beat-precedes-sleep]: an interval of %i ms runs once after each use, and then its actor sleeps',
  async (everyMs) => {
    const { Room, seen } = game({ idleMs: 2000, methods: { _tick: { everyMs } } })
    const mesh = runtimeMesh()
    const { runtime } = await mesh.add('a', [Room])
    for (const ticks of [1, 2, 3]) {
      await mesh.await(runtime.ref(Room, 'r').open())
      await mesh.clock.run(10_100)
      expect([seen.length, runtime.host.passive]).toEqual([ticks, 1])
    }
  },
)

test('[beat-precedes-sleep]: a crowded host lets each actor have its beat', async () => {
  const { Room, seen } = game({ methods: { _tick: { everyMs: 10_000 } } })
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Room], { limits: { crowd: 0 } })
  for (const name of ['a', 'b', 'c']) await mesh.await(runtime.ref(Room, name).open())
  await mesh.clock.run(30_000)
  expect([seen.length, runtime.host.passive]).toEqual([3, 3])
})
