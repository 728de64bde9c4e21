// What operators do through the library: histories, backups, restores, imports and migrations.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Actor, createNode, restoreMesh } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { MANY_CHANGES, Tally } from '../floors.ts'
import { MANY, type Scene, SILENT } from '../scene.ts'

const RECENT = 20

const history: Scene = {
  name: 'history',
  size: 400,
  actors: {},
  async play(stage) {
    const { node, size, inputs, time, repeat } = stage
    const { actors } = node.admin
    const add = () => node.actor(Tally, 'a').add()
    await each(size - RECENT, 4, add)
    await each(RECENT, 1, add) // Concurrent calls may share a record, and then have no state of their own.
    const page = async (limit: number, before?: number) =>
      (await actors.history(Tally, 'a', { limit, ...(before !== undefined && { before }) })).records
    await repeat('the last 20 records', 5, async () => assert.equal((await page(20))[19]?.record, size - 18))
    await time('all records by pages, for each', size, async () => {
      let oldest = size + 2
      while (oldest > 1) oldest = (await page(200, oldest)).at(-1)!.record
    })
    const stateAt = async (count: number) =>
      assert.deepEqual((await actors.state(Tally, 'a', { record: count + 1 })).state, { count })
    await repeat('the state at a recent record', 5, () => stateAt(size - inputs.below(RECENT)))
    await repeat('restore a recent record', 3, (n) => actors.restore(Tally, { name: 'a', record: size - n }))
    await stage.restart()
    assert.equal(await stage.node.actor(Tally, 'a').count(), size - 3)
  },
}

const backups: Scene = {
  name: 'backups',
  size: 200,
  actors: {},
  async play({ node, size, inputs, directory, time }) {
    const { actors } = node.admin
    const names = inputs.ids(size)
    const importOne = async (n: number) =>
      assert(await actors.import(Tally, { name: names[n]!, state: { count: n + 1 }, version: 0 }))
    await time('import, for each actor', size, () => each(size, MANY, importOne), MANY_CHANGES)
    const file = join(directory, 'backup')
    await time('back up, for each actor', size, () => node.admin.backup(file))
    const dataDir = join(directory, 'restored')
    await time('restore the mesh, for each actor', size, () => restoreMesh(file, dataDir))
    const restored = await createNode({ dataDir, actors: { Tally }, logger: SILENT })
    assert.equal(await restored.actor(Tally, names.at(-1)!).count(), size)
    await restored.leave()

    const at = Date.now()
    await each(size, MANY, (n) => node.actor(Tally, names[n]!).add())
    const restore = () => actors.restore(Tally, { at })
    await time('restore a type to a time, for each actor', size, restore, MANY_CHANGES)
    assert.equal(await node.actor(Tally, names.at(-1)!).count(), size)
    await node.deleteActor(Tally, names[0]!)
    await time('erase a deleted actor', 1, async () => assert((await actors.erase()).done), { growth: 10 })
  },
}

class Price extends Actor {
  override state = { amount: 0, text: '' }
  set(amount: number, text: string): void {
    this.state = { amount, text }
  }
  amount(): number {
    return this.state.amount
  }
}

class PriceInCents extends Price {
  static readonly actorName = 'Price'
  static readonly version = 1
  static migrate({ amount, text }: Price['state']): Price['state'] {
    return { amount: 100 * amount, text }
  }
}

const migration: Scene = {
  name: 'migration',
  size: 400,
  actors: { Price },
  async play(stage) {
    const { size, inputs, time } = stage
    const names = inputs.ids(size)
    await each(size, MANY, (n) => stage.node.actor(Price, names[n]!).set(n, inputs.text()))
    // A migration begins by itself, so the row has to include the restart.
    const deploy = async () => {
      await stage.restart({ Price: PriceInCents })
      assert.equal((await stage.node.admin.actors.migrate('Price')).converted, size)
    }
    await time('a restart and a migration, for each state', size, deploy, MANY_CHANGES)
    assert.equal(await stage.node.actor(PriceInCents, names.at(-1)!).amount(), 100 * (size - 1))
  },
}

export const operations = [history, backups, migration]
