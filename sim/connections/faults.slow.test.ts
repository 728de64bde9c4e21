// Directed scenarios of connections and ticks, for what the seeds lack or seldom meet.

import { expect, test } from 'vitest'
import type { PeerId } from '../../mesh/ids.ts'
import { Actor, type ActorClass, type ActorOptions, type Connection, unique } from '../../node/index.ts'
import { meshOf } from '../actor-stage.ts'

interface Hooks {
  /** Runs in each hook and each tick, after the event was noted and broadcast. */
  readonly after?: (event: string, room: Room) => unknown
  readonly resumed?: (user: unknown, room: Room) => Promise<void>
}

let hooks: Hooks = {}

class Room extends Actor<
  { events: string[]; seat?: string },
  { user: string; receives: string; sends: string }
> {
  static readonly actorName = 'Ledger'
  static readonly options = { methods: { events: { read: true }, who: { read: true } } }
  override state: { events: string[]; seat?: string } = { events: [] }

  protected override onConnect({ user }: Connection) {
    return this.note(`+${user}`)
  }
  protected override onResume({ user }: Connection) {
    return hooks.resumed?.(user, this)
  }
  protected override onMessage(_: Connection, message: string) {
    return this.note(message)
  }
  protected override onDisconnect({ user }: Connection) {
    return this.note(`-${user}`)
  }
  _tick() {
    return this.note('tick')
  }
  note(event: string): Promise<void> | undefined {
    this.state.events.push(event)
    this.connections.broadcast(event)
    const done = hooks.after?.(event, this)
    return done instanceof Promise ? done : undefined
  }
  /** A run that sends is stored at once. */
  save(): void {
    void this.context.actor(Room, 'till').send.who()
  }
  vanish(): void {
    this.context.deleteSelf()
  }
  events(): readonly string[] {
    return this.state.events
  }
  who(): readonly string[] {
    return Array.from(this.connections, ({ user }) => user)
  }
}

/** The room stays at `host`, unless `rebalanceMoves` lets it follow its sockets. `holder` is another peer, which is not the head. */
async function begin(options: ActorOptions = {}, statics: object = {}, peers = 3, rebalanceMoves = 0) {
  hooks = {}
  const typeWith = (base: typeof Room) =>
    Object.assign(class extends base {}, { options: { ...Room.options, ...options } }, statics)
  const release = { type: typeWith(Room) as ActorClass }
  const at = await meshOf(peers, { types: () => [release.type], settings: { rebalanceMoves } })
  await at.call(at.ids[0]!, 'x', 'note', 'made')
  const host = at.owner('x')
  const holder = at.others(host).at(-1)!
  const connect = (user: string, peer = holder, name = 'x') => {
    const socket = at.runtimes.get(peer)!.ref(Room, name).connect({ user })
    const seen = { socket, heard: [] as string[], code: undefined as number | undefined }
    socket.subscribe((message) => seen.heard.push(message))
    void socket.ended.then(({ code }) => Object.assign(seen, { code }))
    return seen
  }
  const run = (ms: number) => at.mesh.clock.run(ms)
  const events = async () =>
    (await at.call<string[]>(holder, 'x', 'events')).slice(1).filter((each) => each !== 'tick')
  return { at, host, holder, connect, run, events, release, who: () => at.call<string[]>(holder, 'x', 'who') }
}

test('a full disk refuses connects and ticks, and an onDisconnect runs once, when there is room [outage-postpones-hook]', async () => {
  const { at, host, connect, run, events } = await begin({ methods: { _tick: { everyMs: 500 } } })
  const [ada, bo] = [connect('ada'), connect('bo')]
  await run(1000)
  let disconnects = 0
  hooks = { after: (event) => event === '-ada' && ++disconnects > 100 && at.mesh.kill(host) }
  at.mesh.peers.get(host)!.driver.diskChanged('full')
  await run(1000)
  const [cy, before] = [connect('cy'), bo.heard.length]
  ada.socket.close()
  await run(8000)
  expect([cy.code, bo.code, bo.heard.length, disconnects]).toEqual([1011, undefined, before, 0])
  at.mesh.peers.get(host)!.driver.diskChanged(undefined)
  await run(4000)
  expect([await events(), disconnects, bo.heard.slice(before)]).toEqual([
    ['+ada', '+bo', '-ada'],
    1,
    expect.arrayContaining(['tick', '-ada']),
  ])
})

test('a message that keeps ending hosts is quarantined, and closes no other connection [outage-postpones-hook]', async () => {
  const { at, holder, connect, run, events } = await begin({}, {}, 5)
  at.mesh.peers.get(holder)!.driver.describe({ canHost: false })
  const [mallory, ada] = [connect('mallory'), connect('ada')]
  await run(1000)
  const ended: PeerId[] = []
  hooks = {
    after: (event, room) => {
      const peer = room.context.peer as PeerId
      // A simulated process finishes its turn after the kill, and may meet a second copy of the message in it.
      if (event !== 'poison' || !at.mesh.peers.has(peer)) return
      ended.push(peer)
      at.mesh.kill(peer)
      at.mesh.clock.set(500, () => void at.mesh.begin(peer))
    },
  }
  const stop = mallory.socket.onStatus(({ live }) => live && mallory.socket.send('poison'))
  mallory.socket.send('poison')
  await run(15_000)
  expect(ended.length).toBe(3)
  stop()
  hooks = {}
  ada.socket.send('hello')
  await run(40_000)
  expect([ada.code, await events()]).toEqual([undefined, expect.arrayContaining(['hello'])])
})

test.each([
  ['+bo', ['+ada', '+bo'], 1001],
  ['end', ['+ada', '+bo', 'end'], 1001],
  ['-bo', ['+ada', '+bo', 'end', '-bo'], 1000],
])('a hook that deletes its actor at %s sends its last words first', async (last, heard, code) => {
  const { at, connect, run } = await begin()
  hooks = { after: (event, room) => event === last && room.vanish() }
  const [ada, bo] = [connect('ada'), connect('bo')]
  bo.socket.send('end')
  await run(1000)
  bo.socket.close()
  await run(1000)
  expect([ada.heard, ada.code, bo.code, await at.exists('x')]).toEqual([heard, 1001, code, false])
})

test('a hook that never returns costs only its connection', async () => {
  const { connect, run, events, who } = await begin()
  hooks = { after: (event) => event === 'hang' && new Promise(() => {}) }
  const [ada, bo] = [connect('ada'), connect('bo')]
  ada.socket.send('hang')
  await run(1000)
  bo.socket.send('hello')
  await run(45_000)
  expect([ada.code, await who(), (await events()).sort()]).toEqual([
    1011,
    ['bo'],
    ['+ada', '+bo', '-ada', 'hello'],
  ])
})

test('a unique index refuses the change of a hook as a throw would', async () => {
  const indexes = { seat: unique((state: Room['state']) => state.seat) }
  const { at, holder, connect, run, events, who } = await begin({}, { indexes })
  hooks = {
    after: (event, room) =>
      ['take', '+bo', '-cy'].includes(event) && Object.assign(room.state, { seat: '1' }),
  }
  await at.call(holder, 'y', 'note', 'take')
  const all = ['ada', 'bo', 'cy'].map((user) => connect(user))
  await run(2000)
  all[0]!.socket.send('take')
  await run(2000)
  all[2]!.socket.close()
  await run(2000)
  expect([all.map(({ code }) => code), all[2]!.heard]).toEqual([
    [1011, 1011, 1000],
    ['+cy', '-ada'],
  ])
  expect([await events(), await who()]).toEqual([['+ada', '+cy', '-ada'], []])
})

test('a release without hooks closes the sockets, and removes their connections', async () => {
  const { at, host, connect, run, who, release } = await begin()
  const ada = connect('ada')
  await run(1000)
  class Plain extends Actor<{ events: string[] }> {
    static readonly actorName = 'Ledger'
    override state = { events: [] }
    who(): number {
      return this.connections.size
    }
  }
  release.type = Plain
  for (const id of at.others(host)) at.mesh.peers.get(id)!.driver.describe({ canHost: false })
  await run(1000)
  at.mesh.kill(host)
  await at.mesh.start(host)
  await run(20_000)
  expect([ada.code, await who()]).toEqual([1008, 0])
})

test('ticks and messages under a watch and a socket are not written, unless a hook sends', async () => {
  const { at, host, holder, connect, run } = await begin({
    durability: 'manual',
    methods: { _tick: { everyMs: 100 } },
  })
  hooks = { after: (event, room) => event === 'buy' && room.save() }
  const ada = connect('ada')
  let shown: readonly string[] | undefined
  at.runtimes
    .get(holder)!
    .ref(Room, 'x')
    .watch.events()
    .subscribe(({ value }) => {
      shown = value
    })
  ada.socket.send('buy')
  await run(1000)
  ada.socket.send('move')
  await run(2000)
  expect([shown, ada.heard]).toEqual([expect.arrayContaining(['move']), expect.arrayContaining(['move'])])
  at.mesh.kill(host)
  await run(3000)
  expect(shown?.filter((event) => event !== 'tick')).toEqual(['made', '+ada', 'buy'])
})

test('what a durable room sends waits for its replicas', async () => {
  const { at, host, connect, run } = await begin()
  const ada = connect('ada', host)
  await run(1000)
  at.mesh.network.fate = (from, _to, { kind }) => (from === host && kind === 'append' ? 'lost' : 0)
  ada.socket.send('hello')
  await run(100)
  const bo = connect('bo', host)
  await run(100)
  expect([ada.heard, bo.socket.live]).toEqual([['+ada'], false])
})

test('lost and repeated frames leave no gap, and repeat no message [stream-has-no-gaps]', async () => {
  const { at, connect, run, events } = await begin()
  const ada = connect('ada')
  await run(1000)
  let frames = 0
  at.mesh.network.chaos = (_from, _to, what) =>
    what === 'frame' && frames++ < 40 ? [{ lost: true }, { againMs: 30 }, undefined][frames % 3] : undefined
  const sent = Array.from({ length: 20 }, (_, n) => `message ${n}`)
  for (const message of sent) await run(20).then(() => ada.socket.send(message))
  await run(15_000)
  expect([ada.heard, await events()]).toEqual([
    ['+ada', ...sent],
    ['+ada', ...sent],
  ])
})

test.each(['a confirmation', 'its turn'])(
  'a tick that waits for %s when its host freezes does not run after the thaw [beats-need-owner]',
  async (what) => {
    const { at, host, connect, run } = await begin({ methods: { _tick: { everyMs: 1500 } } })
    const ada = connect('ada')
    await run(3000)
    const ticks: string[] = []
    const { clock } = at.mesh.peers.get(host)!
    hooks = {
      after: (event, room) =>
        event === 'slow'
          ? new Promise<void>((done) => clock.setTimer(3000, done))
          : ticks.push(room.context.peer),
    }
    if (what === 'its turn') {
      ada.socket.send('slow')
      await run(2000)
    } else {
      let isAsked = false
      at.mesh.network.trace = (from, _to, { kind }) => {
        isAsked ||= from === host && kind === 'confirm'
      }
      await at.mesh.until('the host asks its replicas', () => isAsked)
    }
    at.mesh.freeze(host)
    await run(20_000)
    ticks.length = 0
    const successor = at.owner('x', at.others(host)[0])
    at.mesh.thaw(host)
    await run(3000)
    expect([[...new Set(ticks)], ada.code]).toEqual([[successor], undefined])
  },
)

test('a hook can read another actor, also with a full disk, but never write to it', async () => {
  const { at, host, holder, connect, run } = await begin()
  await at.call(holder, 'y', 'note', 'made')
  const ada = connect('ada')
  await run(1000)
  const outcomes: unknown[] = []
  const callOut = async (room: Room): Promise<void> => {
    const other = room.context.actor(Room, 'y')
    outcomes.push(await other.note('more').catch(({ code }) => code), await other.events())
  }
  hooks = { after: (event, room) => event === 'call' && callOut(room) }
  at.mesh.peers.get(host)!.driver.diskChanged('full')
  await run(2000)
  ada.socket.send('call')
  await run(1000)
  expect(outcomes).toEqual(['BAD_STATE_CHANGE', ['made']])
})

test('a socket ends with its own code if the host dies before it has confirmed the close', async () => {
  const { at, host, holder, connect, run } = await begin({}, {}, 5)
  const other = at.others(host).find((peer) => peer !== holder)!
  const ada = connect('ada', other)
  await run(1000)
  const { network } = at.mesh
  network.chaos = (_from, to, what) => (to === other && what === 'frame' ? { lost: true } : undefined)
  ada.socket.close(4000)
  await run(200)
  // The next host has loaded the room before it hears of the socket.
  network.chaos = (from, _to, what) => (from === other && what === 'frame' ? { lost: true } : undefined)
  at.mesh.kill(host)
  expect([await at.call(holder, 'x', 'who'), ada.code]).toEqual([[], undefined])
  network.chaos = () => undefined
  await run(3000)
  expect(ada.code).toBe(4000)
})

test('a host that is short of memory closes the connections that keep an actor awake', async () => {
  class Plain extends Actor {
    static readonly actorName = 'Ledger'
    override state = { text: '' }
    protected override onConnect(): void {}
    fill(length: number): void {
      this.state.text = 'x'.repeat(length)
    }
  }
  const at = await meshOf(1, { types: () => [Plain], limits: { actorBytes: 1_000_000 } })
  const peer = at.ids[0]!
  const socket = at.runtimes.get(peer)!.ref(Plain, 'x').connect()
  await at.mesh.clock.run(2000)
  expect(socket.live).toBe(true)
  await at.call(peer, 'x', 'fill', 2_000_000)
  await at.call(peer, 'y', 'fill', 2_000_000)
  await at.mesh.clock.run(10_000)
  expect(socket.live).toBe(false)
  expect(await socket.ended).toMatchObject({ code: 1012 })
})

test('a client that closes right after its resume still gets its onResume first [gap-is-told]', async () => {
  const { at, host, connect, run, events } = await begin()
  const sockets = [connect('ada'), connect('bo')]
  await run(1000)
  const slow = Promise.withResolvers<void>()
  hooks = { resumed: (user, room) => slow.promise.then(() => room.note(`~${user}`)) }
  at.mesh.kill(host)
  await at.mesh.until('both have resumed', () => sockets.every(({ socket }) => socket.resumes > 0))
  for (const { socket } of sockets) socket.close(4001)
  await run(100)
  slow.resolve()
  await run(2000)
  for (const user of ['ada', 'bo'])
    expect((await events()).filter((event) => event.endsWith(user))).toEqual([
      `+${user}`,
      `~${user}`,
      `-${user}`,
    ])
  expect(sockets.map(({ code }) => code)).toEqual([4001, 4001])
})

test('a connection that was closed just before a move is not resumed at the next host [gap-is-told]', async () => {
  const { at, host, holder, connect, run, events } = await begin()
  const ada = connect('ada')
  await run(1000)
  const failing = Promise.withResolvers<void>()
  hooks = { after: (event) => event === 'bad' && failing.promise }
  ada.socket.send('bad')
  await run(20)
  const { key: shard, epoch } = at.entry('x')!
  await at.mesh.await(at.mesh.peers.get(at.head)!.driver.command({ kind: 'move', shard, epoch, to: holder }))
  await run(50) // The host begins no more hooks, so `onDisconnect` is left to the next one.
  failing.reject(new Error('as planned'))
  await run(15_000)
  expect(at.owner('x')).not.toBe(host)
  expect(ada.code).toBe(1011)
  expect(await events()).toEqual(['+ada', '-ada'])
})

test.each(['host', 'holder'] as const)(
  'if the %s dies while a room moves to its first socket, a socket at the third peer opens, and each connect gets one disconnect',
  async (victim) => {
    for (const afterMs of [1, 4, 8, 16, 32, 64, 500]) {
      const { at, connect, run, ...peers } = await begin({}, {}, 3, 4)
      const third = at.others(peers.host).find((peer) => peer !== peers.holder)!
      const ada = connect('ada')
      await run(afterMs)
      if (afterMs === 500) expect(at.owner('x')).toBe(peers.holder)
      at.mesh.kill(peers[victim])
      const bo = connect('bo', third)
      await run(30_000)
      expect(bo.socket.live).toBe(true)
      for (const { socket } of victim === 'host' ? [ada, bo] : [bo]) socket.close()
      await run(1000)
      const events = await at.call<string[]>(third, 'x', 'events')
      const of = (user: string) => events.filter((event) => event.endsWith(user)).join(' ')
      expect(of('bo')).toBe('+bo -bo')
      expect(victim === 'host' ? ['+ada -ada'] : ['', '+ada -ada']).toContain(of('ada'))
    }
  },
)
