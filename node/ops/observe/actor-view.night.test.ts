// One actor as people see it from another peer, with real peers in this process. What needs time to pass is in
// in-process/actor-view.test.ts.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../../index.ts'

const PATIENT = { timeout: 20_000 }

class Cart extends Actor<{ lines: string[] }> {
  override state = { lines: [] as string[] }
  add(line: string): number {
    return this.state.lines.push(line)
  }
  fail(): void {
    throw new RangeError('too many')
  }
  async ship(line: string): Promise<void> {
    this.state.lines.push(line)
    await shipped
  }
}

class Room extends Actor {
  static readonly options = { methods: { view: { read: true } } }
  protected override onConnect(): void {}
  open(): void {}
  view(_page: number): void {}
  fail(text: string): void {
    throw new RangeError(text)
  }
}

class Broken extends Actor<object> {
  override state = {}
  constructor() {
    super()
    throw new Error('no database')
  }
  ping(): void {}
}

class Picky extends Actor<object> {
  static readonly options = { labels: { gpu: 'yes' } }
  override state = {}
  ping(): void {}
}

let shipped: Promise<void>
let ship: () => void
const open: MeshNode[] = []
const dirs: string[] = []
afterEach(async () => {
  ship?.()
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const dataDir = mkdtempSync(join(tmpdir(), 'actor-view-'))
  dirs.push(dataDir)
  const node = await createNode({ dataDir, actors: { Cart, Broken, Picky }, keep: true, ...options })
  open.push(node)
  return node
}
/** A peer with the classes, and one without any. */
async function two(): Promise<{ host: MeshNode; other: MeshNode }> {
  ;({ promise: shipped, resolve: ship } = Promise.withResolvers<void>())
  const host = await start({ name: 'host' })
  return {
    host,
    other: await start({ name: 'other', actors: {}, invite: await host.admin.members.invite() }),
  }
}

test('a peer without the class reads states: of a busy actor, and as of a record', async () => {
  const { host, other } = await two()
  const cart = host.actor(Cart, 'ada')
  await cart.add('tea')
  const { record } = await other.admin.actors.state('Cart', 'ada')
  const late = cart.ship('cups')
  await vi.waitFor(async () => {
    const { state, notes } = await other.admin.actors.state('Cart', 'ada')
    expect(state).toEqual({ lines: ['tea'] })
    expect(notes.join()).toContain('ship has been running')
  }, PATIENT)
  const { calls } = await other.admin.actors.explain('Cart', 'ada')
  expect(calls?.running).toMatchObject([{ method: 'ship', by: 'host', waitsFor: [] }])
  ship()
  await late
  expect((await other.admin.actors.state('Cart', 'ada')).state).toEqual({ lines: ['tea', 'cups'] })
  expect((await other.admin.actors.state('Cart', 'ada', { record })).state).toEqual({ lines: ['tea'] })
  await expect(other.admin.actors.state('Cart', 'nobody')).rejects.toMatchObject({ code: 'NOT_FOUND' })
})

test('an attached process tells the connections, watches and errors of its actor, until they are deleted or erased', async () => {
  const holder = await start({ name: 'holder', control: true })
  const attached = await createNode({ dataDir: holder.dataDir, actors: { Room }, host: true, control: true })
  open.unshift(attached)
  const room = attached.actor(Room, 'a')
  const traffic = async () => (await holder.admin.actors.explain('Room', 'a')).traffic
  const fail = (text: string) => expect(room.fail(text)).rejects.toThrow(text)
  await room.open()
  for (const text of ['full', 'locked', 'full']) await fail(text)
  const socket = room.connect({ user: { id: 'ada', token: 'secret' } })
  const watch = room.watch.view(2)
  watch.subscribe(() => {})
  const peer = expect.stringMatching(/^holder/)
  const error = { method: 'fail', code: 'RangeError', at: expect.any(Number) }
  await expect.poll(traffic, { timeout: 20_000 }).toEqual({
    connections: [{ id: socket.id, user: 'ada', peer }],
    connectionCount: 1,
    watches: [{ call: 'view(2)', peer }],
    watchCount: 1,
    errors: [
      { ...error, text: 'full', count: 2 },
      { ...error, text: 'locked', count: 1 },
    ],
  })
  socket.close()
  watch.close()
  await expect.poll(traffic, { timeout: 20_000 }).toMatchObject({ connectionCount: 0, watchCount: 0 })

  await holder.deleteActor('Room', 'a')
  await room.open()
  expect((await traffic())?.errors).toEqual([])
  await fail('the address of Ada')
  await holder.admin.actors.erase()
  expect(JSON.stringify([await traffic(), await holder.admin.metrics()])).not.toContain('Ada')
}, 90_000)

test('explains actors that were not created, have no owner, or have ended', async () => {
  const { host, other } = await two()
  await expect(host.actor(Broken, 'x').ping()).rejects.toThrow('no database')
  const picky = host.actor(Picky, 'x').with({ timeoutMs: 500 }).ping()
  await expect(picky).rejects.toThrow()
  await host.actor(Cart, 'ada').add('tea')
  await other.admin.actors.explain('Cart', 'ada') // the first request begins the counting
  await expect(host.call('Cart', 'ada', 'fail', [])).rejects.toThrow()
  expect((await other.admin.actors.explain('Cart', 'ada')).sentences[1]).toBe(
    'Methods of Cart that failed on host: fail 1 time (mostly RangeError).',
  )
  await host.deleteActor('Cart', 'ada', { keepName: true })
  await vi.waitFor(async () => {
    const first = async (type: string, name: string) =>
      (await other.admin.actors.explain(type, name)).sentences[0]
    await expect(first('Broken', 'x')).rejects.toThrow('there is no actor')
    expect(await first('Picky', 'x')).toContain('because it has no owner: needs a peer with gpu=yes')
    expect(await first('Cart', 'ada')).toBe('Cart/ada was stopped, and answers no calls.')
  }, PATIENT)
  await expect(other.admin.actors.explain('Cart', 'nobody')).rejects.toMatchObject({ code: 'NOT_FOUND' })
})
