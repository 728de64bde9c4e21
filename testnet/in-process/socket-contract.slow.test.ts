// A connection behaves as a WebSocket does: it has no gaps or it closes, and its actor may send at any time.

import { expect, onTestFinished, test } from 'vitest'
import { outside } from '../../node/api/running-call.ts'
import {
  Actor,
  type ActorClass,
  type CloseReason,
  type Connection,
  PublicError,
  type Workflow,
} from '../../node/index.ts'
import {
  type HeldSocket,
  ON_REFUSAL,
  RESUME,
  type SocketOptions,
} from '../../node/modules/connections/index.ts'
import { createTestMesh } from './index.ts'

type Script = (room: Room, connection: Connection) => unknown

/** What the next messages and methods do. A message that has no script is stored. */
let scripts: Record<string, Script> = {}
/** The newest object and connection, which the tests use as a timer would. */
let newest: { room: Room; connection: Connection }

class Room extends Actor<{ events: string[] }> {
  static readonly options: object = {
    methods: { events: { read: true }, pay: { transaction: true } },
    idleMs: 5000,
  }
  override state = { events: [] as string[] }

  protected override onConnect(connection: Connection): void {
    newest = { room: this, connection }
    scripts.onConnect?.(this, connection)
  }
  protected override async onMessage(connection: Connection, message: unknown): Promise<void> {
    if (scripts[String(message)]) await this.run(String(message), connection)
    else this.note(String(message))
  }
  protected override onDisconnect({ user }: Connection, { code }: CloseReason): void {
    this.note(`-${user} ${code}`)
  }
  run(name: string, connection = newest.connection): unknown {
    return scripts[name]!(this, connection)
  }
  pay(name: string): unknown {
    return this.run(name)
  }
  begin(name: string): void {
    this.workflows.start(name, this._flow, name)
  }
  async _flow(flow: Workflow, name: string): Promise<void> {
    await flow.turn('turn', () => void this.run(name))
  }
  pause(): unknown {
    return this.checkpoint(this.run, 'work')
  }
  note(event: string): void {
    this.state.events.push(event)
  }
  events(): string[] {
    return this.state.events
  }
}

class Resuming extends Room {
  protected override onResume(connection: Connection): void {
    newest = { room: this, connection }
    this.note('resumed')
  }
}

class Relaxed extends Room {
  static override readonly options = { ...Room.options, durability: { everyMs: 250 } }
}

class Fields extends Actor {
  count = 0
  getState() {
    return { count: this.count }
  }
  loadState({ count }: { count: number }): void {
    this.count = count
  }
  protected override onConnect(connection: Connection): void {
    newest = { room: this as never, connection }
  }
  async run(name: string): Promise<void> {
    await scripts[name]!(this as never, newest.connection)
  }
}

async function begin(type: ActorClass = Room) {
  scripts = {}
  const mesh = await createTestMesh({ actors: { Room: type }, patienceMs: 10, log: () => {} })
  onTestFinished(() => mesh.close())
  const room = mesh.actor(type as typeof Room, 'x')
  const connect = async (user = 'ada', options: SocketOptions = {}, ref = room) => {
    const socket = ref.with(options).connect({ user }) as HeldSocket
    const heard: unknown[] = []
    socket.subscribe((message) => heard.push(message))
    await socket.opened
    return { socket, heard }
  }
  return { mesh, room, connect, ...(await connect()) }
}

/** A method that waits for `reached` stands still until the test calls `pass`. */
function barrier() {
  const { promise, resolve } = Promise.withResolvers<void>()
  return { reached: promise, pass: resolve }
}

const resuming = (n: number): SocketOptions => ({ [RESUME]: { key: `the secret of page ${n}`, attempt: 0 } })

test.each(['crash', 'restart', 'object', 'gateway'] as const)(
  'without onResume, both ends hear 1012 after a fault: %s [gap-is-told]',
  async (fault) => {
    const { mesh, room, connect, socket } = await begin()
    const host = mesh.hostOf(room)
    const gateway = (host + 1) % 3
    const bo = await connect('bo', {}, mesh.peer(gateway).actor(Room, 'x'))
    if (fault === 'object') await mesh.node.admin.actors.restart(Room, 'x')
    else if (fault === 'gateway') await mesh.partition(gateway).then(() => mesh.heal())
    else await mesh[fault](host)
    await mesh.advance('3s')
    expect(bo.socket.live).toBe(false)
    expect(await bo.socket.ended).toMatchObject({ code: 1012 })
    expect(await room.events()).toContain('-bo 1012')
    expect(socket.live).toBe(fault === 'gateway')
  },
)

test('only a class with onResume sleeps with its connections, and resumes them before their next message', async () => {
  for (const type of [Room, Resuming]) {
    const { mesh, room, socket } = await begin(type)
    await mesh.advance('1m')
    socket.send('hello')
    await mesh.advance('1s')
    expect([socket.resumes, await room.events()]).toEqual(
      type === Room ? [0, ['hello']] : [1, ['resumed', 'hello']],
    )
  }
})

test('a close whose last message may be lost is reported as 1012 at both ends [gap-closes-or-resumes]', async () => {
  const { mesh, room, socket } = await begin(Resuming)
  scripts.hang = () => new Promise(() => {})
  socket.send('hang')
  socket.close(4000)
  await mesh.advance(100)
  await mesh.crash(mesh.hostOf(room))
  await mesh.advance('3s')
  expect([(await socket.ended).code, (await room.events()).at(-1)]).toEqual([1012, '-ada 1012'])
})

test('a socket whose host is away for 20 s closes with 1013', async () => {
  const { mesh, room, connect } = await begin(Resuming)
  const gateway = (mesh.hostOf(room) + 1) % 3
  const bo = await connect('bo', {}, mesh.peer(gateway).actor(Resuming, 'x'))
  await mesh.partition(gateway)
  await mesh.advance('40s')
  expect(await bo.socket.ended).toMatchObject({ code: 1013 })
})

test('a peer that leaves lets our client resume elsewhere, and closes other sockets for good', async () => {
  const { mesh, room, connect } = await begin(Resuming)
  const gateway = (mesh.hostOf(room) + 1) % 3
  const there = mesh.peer(gateway).actor(Resuming, 'x')
  const page = await connect('bo', resuming(0), there)
  const raw = await connect('cy', {}, there)
  await mesh.restart(gateway)
  expect([(await page.socket.ended).code, (await raw.socket.ended).code]).toEqual([1013, 1001])
})

test('a timer sends and closes in order, and the connection is gone at once', async () => {
  const { socket, heard } = await begin()
  const { room, connection } = newest
  connection.send(1)
  room.connections.broadcast(2)
  connection.close(4000)
  connection.send(3)
  expect([connection.readyState, room.connections.size, room.connections.get(connection.id)]).toEqual([
    3,
    0,
    undefined,
  ])
  expect([(await socket.ended).code, heard]).toEqual([4000, [1, 2]])
})

test.each([
  ['run', false],
  ['run', true],
  ['pay', false],
  ['pay', true],
] as const)(
  'a timer keeps its place amid %s, and no throw (%s) takes its message back [turn-settles-output]',
  async (method, throws) => {
    const { mesh, room, heard } = await begin()
    const { reached, pass } = barrier()
    scripts.work = async (self, connection) => {
      self.note('changed')
      connection.send('first')
      outside(() => connection.send('timer'))
      connection.send('last')
      await reached
      if (throws) throw new Error('as planned')
    }
    const done = room[method]('work').catch(() => {})
    await mesh.advance(100)
    expect(heard).toEqual([])
    pass()
    await done
    await mesh.advance(100)
    expect(heard).toEqual(throws ? ['timer'] : ['first', 'timer', 'last'])
  },
)

test('the turn of a workflow that throws blocks no later message [turn-settles-output]', async () => {
  const { mesh, room, heard } = await begin()
  scripts.fail = (_, connection) => {
    connection.send('never')
    throw new PublicError('NO')
  }
  await room.begin('fail')
  await mesh.advance(100)
  newest.connection.send('timer')
  await mesh.advance(100)
  expect(heard).toEqual(['timer'])
})

test.each([
  [Room, ['unchanged']],
  [Fields, ['unchanged']],
  [Relaxed, ['unchanged', 'changed']],
])('a method streams while it has no unstored change, or is relaxed (%#)', async (type, early) => {
  const { mesh, room, heard } = await begin(type)
  const first = barrier()
  const second = barrier()
  scripts.stream = async (self, connection) => {
    connection.send('unchanged')
    await first.reached
    if (self instanceof Fields) self.count++
    else self.note('changed')
    connection.send('changed')
    await second.reached
  }
  const done = room.run('stream')
  await mesh.advance(100)
  first.pass()
  await mesh.advance(100)
  expect(heard).toEqual(early)
  second.pass()
  await done
  await mesh.advance(100)
  expect(heard).toEqual(['unchanged', 'changed'])
})

test('a dropped object neither sends nor calls its successor [timer-ends-with-object]', async () => {
  const { mesh, room, heard } = await begin(Resuming)
  const old = newest
  const self = old.room.context.actor(Resuming, 'x')
  await self.note('alive')
  await mesh.node.admin.actors.restart(Resuming, 'x')
  await room.events()
  old.connection.send('old')
  old.connection.close()
  await expect(self.note('old')).rejects.toThrow('has ended')
  await expect(self.send.note('old')).rejects.toThrow('has ended')
  await mesh.advance('1s')
  expect([heard, old.connection.readyState, await room.events()]).toEqual([[], 3, ['alive', 'resumed']])
})

test('a throw silences an object with getState, cancels its waiting calls, and closes its sockets', async () => {
  const { mesh, room, socket, heard } = await begin(Fields)
  const old = newest
  const { reached, pass } = barrier()
  let hasSaved = false
  scripts.fail = () => reached.then(() => Promise.reject(new Error('half done')))
  scripts.save = () => (hasSaved = true)
  const failing = room.run('fail').catch(() => old.connection.send('spoiled'))
  await mesh.advance(100)
  const saving = old.room.context
    .actor(Fields, 'x')
    .run('save')
    .catch(({ code }) => code)
  await mesh.advance(100)
  pass()
  await failing
  await mesh.advance('1s')
  expect([(await socket.ended).code, heard, await saving, hasSaved]).toEqual([
    1012,
    [],
    'CALL_CANCELLED',
    false,
  ])
})

test('a PublicError closes a socket with 1008, unless its holder hears refusals', async () => {
  const { mesh, room, connect, socket } = await begin()
  const refusals: unknown[] = []
  const bo = await connect('bo', { [ON_REFUSAL]: (error) => refusals.push(error) })
  scripts.cheat = () => Promise.reject(new PublicError('CHEAT'))
  for (const message of ['cheat', 'of ada']) socket.send(message)
  for (const message of ['cheat', 'of bo']) bo.socket.send(message)
  await mesh.advance('1s')
  expect([(await socket.ended).code, bo.socket.live, refusals]).toMatchObject([
    1008,
    true,
    [{ code: 'CHEAT' }],
  ])
  expect((await room.events()).sort()).toEqual(['-ada 1008', 'of bo'])
})

test.each(['open', 'close', 'detach'] as const)('a ban drops the inputs that wait, after %s', async (how) => {
  const { mesh, room, connect } = await begin(Resuming)
  const { socket } = await connect('mallory', resuming(0))
  const { reached, pass } = barrier()
  scripts.slow = () => reached
  for (const message of ['slow', 'spam', 'spam']) socket.send(message)
  if (how !== 'open') socket[how]()
  await mesh.advance(100)
  socket.abort(1008, 'banned')
  await mesh.advance(100)
  pass()
  expect([(await socket.ended).code, await room.events()]).toEqual([1008, ['-mallory 1008']])
})

test('bufferedAmount has the backlog of the client, and the holder learns what is skippable', async () => {
  const { mesh, socket } = await begin()
  const skippable: boolean[] = []
  socket.subscribe((_, shared) => skippable.push(shared.skippable))
  newest.connection.send('frame', { skippable: true })
  newest.room.connections.broadcast('chat')
  expect(newest.connection.bufferedAmount).toBeGreaterThan(0)
  socket.behind(100_000)
  await mesh.advance('1s')
  expect([skippable, newest.connection.bufferedAmount]).toEqual([[true, false], 100_000])
})

test('a user has at most 32 connections that wait for a socket', async () => {
  const { mesh, connect } = await begin(Resuming)
  for (let n = 0; n < 40; n++) (await connect('mallory', resuming(n))).socket.detach()
  await mesh.advance(100)
  expect(newest.room.connections.size).toBe(1 + 32)
})

/** Calls `work` outside of all runs, after so many microtasks. */
function afterMicrotasks(count: number, work: () => void): void {
  outside(() => queueMicrotask(() => (count === 0 ? work() : afterMicrotasks(count - 1, work))))
}

test('a callback that follows a method by some microtasks tells nothing of a change that is thrown away', async () => {
  const { mesh, room, connect } = await begin(Fields)
  for (let count = 0; count < 16; count++) {
    const { heard } = await connect()
    scripts.fail = async (_, connection) => {
      afterMicrotasks(count, () => connection.send('half done'))
      throw new Error('as planned')
    }
    await room.run('fail').catch(() => {})
    await mesh.advance('1s')
    expect([count, heard]).toEqual([count, []])
  }
})

test('a timer tells nothing of a hook whose object is killed', async () => {
  const { mesh, socket, heard } = await begin()
  scripts.hang = (self, connection) => {
    self.note('changed')
    outside(() => connection.send('changed'))
    return new Promise(() => {})
  }
  socket.send('hang')
  await mesh.advance(100)
  const restarted = mesh.node.admin.actors.restart(Room, 'x', { force: true })
  await mesh.advance('1s')
  await restarted
  expect([(await socket.ended).code, heard]).toEqual([1012, []])
})

test('a deletion closes the sockets, although a killed method has left a message', async () => {
  const { mesh, room, socket, heard } = await begin()
  scripts.hang = (self, connection) => {
    self.note('changed')
    connection.send('changed')
    return new Promise(() => {})
  }
  void room.run('hang').catch(() => {})
  await mesh.advance(100)
  const deleted = mesh.node.deleteActor(Room, 'x', { force: true })
  await mesh.advance('1s')
  await deleted
  expect([socket.live, heard]).toEqual([false, []])
  expect((await socket.ended).code).toBe(1001)
})

class Hooked extends Resuming {
  protected override async onActivate(): Promise<void> {
    await scripts.onActivate?.(this, newest.connection)
  }
  protected override async onDeactivate(): Promise<void> {
    await scripts.onDeactivate?.(this, newest.connection)
  }
}

test.each([
  ['onActivate', true],
  ['onActivate', false],
  ['onDeactivate', true],
  ['onDeactivate', false],
] as const)(
  'the messages of %s and of a timer amid it wait for its end (it writes: %s)',
  async (hook, writes) => {
    const { mesh, room, heard } = await begin(Hooked)
    const { reached, pass } = barrier()
    let hasBegun = false
    scripts[hook] = async (self) => {
      if (writes) self.note('changed')
      outside(() => self.connections.broadcast('timer'))
      self.connections.broadcast('hook')
      hasBegun = true
      await reached
    }
    if (hook === 'onActivate') void mesh.node.admin.actors.restart(Hooked, 'x').then(() => room.events())
    for (let n = 0; n < 100 && !hasBegun; n++) await mesh.advance(200)
    await mesh.advance(100)
    expect([hasBegun, heard]).toEqual([true, []])
    pass()
    await mesh.advance('1s')
    expect(heard).toEqual(['timer', 'hook'])
  },
)

test('a read of a sleeping actor reaches its connections', async () => {
  class Telling extends Resuming {
    static override readonly options = { methods: { run: { read: true } }, idleMs: 5000 }
  }
  const { mesh, room, heard } = await begin(Telling)
  scripts.tell = (self) => self.connections.broadcast('hello')
  await mesh.advance('1m')
  await room.run('tell')
  await mesh.advance('1s')
  expect(heard).toEqual(['hello'])
})

test('a socket closes with its object, even if no successor starts', async () => {
  class Failing extends Room {
    protected override onActivate(): void {
      scripts.onActivate?.(this, newest.connection)
    }
  }
  const { mesh, room, socket } = await begin(Failing)
  scripts.onActivate = () => {
    throw new Error('as planned')
  }
  void mesh.node.admin.actors.restart(Failing, 'x').catch(() => {})
  await mesh.advance('15s')
  expect(socket.live).toBe(false)
  scripts = {}
  await mesh.advance('30s')
  expect([(await socket.ended).code, await room.events()]).toEqual([1012, ['-ada 1012']])
})

test("the message of a workflow's turn leaves, and a timer's amid that turn keeps its place", async () => {
  const { mesh, room, heard } = await begin()
  scripts.tell = (self, connection) => {
    self.note('changed')
    connection.send('turn')
    outside(() => connection.send('timer'))
  }
  await room.begin('tell')
  await mesh.advance('1s')
  expect(heard).toEqual(['turn', 'timer'])
})

test('a message that waits at a checkpoint leaves when the next run pauses', async () => {
  const { mesh, room, heard } = await begin()
  const { reached, pass } = barrier()
  scripts.work = (self, connection) => {
    scripts.work = () => reached
    self.note('changed')
    afterMicrotasks(20, () => connection.send('timer'))
    return self.pause()
  }
  const done = room.run('work')
  await mesh.advance('1s')
  expect(heard).toEqual(['timer'])
  pass()
  await done
})

test('a connection whose onConnect has thrown stays closed, although its client comes back with the same ID', async () => {
  const { mesh, connect } = await begin(Resuming)
  scripts.onConnect = () => {
    throw new PublicError('NOT_YET')
  }
  await expect(connect('bo', resuming(0))).rejects.toMatchObject({ code: 'NOT_YET' })
  const refused = newest.connection
  scripts = {}
  const { heard } = await connect('bo', resuming(0))
  refused.send('of the refused session')
  await mesh.advance('1s')
  expect([newest.connection.id, refused.readyState, heard]).toEqual([refused.id, 3, []])
})

test('a kill cancels the waiting call of a timer [timer-ends-with-object]', async () => {
  const { mesh, room, socket } = await begin(Resuming)
  scripts.hang = () => new Promise(() => {})
  socket.send('hang')
  await mesh.advance(100)
  const self = newest.room.context.actor(Resuming, 'x')
  const saving = self.note('old').catch(({ code }) => code)
  await mesh.advance(100)
  await mesh.node.admin.actors.restart(Resuming, 'x', { force: true })
  await mesh.advance('1s')
  expect([await saving, await room.events()]).toEqual(['CALL_CANCELLED', ['resumed']])
})

test.each(['moves', 'is restarted'] as const)(
  'the call of a timer does not reach the successor of an object that %s [timer-ends-with-object]',
  async (how) => {
    const { mesh, room } = await begin(Hooked)
    const self = newest.room.context.actor(Hooked, 'x')
    scripts.onDeactivate = () => outside(() => void self.note('old').catch(() => {}))
    if (how === 'moves') await mesh.restart(mesh.hostOf(room))
    else await mesh.node.admin.actors.restart(Hooked, 'x')
    scripts = {}
    await mesh.advance('3s')
    expect(await room.events()).not.toContain('old')
  },
)

test('the messages of onDeactivate leave before a deletion closes the sockets', async () => {
  const { mesh, socket, heard } = await begin(Hooked)
  scripts.onDeactivate = (self) => self.connections.broadcast('bye')
  await mesh.node.deleteActor(Hooked, 'x')
  await mesh.advance('1s')
  expect([(await socket.ended).code, heard]).toEqual([1001, ['bye']])
})

test('a close that the host never confirms is reported as 1012, even if all messages were taken [gap-closes-or-resumes]', async () => {
  const { mesh, socket } = await begin()
  scripts.hang = () => new Promise(() => {})
  socket.send('hang')
  socket.close(4000)
  await mesh.advance('15s')
  expect((await socket.ended).code).toBe(1012)
})
