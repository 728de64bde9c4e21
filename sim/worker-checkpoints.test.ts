import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { WorkerSide } from '../node/modules/workers/index.ts'
import { meshOf } from './actor-stage.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

const WEIGHTS = 100_000

class Model extends Actor {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = { isolation: SIM_ISOLATION, methods: { sum: { read: true } } }
  override state = { weights: new Float64Array(WEIGHTS) }
  train(steps: number): void {
    if (steps === 0) return
    this.step()
    return this.checkpoint(steps - 1)
  }
  step(): void {
    this.state.weights = this.state.weights.map((weight) => weight + 1)
  }
  /** The peer refuses this checkpoint. */
  quit(): void {
    this.step()
    this.context.deleteSelf()
    return this.checkpoint()
  }
  sum(): number {
    return this.state.weights.reduce((sum, weight) => sum + weight, 0) / WEIGHTS
  }
}

test('[checkpoint-crosses-once]: the worker applies its own patch, but only if the peer has recorded it', async () => {
  const hear = vi.spyOn(WorkerSide.prototype, 'hear')
  onTestFinished(() => hear.mockRestore())
  const at = await meshOf(1, { types: [Model] })
  const call = (method: string, ...args: unknown[]) => at.call(at.head, 'a', method, ...args)
  await call('train', 3)
  await expect(call('quit')).rejects.toThrow('deleteSelf before a checkpoint')
  expect(await call('sum')).toBe(3)
  await call('step')
  await call('train', 1)
  expect(await call('sum')).toBe(5)
  const areNamed = hear.mock.calls.flatMap(([message]) =>
    message.t === 'changed' ? typeof message.patches === 'number' : [],
  )
  expect(areNamed.slice(-5)).toEqual([true, true, true, false, true])

  at.mesh.kill(at.head)
  await at.mesh.start(at.ids[0]!)
  expect(await at.call(at.ids[0]!, 'a', 'sum')).toBe(5)
})
