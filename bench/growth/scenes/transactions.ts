// Transactions with many actors, many calls, many rivals, and a large state. An item is one call in a transaction.

import assert from 'node:assert/strict'
import { each } from '../../harness/drive.ts'
import { CHANGE, MANY_CHANGES, Tally } from '../floors.ts'
import { MANY, range, type Scene } from '../scene.ts'
import { byId, Store } from './states.ts'

const ROUNDS = 4

const wide: Scene = {
  name: 'transactions',
  size: 25,
  actors: {},
  async play({ node, size, inputs, time }) {
    const names = inputs.ids(size)
    await each(size, MANY, (n) => node.actor(Tally, names[n]!).add())
    const rounds = (transaction: () => Promise<unknown>) => () => each(ROUNDS, 1, transaction)
    const atOnce = () =>
      node.transaction((tx) => Promise.all(names.map((name) => tx.actor(Tally, name).add())))
    await time('many actors at once', ROUNDS * size, rounds(atOnce), MANY_CHANGES)
    const inTurn = (all: readonly string[]) => () =>
      node.transaction(async (tx) => {
        for (const name of all) await tx.actor(Tally, name).add()
      })
    await time('many actors in turn', ROUNDS * size, rounds(inTurn(names)), CHANGE)
    await time('many calls to one actor', ROUNDS * size, rounds(inTurn(names.map(() => 'one'))), CHANGE)
    await time(
      'rivals for one actor',
      2 * size,
      () => Promise.all(names.map((name) => inTurn(['hot', name])())),
      CHANGE,
    )
    const counts = await Promise.all(
      ['one', 'hot', inputs.pick(names)].map((name) => node.actor(Tally, name).count()),
    )
    assert.deepEqual(counts, [ROUNDS * size, size, 2 * ROUNDS + 2])
  },
}

const TRANSACTIONS = 60

const large: Scene = {
  name: 'transactions-state',
  size: 5000,
  actors: { Store },
  async play({ node, size, inputs, time }) {
    await node.actor(Store, 'a').fill({ map: byId(inputs.items(size)), list: inputs.items(size) })
    for (const method of ['put', 'push'] as const) {
      let length = size
      for (const calls of [1, 3]) {
        const transaction = () =>
          node.transaction(async (tx) => {
            for (const _ of range(calls))
              assert.equal(await tx.actor(Store, 'a')[method](inputs.item()), ++length)
            await tx.actor(Tally, 'a').add()
          })
        const name = `${calls} × ${method} in a large state, and another actor`
        await time(name, TRANSACTIONS * (calls + 1), () => each(TRANSACTIONS, 1, transaction), CHANGE)
      }
    }
  },
}

export const transactions = [wide, large]
