// A parameter server in two ways. Each worker's gradient differs from the others', and depends on each weight, so a round that is
// lost, repeated or half made changes the result.

import { hash } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type ActorOptions } from 'actor-mesh'

/** One for each worker. */
const DIVISORS = [11, 13, 17]

const initialWeights = (count: number): Float32Array =>
  new Float32Array(count).map((_, i) => 1 + (i % 9973) / 7)

function gradientOf(weights: Float32Array, divisor: number): Float32Array {
  const gradient = new Float32Array(weights.length)
  for (let i = 0; i < weights.length; i++) gradient[i] = weights[i]! / divisor
  return gradient
}

/** Adds up in the first gradient. */
function sumOf([sum, ...others]: Float32Array[]): Float32Array {
  for (const other of others) for (let i = 0; i < other.length; i++) sum![i]! += other[i]!
  return sum!
}

function descend(weights: Float32Array, gradient: Float32Array): void {
  for (let i = 0; i < weights.length; i++) weights[i]! -= gradient[i]!
}

export function digestAfter(rounds: number, count: number): string {
  const weights = initialWeights(count)
  for (let round = 0; round < rounds; round++)
    descend(weights, sumOf(DIVISORS.map((divisor) => gradientOf(weights, divisor))))
  return hash('sha256', weights)
}

export class Worker extends Actor {
  static readonly options: ActorOptions = { isolation: 'worker', methods: { readGradient: { read: true } } }
  gradient(weights: Float32Array, divisor: number): Float32Array {
    return gradientOf(weights, divisor)
  }
  readGradient(weights: Float32Array, divisor: number): Float32Array {
    return gradientOf(weights, divisor)
  }
}

export class Parameters extends Actor {
  static readonly options: ActorOptions = { methods: { get: { read: true }, digest: { read: true } } }
  override state = { weights: new Float32Array() as Float32Array, updates: 0 }
  allocate(count: number): void {
    this.state.weights = initialWeights(count)
  }
  get(): Float32Array {
    return this.state.weights
  }
  /** The second update creates the file `<pause>.reached`, and waits until the file `pause` is gone. */
  async apply(gradient: Float32Array, pause: string): Promise<void> {
    if (this.state.updates === 1 && existsSync(pause)) writeFileSync(`${pause}.reached`, '')
    while (this.state.updates === 1 && existsSync(pause)) await sleep(20)
    descend(this.state.weights, gradient)
    this.state.updates++
  }
  digest(): string {
    return hash('sha256', this.state.weights)
  }
}

/** The textbook's way: get the weights, ask the workers, apply. */
export class Textbook extends Actor {
  override state = { round: 0 }
  async train(rounds: number, pause: string): Promise<number> {
    if (this.state.round >= rounds) return this.state.round
    const parameters = this.context.actor(Parameters, this.context.name)
    const weights = await parameters.get()
    const ask = (divisor: number) => this.context.actor(Worker, `${divisor}`).gradient(weights, divisor)
    await parameters.apply(sumOf(await Promise.all(DIVISORS.map(ask))), pause)
    this.state.round++
    return this.checkpoint()
  }
}

export class IsolatedTextbook extends Textbook {
  static readonly options: ActorOptions = { isolation: 'worker' }
}

/** The guide's way: the coordinator has the weights, and a gradient is a read. */
export class Cheap extends Parameters {
  async train(rounds: number): Promise<number> {
    const { weights, updates } = this.state
    if (updates >= rounds) return updates
    const ask = (divisor: number) => this.context.actor(Worker, `${divisor}`).readGradient(weights, divisor)
    descend(weights, sumOf(await Promise.all(DIVISORS.map(ask))))
    this.state.updates++
    return this.checkpoint()
  }
}
