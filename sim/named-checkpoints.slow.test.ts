// Checkpoints that name their method, in a thread.

import { expect, test } from 'vitest'
import { Actor } from '../node/index.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { meshOf } from './actor-stage.ts'
import { WideLedger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

async function stage() {
  class Trainer extends Actor {
    static readonly actorName = 'Ledger'
    static readonly options = { isolation: SIM_ISOLATION }
    override state = { step: 0, purchases: 0 }
    buy(isNamed: boolean): Promise<number> {
      this.state.purchases++
      return this.train(isNamed)
    }
    async train(isNamed: boolean): Promise<number> {
      if (++this.state.step % 3 === 0) return this.state.step
      return isNamed ? this.checkpoint(this.train, isNamed) : this.checkpoint()
    }
    all() {
      return this.state
    }
  }
  const { mesh, runtimes } = await meshOf(3, { types: [Trainer, WideLedger] })
  return { mesh, trainer: runtimes.get(nameOf(0))!.ref(Trainer, 'one') }
}

test('[checkpoint-repeats-no-caller] holds in a thread', async () => {
  const { mesh, trainer } = await stage()
  await expect(mesh.await(trainer.buy(false))).rejects.toThrow('this.checkpoint(this.train, …)')
  expect(await mesh.await(trainer.buy(true))).toBe(3)
  expect(await mesh.await(trainer.all())).toEqual({ step: 3, purchases: 1 })
})
