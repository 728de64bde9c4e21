// Pools, isolated workers, checkpoints, and actors that hold resources.

import assert from 'node:assert/strict'
import { type ActorOptions, PoolWorker, pool } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, Tally } from '../floors.ts'
import type { Scene } from '../scene.ts'
import { byId, Store } from './states.ts'

export class Measurer extends PoolWorker {
  work(text: string): number {
    return text.length
  }
}

const pools: Scene = {
  name: 'pools',
  size: 3000,
  actors: { Measurer },
  async play({ node, size, inputs, time, repeat }) {
    const measurers = pool(node, Measurer, 2)
    const texts = inputs.ids(size)
    const check = async (results: AsyncIterable<{ index: number; value: number }>) => {
      const lengths: number[] = []
      for await (const { index, value } of results) lengths[index] = value
      assert.deepEqual(
        lengths,
        texts.map(({ length }) => length),
      )
    }
    await time('map, for each input', size, () => check(measurers.map(texts)))
    await time('map over a generator, for each input', size, () => check(measurers.map(texts.values())))
    const job = measurers.job('job')
    await time('submit and finish, for each input', size, async () => {
      await measurers.submit('job', texts)
      for await (const { done } of job.watch()) if (done === size) return
    })
    await repeat('the progress of a job', 50, async () => assert.equal((await job.progress()).done, size))
    await time('read the results, for each', size, () => check(job.results()))
  },
}

export class IsolatedStore extends Store {
  static override readonly options: ActorOptions = {
    ...Store.options,
    isolation: { worker: import.meta.url },
  }
}

const workers: Scene = {
  name: 'workers',
  size: 3000,
  actors: { IsolatedStore },
  async play({ node, size, inputs, time, repeat }) {
    const store = node.actor(IsolatedStore, 'a')
    await store.fill({})
    const map = byId(inputs.items(size))
    await time('fill a state, for each item', size, () => store.fill({ map }))
    await repeat(
      'add to a Map',
      200,
      async (n) => assert.equal(await store.put(inputs.item()), size + n + 1),
      CHANGE,
    )
  },
}

class Trainer extends Tally {
  train(steps: number): number {
    return this.add() < steps ? this.checkpoint(steps) : steps
  }
}

const checkpoints: Scene = {
  name: 'checkpoints',
  size: 100,
  actors: { Trainer },
  async play({ node, size, time }) {
    const trainer = node.actor(Trainer, 'a')
    await time('a small one, of many in a call', size, () => trainer.train(size), CHANGE)
    assert.equal(await trainer.count(), size)
  },
}

class Seat extends Tally {
  static override readonly options = { ...Tally.options, resources: { seats: 1 } }
}

const resources: Scene = {
  name: 'resources',
  size: 50,
  actors: { Seat },
  options: (size) => ({ resources: { seats: size } }),
  async play({ node, size, inputs, time, repeat }) {
    const names = inputs.ids(size)
    const create = async (n: number) => assert.equal(await node.actor(Seat, names[n]!).add(), 1)
    await time('create an actor that holds one', size, () => each(size, 8, create))
    await repeat('delete such an actor', 20, (n) => node.deleteActor(Seat, names[n]!))
    assert.equal(await node.hasActor(Seat, names[0]!), false)
  },
}

export const computing = [pools, workers, checkpoints, resources]
