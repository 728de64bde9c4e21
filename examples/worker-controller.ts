// Ray's other pattern: a controller and its workers. In each round, four workers train the same model on different
// samples, and the controller takes the average of their weights.
//
// In Ray, the controller fetches the workers' states before each round. If one worker fails, it makes new workers, loads
// the states into them, and repeats the round. Nothing saves the controller itself. Here, each actor saves its own progress.
//
//   node examples/worker-controller.ts

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from 'actor-mesh'
import { createTestnet } from 'actor-mesh/testnet'
import { initialWeights, learn, lossOf } from './model.ts'
import { isProgram, print } from './program.ts'

export const WORKERS = 4
export const STEPS_PER_ROUND = 100
export const STEPS_PER_CHECKPOINT = 10

export class Worker extends Actor {
  static readonly options = { isolation: 'worker' }
  override state = { step: 0, weights: initialWeights() }

  /** Trains `weights` on the batches that begin with `firstBatch`. A checkpoint leaves `weights` out, so only a new job resets. */
  train(firstBatch: number, weights?: Float64Array): Float64Array {
    if (weights) this.state = { step: 0, weights }
    while (this.state.step < STEPS_PER_ROUND) {
      learn(this.state.weights, firstBatch + this.state.step)
      this.state.step += 1
      if (this.state.step % STEPS_PER_CHECKPOINT === 0) return this.checkpoint(firstBatch)
    }
    return this.state.weights
  }
}

export class Controller extends Actor {
  static readonly options = { methods: { round: { read: true } } }
  override state = { round: 0, weights: initialWeights() }

  /** Trains until the model has had `rounds` rounds in all. */
  async train(rounds: number): Promise<Float64Array> {
    const { round, weights } = this.state
    if (round >= rounds) return weights
    // If this controller's host dies, the next one makes the same calls, and waits for the workers' first runs.
    const results = await Promise.all(
      Array.from({ length: WORKERS }, (_, n) => {
        const worker = this.context.actor(Worker, `${this.context.name}-${n}`)
        return worker.train((round * WORKERS + n) * STEPS_PER_ROUND, weights)
      }),
    )
    this.state.weights = weights.map((_, i) => results.reduce((sum, each) => sum + each[i]!, 0) / WORKERS)
    this.state.round += 1
    return this.checkpoint() // Stores this round, and calls `train` again for the next.
  }

  /** The number of finished rounds. */
  round(): number {
    return this.state.round
  }
}

const ROUNDS = 4

async function main(): Promise<void> {
  const net = await createTestnet(3, { actors: import.meta.url })
  try {
    const undisturbed = await net.actor(0, Controller, 'calm').train(ROUNDS)
    print(`undisturbed: loss ${lossOf(undisturbed)}`)

    await net.createActor(0, 'Controller', 'rough')
    const host = await net.hostOf('Controller', 'rough')
    const controller = net.actor((host + 1) % 3, Controller, 'rough')
    const killEarly = async (): Promise<void> => {
      while ((await controller.round()) < 1) await sleep(20)
      await net.kill(host)
      print(`kill -9 of peer-${host}, the controller's host`)
    }
    const [disturbed] = await Promise.all([controller.train(ROUNDS), killEarly()])
    print(`disturbed:   loss ${lossOf(disturbed)}`)
  } finally {
    await net.close()
  }
}

if (isProgram(import.meta.url)) await main()
