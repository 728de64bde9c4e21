// Rooms with `pacesMessages`: when their inputs run, and that waiting loses none of them.

import { expect, test } from 'vitest'
import { Actor, type ActorClass, type CloseReason, type Connection } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { meshOf } from '../actor-stage.ts'

/** What the hooks have seen, also in runs that threw. */
let runs: { readonly event: string; readonly at: number }[] = []
let now: () => number
let inTick: () => Promise<void> | undefined

class Room extends Actor<{ events: string[] }, { user: string; receives: string; sends: string }> {
  static readonly actorName = 'Ledger'
  override state = { events: [] as string[] }

  protected override onResume(): void {}
  protected override onMessage(_: Connection, event: string): Promise<void> | undefined {
    runs.push({ event, at: now() })
    this.state.events.push(event)
    this.connections.broadcast(event)
    if (event === 'throw') throw new Error('as planned')
    return event === 'throw later' ? Promise.reject(new Error('as planned')) : undefined
  }
  protected override onDisconnect({ user }: Connection, { code }: CloseReason): void {
    this.state.events.push(`-${user} ${code}`)
  }
  _tick(): Promise<void> | undefined {
    runs.push({ event: 'tick', at: now() })
    return inTick()
  }
  open(): void {}
  events(): readonly string[] {
    return this.state.events
  }
}

/** The room is at `host`, and its tick sends nothing. `holder` is another peer. */
async function begin({ everyMs = 50, pacesMessages = true, isRelaxed = false } = {}) {
  const options = {
    methods: { _tick: { everyMs, pacesMessages } },
    ...(isRelaxed && { durability: { everyMs: 250 } }),
  }
  const type = Object.assign(class extends Room {}, { options }) as ActorClass
  const at = await meshOf(3, { types: () => [type] })
  const { clock } = at.mesh
  now = () => clock.now
  inTick = () => undefined
  await at.call(at.ids[0]!, 'x', 'open')
  const host = at.owner('x')
  const holder = at.others(host).at(-1)!
  at.mesh.peers.get(holder)!.driver.describe({ canHost: false }) // Otherwise the room would follow its sockets.
  await clock.run(1000)
  const connect = async (user: string, peer = holder) => {
    const socket = at.runtimes.get(peer)!.ref(Room, 'x').connect({ user })
    const heard: string[] = []
    socket.subscribe((message) => heard.push(message))
    await at.mesh.await(socket.opened)
    return { socket, heard }
  }
  const { socket } = await connect('ada')
  /** Sends `count` inputs 7 ms apart. Returns for each how long it took to run, and how long it then waited for a tick. */
  const play = async (count: number, from = socket) => {
    runs = []
    const sentAt: number[] = []
    for (let n = 0; n < count; n++) {
      sentAt.push(clock.now)
      from.send(`${n}`)
      await clock.run(7)
    }
    await clock.run(250)
    const inputs = runs.filter(({ event }) => event !== 'tick')
    expect(inputs.map(({ event }) => event)).toEqual(sentAt.map((_, n) => `${n}`))
    const tickAfter = (run: (typeof runs)[number]) =>
      runs.slice(runs.indexOf(run)).find(({ event }) => event === 'tick')
    return {
      wakeUps: new Set(inputs.map(({ at }) => at)).size,
      slowestMs: Math.max(...inputs.map(({ at }, n) => at - sentAt[n]!)),
      earliestMs: Math.max(...inputs.map((run) => (tickAfter(run)?.at ?? Number.NaN) - run.at)),
    }
  }
  await play(60) // The holder learns the beat from the reports of these inputs.
  return { at, host, holder, socket, connect, play, events: () => at.call<string[]>(holder, 'x', 'events') }
}

sweep([
  ['another peer', 0],
  ['a distant peer', 30],
  ['the host', 0],
])('the inputs from %s run together, just before the tick', async (where, heldMs) => {
  const { at, host, holder, connect, play } = await begin()
  at.mesh.network.chaos = () => ({ heldMs })
  const { socket } = await connect('bo', where === 'the host' ? host : holder)
  await play(150, socket)
  const { wakeUps, earliestMs } = await play(100, socket)
  expect(wakeUps).toBeLessThanOrEqual(16)
  expect(earliestMs).toBeLessThan(10)
})

test('without the option, no input waits', async () => {
  const { play } = await begin({ pacesMessages: false })
  expect((await play(100)).slowestMs).toBeLessThanOrEqual(5)
})

test('[pacing-only-delays]: a long interval holds no input for long', async () => {
  const { at, play } = await begin({ everyMs: 2000 })
  await at.mesh.clock.run(2000) // Pacing begins with the first tick that has a connection.
  await play(60)
  const { wakeUps, slowestMs } = await play(100)
  expect(wakeUps).toBeLessThanOrEqual(9)
  expect(slowestMs).toBeLessThanOrEqual(105)
})

test('[pacing-only-delays]: a slow tick delays an input by only its own run', async () => {
  const { at, play } = await begin()
  inTick = () => new Promise((resolve) => at.mesh.clock.set(120, resolve))
  expect((await play(100)).slowestMs).toBeLessThanOrEqual(55 + 120)
})

test.each([
  ['throw', false],
  ['throw', true],
  ['throw later', false],
  ['throw later', true],
])('a %s undoes only its own message (relaxed: %s)', async (message, isRelaxed) => {
  const { at, socket, connect, events } = await begin({ isRelaxed })
  const mallory = await connect('mallory')
  const bo = await connect('bo')
  runs = []
  socket.send('before')
  mallory.socket.send(message)
  bo.socket.send('after')
  await at.mesh.clock.run(500)
  expect(new Set(runs.filter(({ event }) => event !== 'tick').map(({ at }) => at)).size).toBe(1)
  expect((await events()).slice(-3)).toEqual(['before', 'after', '-mallory 1011'])
  expect(bo.heard).toEqual(['before', 'after'])
})

test('[close-ends-the-wait]: a close and a burst leave at once', async () => {
  const { at, socket, events } = await begin({ everyMs: 100 })
  runs = []
  const burst = Array.from({ length: 1000 }, (_, n) => `burst ${n}`)
  for (const message of burst) socket.send(message)
  await at.mesh.clock.run(200)
  expect(runs.filter(({ event }) => event !== 'tick').map(({ event }) => event)).toEqual(burst)
  socket.send('last')
  socket.close(4000)
  await at.mesh.clock.run(5)
  expect(runs.map(({ event }) => event)).toContain('last')
  expect((await events()).slice(-2)).toEqual(['last', '-ada 4000'])
})

test('after a failover, the next host paces the inputs', async () => {
  const { at, host, socket, play, events } = await begin({ everyMs: 100 })
  socket.send('waiting')
  at.mesh.kill(host)
  await at.mesh.clock.run(15_000)
  expect(socket.resumes).toBeGreaterThan(0)
  expect((await events()).filter((event) => event === 'waiting').length).toBeLessThanOrEqual(1)
  await play(60)
  expect((await play(100)).wakeUps).toBeLessThanOrEqual(9)
})
