// Ray's "ImmortalActor" trains a model, and its host is killed halfway. In Ray, the class writes a pickle file, looks
// for that file when it is made, and loses it with the machine. Here, a checkpoint is on the disks of other peers, and
// one of those goes on with the call.
//
//   node examples/immortal-actor.ts
//   mesh node --actors examples/immortal-actor.ts     to run it on peers of your own

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from 'actor-mesh'
import { createTestnet } from 'actor-mesh/testnet'
import { initialWeights, learn, lossOf } from './model.ts'
import { isProgram, print } from './program.ts'

export class ImmortalActor extends Actor {
  static readonly options = { isolation: 'worker', methods: { progress: { read: true } } }
  override state = { step: 0, weights: initialWeights() }

  /** Trains until the model has had `steps` steps in all. Each checkpoint stores the state, and calls `train` again. */
  train(steps: number): number {
    while (this.state.step < steps) {
      learn(this.state.weights, this.state.step)
      this.state.step += 1
      if (this.state.step % 100 === 0) return this.checkpoint()
    }
    return lossOf(this.state.weights)
  }

  /** Shows the last checkpoint while `train` runs. */
  progress(): { step: number; loss: number } {
    return { step: this.state.step, loss: lossOf(this.state.weights) }
  }
}

const STEPS = 2000

async function main(): Promise<void> {
  const net = await createTestnet(3, { actors: import.meta.url })
  try {
    await net.createActor(0, 'ImmortalActor', 'one')
    const firstHost = await net.hostOf('ImmortalActor', 'one')
    const caller = (firstHost + 1) % 3
    const immortal = net.actor(caller, ImmortalActor, 'one')

    const showProgressUntil = async (goal: number): Promise<void> => {
      for (let shown = 0; shown < goal; await sleep(300)) {
        const { step, loss } = await immortal.progress()
        const host = await net.hostOf('ImmortalActor', 'one')
        if (step > shown) print(`peer-${host}: step ${step}, loss ${loss.toExponential(1)}`)
        shown = step
      }
    }
    const killHalfway = async (): Promise<void> => {
      await showProgressUntil(STEPS / 2)
      print(`kill -9 of peer-${firstHost}`)
      await net.kill(firstHost)
      await showProgressUntil(STEPS)
    }

    const [loss] = await Promise.all([immortal.train(STEPS), killHalfway()])
    print(`one call, one answer: loss ${loss}`)
  } finally {
    await net.close()
  }
}

if (isProgram(import.meta.url)) await main()
