// A parameter server as the textbook writes it: get the weights, ask three workers, apply. A round has 20 MB of answers.

import { describe, expect, onTestFinished, test } from 'vitest'
import type { CallOptions } from '../../node/api/call-options.ts'
import { Actor, type ActorContext, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const FLOATS = 1_250_000
const WORKERS = ['a', 'b', 'c']

const world = { hold: async (): Promise<void> => {}, gradients: 0 }

class Weights extends Actor {
  static readonly options = { methods: { get: { read: true }, last: { read: true } } }
  override state = { value: 1 }
  get() {
    return new Float32Array(FLOATS).fill(this.state.value)
  }
  async apply(sum: Float32Array) {
    await world.hold()
    this.state.value += sum.at(-1)!
  }
  last() {
    return this.state.value
  }
}

class Worker extends Actor {
  static readonly options = { methods: { relaxed: { durability: 'manual' } } } as const
  gradient(weights: Float32Array) {
    world.gradients++
    return weights
  }
  relaxed(weights: Float32Array) {
    return this.gradient(weights)
  }
  last(weights: Float32Array) {
    this.context.deleteSelf()
    return this.gradient(weights)
  }
}

type Gradient = 'gradient' | 'relaxed' | 'last'

/** Multiplies the weights by four. Adds up in place, which must not change the answer in the trail. */
async function round(context: ActorContext, method: Gradient, options: CallOptions = {}): Promise<void> {
  const server = context.actor(Weights, 'model')
  const weights = await server.get()
  const ask = (name: string) => context.actor(Worker, name).with(options)[method](weights)
  const [sum, ...others] = await Promise.all(WORKERS.map(ask))
  for (const other of others) sum![FLOATS - 1]! += other.at(-1)!
  await server.apply(sum!)
}

class Coordinator extends Actor {
  override state = { rounds: 0 }
  async train(method: Gradient, options?: CallOptions): Promise<void> {
    if (this.state.rounds === 1) return
    await round(this.context, method, options)
    this.state.rounds++
    return this.checkpoint()
  }
  start(how: 'alarm' | 'step') {
    if (how === 'alarm') this.schedule.after(0, this.train, 'gradient')
    else this.workflows.start('training', this._training)
  }
  async _training(flow: Workflow) {
    await flow.step('round', () => round(this.context, 'gradient'))
  }
}

describe('a round goes on after a crash of its coordinator, and asks no worker again', () => {
  type Ref = ReturnType<typeof coordinatorIn>
  const coordinatorIn = (mesh: Awaited<ReturnType<typeof createTestMesh>>) => mesh.actor(Coordinator, 'one')

  test.each<[string, (coordinator: Ref) => Promise<unknown>]>([
    ['with keyed calls', (ref) => ref.train('gradient', { idempotencyKey: 'k' })],
    ['with relaxed calls', (ref) => ref.train('relaxed')],
    ['with workers that are deleted by then', (ref) => ref.train('last')],
    ['in a send', (ref) => ref.send.train('gradient')],
    ['in an alarm', (ref) => ref.start('alarm')],
    ['in a step', (ref) => ref.start('step')],
  ])('%s', async (_, begin) => {
    const actors = { Coordinator, Weights, Worker }
    const mesh = await createTestMesh({ peers: 1, actors, log: () => {} })
    onTestFinished(() => mesh.close())
    const reached = Promise.withResolvers<void>()
    world.gradients = 0
    world.hold = () => {
      world.hold = async () => {}
      reached.resolve()
      return new Promise(() => {})
    }
    await Promise.all([reached.promise, begin(coordinatorIn(mesh)), reached.promise.then(crash)])
    await mesh.advance('1m')
    expect([await mesh.actor(Weights, 'model').last(), world.gradients]).toEqual([4, 3])
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])

    async function crash(): Promise<void> {
      await mesh.crash(0)
      await mesh.restart(0)
    }
  })
})
