// Temporal values, URLs, RegExps, buffers and errors on each of their ways through a mesh.

import { expect, test } from 'vitest'
import { builtInSamples, comparable } from '../../checkpoint/test-support/built-ins.ts'
import { Actor, type Connection, PoolWorker, pool, snapshot, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

type Samples = ReturnType<typeof builtInSamples>
type State = Samples & { more?: unknown }

const expectSamples = (value: unknown): void =>
  expect(comparable(value)).toEqual(comparable(builtInSamples()))

class Shelf extends Actor<State> {
  static readonly options = { methods: { all: { read: true }, more: { read: true }, look: { read: true } } }
  override state: State = builtInSamples()
  all() {
    return this.state
  }
  more() {
    return this.state.more
  }
  keep(value: unknown) {
    this.state.more = value
    return value
  }
  change(name: keyof typeof CHANGES) {
    return CHANGES[name](this.state)
  }
  look(name: keyof typeof CHANGES) {
    return CHANGES[name](this.state)
  }
  async relay() {
    const answer = await this.context.once('make', builtInSamples)
    this.state.more = await this.context.actor(Shelf, 'other').keep(answer)
  }
  begin(value: Samples) {
    this.workflows.start('flow', this._flow, value)
  }
  async _flow(flow: Workflow, value: Samples) {
    const result = await flow.step('step', () => value)
    await flow.sleep('pause', 60_000)
    await flow.turn('end', () => {
      this.state.more = result
    })
  }
  fail() {
    throw Object.assign(new Error('late'), { due: this.state.instant })
  }
  override onMessage(connection: Connection, message: unknown) {
    connection.send(message)
  }
}

let kept: State

const CHANGES = {
  url: ({ url }: State) => url.searchParams.set('q', '2'),
  pattern: ({ pattern }: State) => pattern.test('no match'),
  buffer: ({ buffer }: State) => void new Uint8Array(buffer).reverse(),
  halves: ({ halves }: State) => void halves.reverse(),
  error: ({ error }: State) => void error.at.get(1)?.push(3),
  cause: ({ error }: State) => void Object.assign(error.cause as Error, { message: 'because' }),
  instant: (state: State) => void Object.assign(state, { instant: state.instant.add({ nanoseconds: 1 }) }),
  large: (state: State) => void Object.assign(state, { buffer: new ArrayBuffer(100_000) }),
  block: ({ buffer }: State) => void new Uint8Array(buffer).fill(7, 50_000, 50_001),
  shared: (state: State) => void Object.assign(state, { more: new Uint8Array(state.buffer) }),
  twice: (state: State) => void Object.assign(state, { more: state.buffer }),
  copies: (state: State) => {
    const copy = snapshot(state)
    copy.error.at.clear()
    copy.url.hash = ''
    new Uint8Array(copy.buffer).fill(0)
    copy.pattern.lastIndex = 0
  },
  list: (state: State) => void Object.assign(state, { more: [new Map([[1, 2]])] }),
  view: (state: State) => void Object.assign(state, { more: new Error('of a view', { cause: state.more }) }),
  hold: (state: State) => {
    kept = { ...state }
  },
  keptUrl: () => kept.url.searchParams.delete('q'),
  keptPath: () => void Object.assign(kept.url, { pathname: '/' }),
  keptError: () => kept.error.at.clear(),
}

class Declined extends Error {}

class Fields extends Actor {
  static readonly options = { methods: { all: { read: true } } }
  #values = { ...builtInSamples(), declined: new Declined('no') }
  getState() {
    return this.#values
  }
  loadState(values: Samples & { declined: Declined }) {
    this.#values = values
  }
  renew() {
    this.#values = { ...builtInSamples(), declined: new Declined('never') }
  }
  all() {
    return this.#values
  }
}

class Echo extends PoolWorker {
  work(input: Samples) {
    return input
  }
}

test('each way gives equal values, also after a crash', async () => {
  await using mesh = await createTestMesh({ actors: { Shelf, Fields, Echo }, peers: 1 })
  const shelf = (name: string) => mesh.actor(Shelf, name)
  const keyed = shelf('keyed').with({ idempotencyKey: 'key' })
  expectSamples(await keyed.keep(builtInSamples()))
  await shelf('trail').relay()
  await shelf('sent').send.keep(builtInSamples())
  await shelf('flow').begin(builtInSamples())
  await mesh.kv.put('key', builtInSamples())
  await mesh.actor(Fields, 'a').renew()
  await mesh.actor(Fields, 'a').all() // A read would fail if the subclass counted as a change.
  await mesh.settle()

  await mesh.crash(0)
  await mesh.restart(0)
  await mesh.advance('2 minutes')
  expectSamples(await keyed.keep(builtInSamples()))
  for (const name of ['keyed', 'trail', 'sent', 'flow']) expectSamples(await shelf(name).more())
  expectSamples((await mesh.kv.get('key'))?.value)
  const { declined, ...fields } = await mesh.actor(Fields, 'a').all()
  expectSamples(fields)
  expect(declined.message).toBe('never')
  const [result] = await Array.fromAsync(pool(mesh.node, Echo, 1).map([builtInSamples()]))
  expectSamples(result?.value)
  const thrown = await shelf('a')
    .fail()
    .catch((error) => error)
  expect(String(thrown.data.due)).toBe(String(builtInSamples().instant))

  const socket = shelf('a').connect()
  const heard: unknown[] = []
  socket.subscribe((message) => void heard.push(message))
  await socket.opened
  socket.send(builtInSamples())
  await mesh.settle()
  expectSamples(heard[0])
})

test('a change in place is stored and watched, as if the state were a plain object', async () => {
  await using mesh = await createTestMesh({ actors: { Shelf }, peers: 1 })
  const shelf = mesh.actor(Shelf, 'a')
  const plain: State = builtInSamples()
  let watched: State | undefined
  const stop = shelf.watch.all().subscribe(({ value }) => {
    watched = value
  })
  const inPlace = ['url', 'pattern', 'buffer', 'halves', 'error', 'cause', 'instant'] as const
  for (const name of inPlace) await expect(shelf.look(name), name).rejects.toThrow('read')
  for (const name of ['copies', ...inPlace, 'large', 'block', 'list', 'view'] as const) {
    CHANGES[name](plain)
    await shelf.change(name)
    await mesh.settle()
    expect(comparable(watched), name).toEqual(comparable(plain))
  }
  stop()
  for (const name of ['shared', 'twice'] as const)
    await expect(shelf.change(name)).rejects.toThrow('shares its bytes with')
  await shelf.change('hold')
  for (const name of ['keptUrl', 'keptPath', 'keptError'] as const)
    await expect(shelf.change(name)).rejects.toThrow('after its call had ended')

  await mesh.crash(0)
  await mesh.restart(0)
  expect(comparable(await shelf.all())).toEqual(comparable(plain))
})

test('a migration gets and gives them', async () => {
  class Next extends Shelf {
    static readonly version = 1
    static migrate(state: State) {
      return { ...state, more: snapshot(state) }
    }
  }
  await using mesh = await createTestMesh({ actors: { Shelf }, peers: 1 })
  await mesh.actor(Shelf, 'a').change('copies')
  await mesh.actor(Shelf, 'a').change('list')
  await mesh.deploy({ actors: { Shelf: Next } })
  const { more: _, ...values } = (await mesh.actor('Shelf', 'a').more!()) as State
  expectSamples(values)
})
