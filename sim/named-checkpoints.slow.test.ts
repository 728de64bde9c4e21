// Checkpoints that name their method: in a thread, and in a mesh that peers of 0.6 may still join.

import { expect, test } from 'vitest'
import { FIRST_VERSION, NEWEST_VERSION } from '../mesh/versions.ts'
import { Actor } from '../node/index.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { meshOf } from './actor-stage.ts'
import { WideLedger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

async function stage(meshVersion: number, isIsolated = false) {
  class Trainer extends Actor {
    static readonly actorName = 'Ledger'
    static readonly options = isIsolated ? { isolation: SIM_ISOLATION } : {}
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
  const { mesh, runtimes } = await meshOf(3, { types: [Trainer, WideLedger], meshVersion })
  return { mesh, trainer: runtimes.get(nameOf(0))!.ref(Trainer, 'one') }
}

test('[checkpoint-repeats-no-caller] holds in a thread', async () => {
  const { mesh, trainer } = await stage(NEWEST_VERSION, true)
  await expect(mesh.await(trainer.buy(false))).rejects.toThrow('this.checkpoint(this.train, …)')
  expect(await mesh.await(trainer.buy(true))).toBe(3)
  expect(await mesh.await(trainer.all())).toEqual({ step: 3, purchases: 1 })
})

test('[write-by-mesh-version]: before finalization, a checkpoint can name only the called method', async () => {
  const { mesh, trainer } = await stage(FIRST_VERSION)
  await expect(mesh.await(trainer.buy(true))).rejects.toThrow('mesh upgrade finalize')
  await expect(mesh.await(trainer.buy(false))).rejects.toThrow('this.checkpoint(this.train, …)')
  expect(await mesh.await(trainer.train(true))).toBe(3)
  expect(await mesh.await(trainer.all())).toEqual({ step: 3, purchases: 0 })
})

test('a send that 0.6 may have stored ends as it would there', async () => {
  const { mesh, trainer } = await stage(FIRST_VERSION)
  await mesh.await(trainer.send.buy(false))
  await mesh.clock.run(5000)
  expect(await mesh.await(trainer.all())).toEqual({ step: 3, purchases: 3 })
})
