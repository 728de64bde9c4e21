// Connections, on whole peers in virtual time.

import { expect, onTestFinished, test } from 'vitest'
import {
  Actor,
  type ActorSocket,
  type CloseReason,
  type Connection,
  type Workflow,
} from '../../node/index.ts'
import { type HeldSocket, RESUME, type SocketOptions } from '../../node/modules/connections/index.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

interface Chat {
  user: string
  data: { readonly seat: number }
  receives: string | Uint8Array
  sends: unknown
}

class Room extends Actor<{ events: string[] }, Chat> {
  static readonly options = {
    methods: {
      events: { read: true },
      who: { read: true },
      tell: { read: true },
      pay: { transaction: true },
    },
    idleMs: 60_000,
  }
  override state = { events: [] as string[] }

  protected override onResume(connection: Connection<Chat>): void {
    connection.send('resumed')
  }
  protected override onConnect(connection: Connection<Chat>): void {
    connection.send('welcome')
    if (connection.user === 'mallory') throw new RangeError('not you')
    connection.setData({ seat: this.connections.size })
    this.state.events.push(`+${connection.user}`)
  }
  protected override async onMessage(
    connection: Connection<Chat>,
    message: string | Uint8Array,
  ): Promise<void> {
    this.connections.broadcast(message)
    if (message === 'throw') throw new Error('bad input')
    if (message === 'kick') connection.close(4000, 'kicked')
    if (message === 'delete') this.context.deleteSelf()
    if (message === 'checkpoint') return this.checkpoint()
    if (typeof message === 'string') this.state.events.push(message)
  }
  protected override onDisconnect({ user, data }: Connection<Chat>, { code, reason }: CloseReason): void {
    if (reason === 'throw') throw new Error('bad hook')
    this.state.events.push(`-${user} ${data?.seat} ${code}`)
  }
  half(hasCheckpoint = false): void {
    this.connections.broadcast(hasCheckpoint ? 'never' : 'half')
    if (!hasCheckpoint) return this.checkpoint(true)
    throw new Error('after the checkpoint')
  }
  events(): string[] {
    return this.state.events
  }
  who(): string[] {
    return Array.from(this.connections, ({ user }) => user)
  }
  tell(message: string): void {
    this.connections.broadcast(message)
  }
  shout(message: string, except?: string): void {
    this.connections.broadcast(message, { except })
  }
  blast(count: number): void {
    for (let n = 0; n < count; n++) this.connections.broadcast(new Uint8Array(12 * 1024 * 1024))
  }
  async pay(other: string, fails: boolean): Promise<void> {
    this.connections.broadcast(`paid ${fails}`)
    await this.context.actor(Room, other).shout(`got ${fails}`)
    if (fails) throw new Error('no money')
  }
  later(): void {
    this.schedule.after(1000, this.shout, 'alarm')
    this.workflows.start('agent', this._agent)
  }
  async _agent(flow: Workflow): Promise<void> {
    await flow.step('stream', async () => this.connections.broadcast('step'))
    await flow.turn('end', () => this.connections.broadcast('turn'))
  }
}

async function begin(options: TestMeshOptions = {}) {
  const warnings: string[] = []
  const mesh = await createTestMesh({ actors: { Room }, log: (line) => warnings.push(line), ...options })
  onTestFinished(() => mesh.close())
  return { mesh, room: mesh.actor(Room, 'x'), warnings }
}

function heard(socket: Pick<ActorSocket, 'subscribe'>): unknown[] {
  const messages: unknown[] = []
  socket.subscribe((message) => messages.push(message))
  return messages
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => String(n))
const resuming = (attempt: number): SocketOptions => ({ [RESUME]: { key: 'a secret of the page', attempt } })

test.each([1, 3])(
  'on %i peers, hooks change the state, and a broadcast is one object at a peer',
  async (peers) => {
    const { mesh, room } = await begin({ peers })
    const [ada, bo] = [room.connect({ user: 'ada' }), room.connect({ user: 'bo' })]
    ada.send('early')
    await Promise.all([ada.opened, bo.opened])
    await mesh.settle()
    const shared = new Set<object>()
    const [ofAda, ofBo] = [heard(ada), heard(bo)]
    for (const socket of [ada, bo]) socket.subscribe((_, each) => shared.add(each))
    await room.shout('all')
    await room.shout('not Ada', ada.id)
    await mesh.settle()
    expect([ofAda, ofBo.at(-1), shared.size]).toEqual([['welcome', 'early', 'all'], 'not Ada', 2])
    ada.send('last')
    ada.close(4001, 'bye')
    expect(await ada.ended).toEqual({ code: 4001, reason: 'bye' })
    bo.send('kick')
    expect(await bo.ended).toEqual({ code: 4000, reason: 'kicked' })
    expect(await room.events()).toEqual(['+ada', '+bo', 'early', 'last', '-ada 1 4001', 'kick', '-bo 2 4000'])
  },
)

test('a hook that throws sends nothing, and costs only its connection', async () => {
  const { mesh, room, warnings } = await begin()
  const mallory = room.connect({ user: 'mallory' })
  const ofMallory = heard(mallory)
  await expect(mallory.opened).rejects.toThrow('not you')
  expect([ofMallory, await mesh.node.hasActor(Room, 'x')]).toEqual([[], false])
  const [ada, bo, cy] = [
    room.connect({ user: 'ada' }),
    room.connect({ user: 'bo' }),
    room.connect({ user: 'cy' }),
  ]
  const [ofBo, ofCy] = [heard(bo), heard(cy)]
  await cy.opened
  ada.send('throw')
  ada.send('too late')
  expect(await ada.ended).toMatchObject({
    code: 1011,
    error: { message: expect.stringContaining('bad input') },
  })
  bo.send('checkpoint')
  expect(await bo.ended).toMatchObject({ code: 1011, error: { code: 'BAD_STATE_CHANGE' } })
  cy.close(1000, 'throw')
  await cy.ended
  expect([ofBo, ofCy]).toEqual([['welcome'], ['welcome']])
  expect([await room.who(), warnings.length]).toEqual([[], 4])
  expect(await room.events()).toEqual(['+ada', '+bo', '+cy', '-ada 1 1011', '-bo 2 1011'])
})

test('a method that throws sends nothing since its checkpoint', async () => {
  const { mesh, room } = await begin()
  const ada = room.connect({ user: 'ada' })
  const ofAda = heard(ada)
  await ada.opened
  await expect(room.half()).rejects.toThrow('after the checkpoint')
  await mesh.settle()
  expect(ofAda).toEqual(['welcome', 'half'])
})

test('reads, alarms, steps, turns and committed transactions send, and a watch only reads', async () => {
  const { mesh, room } = await begin()
  const [ada, bo] = [room.connect({ user: 'ada' }), mesh.actor(Room, 'y').connect({ user: 'bo' })]
  const [ofAda, ofBo] = [heard(ada), heard(bo)]
  await Promise.all([ada.opened, bo.opened])
  await room.tell('read')
  await expect(room.pay('y', true)).rejects.toThrow('no money')
  await room.pay('y', false)
  await room.later()
  await mesh.advance('2s')
  expect(ofAda).toEqual(['welcome', 'read', 'paid false', 'step', 'turn', 'alarm'])
  expect(ofBo).toEqual(['welcome', 'got false'])
  await expect(room.watch.tell('watch').fresh()).rejects.toThrow('in a watched method')
  const shown: unknown[] = []
  room.watch.who().subscribe(({ value }) => shown.push(value))
  await mesh.settle()
  ada.close()
  await mesh.advance('1s')
  expect([shown[0], shown.at(-1)]).toEqual([['ada'], []])
})

test.each(['crash', 'partition'] as const)('a connection outlives a %s of its host', async (fault) => {
  const { mesh, room } = await begin()
  const ada = room.connect({ user: 'ada' })
  const messages = heard(ada)
  await ada.opened
  const host = mesh.hostOf(room)
  await mesh.peer(host).actor(Room, 'x').connect({ user: 'bo' }).opened
  await mesh[fault](host)
  ada.send('after')
  await mesh.advance('15s')
  expect([messages, ada.live, ada.resumes]).toEqual([['welcome', 'resumed', 'after'], true, 1])
  expect(await room.events()).toEqual(['+ada', '+bo', 'after', '-bo 2 1006'])
})

test('a sleep and a rolling deployment lose no message [move-loses-no-message]', async () => {
  const { mesh, room } = await begin()
  let sleeps = 0
  mesh.on('actor:passivated', () => sleeps++)
  const ada = room.connect({ user: 'ada' })
  const messages = heard(ada)
  await mesh.advance('10m')
  expect(sleeps).toBe(1)
  const sent: string[] = []
  let isDeploying = true
  ada.subscribe((message) => {
    if (message === sent.at(-1) && isDeploying && sent.push(String(sent.length)))
      ada.send(String(sent.length - 1))
  })
  for (const message of numbers(200)) if (sent.push(message)) ada.send(message)
  const deployed = mesh.restart(mesh.hostOf(room))
  ada.onStatus(({ resumes }) => {
    isDeploying = resumes < 2
  })
  await deployed
  await mesh.deploy()
  await mesh.advance('1s')
  expect(messages.filter((message) => message !== 'resumed')).toEqual(['welcome', ...sent])
  expect(await room.events()).toEqual(['+ada', ...sent])
  expect(ada.resumes).toBeGreaterThanOrEqual(2)
})

test.each([false, true])(
  'a sleeping actor disconnects the sockets of a lost peer (its host: %s)',
  async (isHost) => {
    const { mesh, room } = await begin()
    await room.shout('create')
    const holder = (mesh.hostOf(room) + (isHost ? 0 : 1)) % 3
    await mesh.peer(holder).actor(Room, 'x').connect({ user: 'ada' }).opened
    await mesh.advance('10m')
    await mesh.crash(holder)
    await mesh.advance('30s')
    expect(await room.events()).toEqual(['+ada', '-ada 1 1006'])
  },
)

test('the same key and user resume a connection at another peer, and the highest attempt has it', async () => {
  const { mesh, room } = await begin()
  await room.shout('create')
  const holder = (mesh.hostOf(room) + 1) % 3
  const first = mesh.peer(holder).actor(Room, 'x').with(resuming(0)).connect({ user: 'ada' })
  await first.opened
  await mesh.crash(holder)
  await room.shout('meanwhile')
  const second = room.with(resuming(2)).connect({ user: 'ada' }) as HeldSocket
  const messages = heard(second)
  await second.opened
  expect(await room.with(resuming(1)).connect({ user: 'ada' }).ended).toMatchObject({
    code: 1000,
  })
  await room.with(resuming(0)).connect({ user: 'eve' }).opened
  await mesh.advance('1m')
  expect([second.id, second.resumes, messages]).toEqual([first.id, 1, ['resumed']])
  second.detach()
  await mesh.advance('5s')
  expect(await room.who()).toEqual(['ada', 'eve'])
  await mesh.advance('10s')
  expect(await room.events()).toEqual(['+ada', '+eve', '-ada 1 1006'])
})

test('a restart keeps connections, and a deletion or a restore ends them', async () => {
  const { mesh, room } = await begin()
  const ada = room.connect({ user: 'ada' })
  await ada.opened
  await mesh.advance('1s')
  const at = new Date(mesh.now)
  await mesh.advance('1s')
  await mesh.node.admin.actors.restart(Room, 'x', { force: true })
  const bo = room.connect({ user: 'bo' })
  await bo.opened
  expect([ada.live, ada.resumes]).toEqual([true, 1])
  await mesh.node.admin.actors.restore(Room, { at })
  expect([(await ada.ended).code, (await bo.ended).code]).toEqual([1012, 1012])
  expect(await room.events()).toEqual(['+ada', '-ada 1 1012'])

  for (const remove of [
    () => mesh.node.deleteActor(Room, 'x'),
    (socket: ActorSocket) => socket.send('delete'),
  ]) {
    const cy = room.connect({ user: 'cy' })
    await cy.opened
    await remove(cy)
    expect(await cy.ended).toMatchObject({ code: 1001 })
    expect(await mesh.node.hasActor(Room, 'x')).toBe(false)
  }
})

test('a flood waits at its sender, and delays no other connection [connections-take-turns]', {
  tags: 'night',
}, async () => {
  const { mesh, room } = await begin({ peers: 1 })
  const [ada, bo] = [room.connect({ user: 'ada' }), room.connect({ user: 'bo' })]
  await Promise.all([ada.opened, bo.opened])
  expect(numbers(500).map((message) => ada.send(message))).toContain(false)
  bo.send('me too')
  await ada.drained()
  await mesh.advance('1s')
  const events = await room.events()
  expect(events.indexOf('me too')).toBeLessThan(5)
  expect(events.filter((event) => /^\d/.test(event))).toEqual(numbers(500))

  const messages = heard(bo)
  ada.send(new Uint8Array(3_000_000))
  await mesh.advance('1s')
  expect(messages.at(-1)).toHaveProperty('length', 3_000_000)
  expect(() => ada.send(new Uint8Array(17_000_000))).toThrow('several messages')
  for (let n = 0; n < 20_000; n++) ada.send('flood')
  expect(await ada.ended).toMatchObject({ code: 1008 })
  await room.blast(6)
  expect(await bo.ended).toMatchObject({ code: 1013 })
  await mesh.advance('1s')
  expect(await room.who()).toEqual([])
})

test('under a relaxed policy, output runs ahead of the disk, but never a connect', async () => {
  class Relaxed extends Room {
    static override readonly options = { ...Room.options, durability: 'manual' }
  }
  const { mesh } = await begin({ actors: { Relaxed } })
  const room = mesh.actor(Relaxed, 'x')
  const ada = room.connect({ user: 'ada' })
  const messages = heard(ada)
  ada.send('unsaved')
  await mesh.advance('1s')
  await mesh.crash(mesh.hostOf(room))
  await mesh.advance('1s')
  expect([messages, await room.events()]).toEqual([['welcome', 'unsaved', 'resumed'], ['+ada']])
})

test('an interval keeps its actor awake while it has a connection, and goes on at the next host', async () => {
  class Clock extends Actor {
    static readonly options = { methods: { _tick: { everyMs: 100 } }, idleMs: 1000 }
    protected override onResume(): void {}
    _tick(): void {
      this.connections.broadcast(this.context.peer)
    }
  }
  const { mesh } = await begin({ actors: { Clock } })
  const clock = mesh.actor(Clock, 'x')
  const messages = heard(clock.connect())
  await mesh.advance('5s')
  expect(messages.length).toBeGreaterThan(40)
  await mesh.crash(mesh.hostOf(clock))
  await mesh.advance('1s')
  expect(new Set(messages).size).toBe(2)
})

test('a connection needs a hook and a creator, and finds the release that has the hook', async () => {
  class Plain extends Actor {
    touch(): void {}
  }
  class Invited extends Plain {
    static readonly options = { methods: { touch: { creates: true } } }
    protected override onConnect(): void {}
  }
  const { mesh } = await begin({ actors: { Plain, Invited } })
  await expect(mesh.actor(Plain, 'x').connect().opened).rejects.toThrow('Give it onConnect')
  await expect(mesh.actor(Invited, 'x').connect().opened).rejects.toMatchObject({ code: 'NOT_FOUND' })
  const plain = mesh.actor('Plain', 'x')
  await mesh.actor(Plain, 'x').touch()
  const other = (mesh.hostOf(plain) + 1) % 3
  await mesh.restart(other, {
    actors: {
      Plain: class extends Plain {
        protected override onConnect(): void {}
      },
      Invited,
    },
  })
  const socket = plain.connect()
  await socket.opened
  expect(mesh.hostOf(plain)).toBe(other)
  socket.send('hello')
  expect((await socket.ended).error?.message).toContain('Give it onMessage')
})

test('a message has the parts of the state as they are when it is sent', async () => {
  class Board extends Actor {
    override state = {
      players: new Map([['ada', { x: 0 }]]),
      teams: {} as Record<string, Record<string, unknown>>,
      round: { at: new Date(0), tiles: new Uint8Array(2) },
    }
    protected override onConnect(connection: Connection): void {
      const { players, teams, round } = this.state
      const ada = players.get('ada')!
      connection.send(players)
      ada.x = 1
      teams.red = {}
      teams.red.first = ada
      this.connections.broadcast({ players, teams })
      ada.x = 2
      round.at.setTime(5)
      round.tiles[1] = 7
      connection.send(round)
      delete teams.red // A stored state cannot have one object in two places.
    }
  }
  const { mesh } = await begin({ actors: { Board } })
  const messages = heard(mesh.actor(Board, 'x').connect())
  await mesh.advance('1s')
  expect(messages).toEqual([
    new Map([['ada', { x: 0 }]]),
    { players: new Map([['ada', { x: 1 }]]), teams: { red: { first: { x: 1 } } } },
    { at: new Date(5), tiles: Uint8Array.of(0, 7) },
  ])
})

test('a class with getState resumes its connections when a throw replaces its object', async () => {
  class Tally extends Actor {
    count = 0
    getState() {
      return { count: this.count }
    }
    loadState({ count }: { count: number }): void {
      this.count = count
    }
    protected override onResume(connection: Connection): void {
      connection.send('resumed')
    }
    protected override onMessage(_connection: Connection, message: unknown): void {
      this.connections.broadcast(++this.count)
      if (message === 'throw') throw new Error('half done')
    }
  }
  const { mesh } = await begin({ actors: { Tally } })
  const [ada, bo] = [mesh.actor(Tally, 'x').connect(), mesh.actor(Tally, 'x').connect()]
  const messages = heard(bo)
  await bo.opened
  for (const message of ['count', 'throw']) ada.send(message)
  await ada.ended
  bo.send('count')
  await mesh.settle()
  expect(messages).toEqual([1, 'resumed', 2])
})

test('nobody can call a hook that lacks `protected`, and a hook in a field runs', async () => {
  class Careless extends Actor {
    override onConnect(): void {}
    override onMessage = (connection: Connection, message: unknown): void => connection.send(message)
  }
  const { mesh } = await begin({ actors: { Careless }, peers: 1 })
  const forged = mesh.node.call('Careless', 'x', 'onConnect', [{ id: 'forged', user: 'admin' }])
  await expect(forged).rejects.toMatchObject({ code: 'UNKNOWN_METHOD' })
  const socket = mesh.actor(Careless, 'x').connect()
  const messages = heard(socket)
  socket.send('hello')
  await mesh.advance('1s')
  expect(messages).toEqual(['hello'])
})
