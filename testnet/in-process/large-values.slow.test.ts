// The buffers of large arguments and results are freed when their call ends [call-holds-its-bytes]. Whatever needs them later has
// to find them whole. Each scenario runs below and above the size up to which `kept` copies, and with the caller at the host and elsewhere.

import { hash, randomBytes } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { Exchange } from '../../node/kernel/call/exchange.ts'
import { createTestMesh, type TestMesh } from './index.ts'

const digestOf = (bytes: Uint8Array): string => hash('sha256', bytes)

/** What the methods see of the world outside the mesh. */
const world = { isBroken: false, hold: async (): Promise<void> => {} }

class Sink extends Actor {
  static readonly options = {
    methods: { taken: { read: true }, mirror: { read: true }, first: { read: true } },
  } as const
  override state = { taken: [] as string[] }
  readonly #first: Uint8Array | undefined
  constructor(first?: Uint8Array) {
    super()
    this.#first = first
  }
  first() {
    return this.#first && digestOf(this.#first)
  }
  taken() {
    return this.state.taken
  }
  mirror(bytes: Uint8Array) {
    return bytes
  }
  take(bytes: Uint8Array) {
    if (world.isBroken) throw new Error('broken')
    this.state.taken.push(digestOf(bytes))
    return bytes
  }
  async takeSlowly(bytes: Uint8Array) {
    await world.hold()
    return this.take(bytes)
  }
}

class Source extends Actor {
  static readonly options = { methods: { passTogether: { transaction: true } } } as const
  override state = { passed: 0 }
  get #sink() {
    return this.context.actor(Sink, 'one')
  }
  open() {
    this.state.passed = 0
  }
  async pass(bytes: Uint8Array) {
    const mirrored = await this.#sink.mirror(bytes)
    const taken = await this.#sink.take(mirrored)
    await world.hold()
    this.state.passed++
    return taken
  }
  async passTogether(bytes: Uint8Array) {
    this.state.passed++
    return await this.#sink.take(bytes)
  }
  passUnawaited(bytes: Uint8Array) {
    void this.#sink.takeSlowly(bytes).catch(() => {})
    this.state.passed++
  }
  passBySend(bytes: Uint8Array) {
    this.#sink.send.take(bytes)
  }
  async passInRounds(bytes: Uint8Array): Promise<Uint8Array> {
    if (this.state.passed++ === 0) return this.checkpoint()
    return await this.pass(bytes)
  }
}

/** Stops the next method at `world.hold`. Resolves with the function that lets the method go on. */
function held(): Promise<() => void> {
  return new Promise((reached) => {
    world.hold = () => {
      world.hold = async () => {}
      return new Promise((goOn) => reached(() => goOn()))
    }
  })
}

/** `caller` is at the host of the sink, or at another peer. */
async function stage(where: 'host' | 'other peer'): Promise<{ mesh: TestMesh; caller: MeshNode }> {
  Object.assign(world, { isBroken: false, hold: async () => {} })
  const mesh = await createTestMesh({ actors: { Sink, Source }, peers: 3, patienceMs: 300 })
  onTestFinished(() => mesh.close())
  await mesh.actor(Source, 'one').open()
  await mesh.node.createActor(Sink, 'one')
  const host = mesh.hostOf(mesh.actor(Sink, 'one'))
  return { mesh, caller: mesh.peer(where === 'host' ? host : (host + 1) % mesh.peers.length) }
}

describe.for([
  [200_000, 'other peer'],
  [1_100_000, 'host'],
  [1_100_000, 'other peer'],
] as const)('%i bytes, from the %s', ([size, where]) => {
  const bytes = randomBytes(size)
  const digest = digestOf(bytes)

  test('a call that has ended has freed its arguments, and leaves the arrays of the app alone', async () => {
    const { caller } = await stage(where)
    const send = vi.spyOn(Exchange.prototype, 'send')
    onTestFinished(() => send.mockRestore())
    const own = Buffer.from(bytes)
    const first = caller.actor(Sink, 'one').mirror(own)
    own.fill(7)
    const second = caller.actor(Sink, 'one').mirror(own)
    expect((await Promise.all([first, second])).map(digestOf)).toEqual([digest, digestOf(own)])
    expect(send.mock.calls.map(([, { args }]) => args.length)).toEqual([0, 0])
    expect(own).toHaveLength(size)
  })

  test('the repeats of a keyed call get its result, while it runs and afterwards', async () => {
    const { caller } = await stage(where)
    const sink = caller.actor(Sink, 'one')
    const take = () => sink.with({ idempotencyKey: 'once' }).takeSlowly(bytes).then(digestOf)
    const holding = held()
    const both = Promise.all([take(), take()])
    ;(await holding)()
    expect([...(await both), await take(), await take()]).toEqual([digest, digest, digest, digest])
    expect(await sink.taken()).toEqual([digest])
  })

  test('a send and its dead letter outlast their call', { tags: 'night' }, async () => {
    const { mesh, caller } = await stage(where)
    world.isBroken = true
    await caller.actor(Source, 'one').passBySend(bytes)
    await caller.actor(Sink, 'one').send.take(bytes)
    await mesh.advance('10 minutes')
    world.isBroken = false
    const { deadLetters } = mesh.node.admin
    await deadLetters.retry((await deadLetters.list()).map(({ id }) => id))
    await mesh.settle()
    expect(await caller.actor(Sink, 'one').taken()).toEqual([digest, digest])
  })

  test('a transaction, a write that nobody awaits, and a constructor get their bytes', {
    tags: 'night',
  }, async () => {
    const { mesh, caller } = await stage(where)
    expect(digestOf(await caller.actor(Source, 'one').passTogether(bytes))).toBe(digest)
    await caller.actor(Source, 'one').passUnawaited(bytes)
    await mesh.settle()
    expect(await caller.actor(Sink, 'one').taken()).toEqual([digest, digest])
    await caller.actor(Sink, 'made', bytes).take(bytes)
    await mesh.crash(mesh.hostOf(mesh.actor(Sink, 'made')))
    expect(await mesh.actor(Sink, 'made').first()).toBe(digest)
  })

  test('a call is retried, and runs again from its checkpoint and its trail', async () => {
    const { mesh } = await stage(where)
    const source = mesh.actor(Source, 'one')
    const holding = held()
    const passing = source.passInRounds(bytes)
    await holding
    await mesh.crash(mesh.hostOf(source))
    expect(digestOf(await passing)).toBe(digest)
    expect(await mesh.actor(Sink, 'one').taken()).toEqual([digest])
  })

  test('a queued call keeps its arguments when an equal one is cancelled', async () => {
    const { caller } = await stage(where)
    const sink = caller.actor(Sink, 'one')
    const holding = held()
    const first = sink.takeSlowly(bytes)
    const goOn = await holding
    const aborter = new AbortController()
    const cancelled = sink.with({ idempotencyKey: 'twice', signal: aborter.signal }).take(bytes)
    const repeated = sink.with({ idempotencyKey: 'twice' }).take(bytes)
    aborter.abort()
    await expect(cancelled).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
    goOn()
    expect((await Promise.all([first, repeated])).map(digestOf)).toEqual([digest, digest])
    expect(await sink.taken()).toEqual([digest, digest])
  })
})
