// What queries give while a migration that succeeds is under way.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Indexes, type IndexPage, index, type MeshError, unique } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

type State = { number: string; amount: number; customer?: string; buyer?: string }

class Euros extends Actor<State> {
  static readonly indexes: Indexes = {
    amounts: index((s: State) => ({ key: 'all', value: s.amount })),
    byAmount: index((s: State) => ({ key: s.amount })),
    customers: index((s: State) => ({ key: s.customer! })),
    numbers: unique((s: State) => s.number),
  }
  override state: State = { number: '', amount: 0, customer: 'ada' }
  issue(number: string, amount: number) {
    Object.assign(this.state, { number, amount })
  }
}

/** Changes the values of `amounts` and the keys of `byAmount`. The rows of the other two stay, although one reads another field. */
class Cents extends Euros {
  static readonly version = 1
  static override readonly indexes: Indexes = {
    ...Euros.indexes,
    customers: index((s: State) => ({ key: s.buyer! })),
  }
  static migrate({ number, amount, customer }: State): State {
    return { number, amount: amount * 100, buyer: customer! }
  }
  override state: State = { number: '', amount: 0, buyer: 'ada' }
}

const outcomeOf = (query: Promise<unknown>): Promise<unknown> => query.catch(({ code }: MeshError) => code)

/** Invoices 0, 1, … of one euro each. */
async function stage(peers: number, count: number) {
  const mesh = await createTestMesh({ peers, actors: { Invoice: Euros }, log: () => {} })
  onTestFinished(() => mesh.close())
  await Promise.all(Array.from({ length: count }, (_, n) => mesh.actor(Euros, `${n}`).issue(`no. ${n}`, 1)))
  await mesh.advance('2 seconds')
  const indexAt = (peer: number, name: string) => mesh.peer(peer).index('Invoice', name)
  return { mesh, indexAt }
}

const sumOf = ({ rows }: IndexPage): number => rows.reduce((sum, { value }) => sum + (value as number), 0)

test('[changed-rows-hold-index] [newest-class-answers]: half a deployment stops only the indexes whose rows it changes', async () => {
  const { mesh, indexAt } = await stage(3, 12)
  using watch = indexAt(2, 'amounts').watch()
  const values: IndexPage[] = []
  watch.subscribe(({ value }) => void (value && values.push(value)))
  await mesh.advance('1 second')
  await mesh.restart(0, { actors: { Invoice: Cents } })
  await mesh.peer(0).call('Invoice', '0', 'issue', ['no. 0', 100])
  await mesh.peer(0).call('Invoice', 'new', 'issue', ['no. 12', 100])
  await mesh.advance('3 seconds')

  for (const peer of [0, 1]) {
    const byAmount = indexAt(peer, 'byAmount')
    const refused = [
      indexAt(peer, 'amounts').page(),
      byAmount.page({ gte: 100 }),
      byAmount.count({ gte: 100 }),
      byAmount.counts(),
      byAmount.get(100),
      mesh.peer(peer).transaction((tx) => tx.index('Invoice', 'byAmount').page({ gte: 100 })),
    ]
    expect(await Promise.all(refused.map(outcomeOf))).toEqual(refused.map(() => 'INDEX_NOT_READY'))
    expect(await byAmount.page({ allowPartial: true })).toMatchObject({ incomplete: true })
    expect((await indexAt(peer, 'customers').page({ prefix: ['ada'] })).rows).toHaveLength(13)
    expect(await indexAt(peer, 'numbers').count()).toBe(13)
    expect(await indexAt(peer, 'numbers').get('no. 7')).toMatchObject({ name: '7' })
  }
  await expect(indexAt(0, 'amounts').page()).rejects.toThrow('mesh actors migrate Invoice')
  expect(await outcomeOf(mesh.peer(0).call('Invoice', 'twin', 'issue', ['no. 7', 100]))).toBe('TAKEN')
  expect(values.filter(({ incomplete }) => !incomplete).map(sumOf)).toEqual([12])
  expect(values.at(-1)).toMatchObject({ incomplete: true })

  using later = indexAt(0, 'byAmount').watch({ lt: 0 }) // No conversion moves a row of this range.
  later.subscribe(({ value }) => void (value && values.push(value)))
  for (const peer of [1, 2]) await mesh.restart(peer, { actors: { Invoice: Cents } })
  await mesh.peer(0).admin.actors.migrate('Invoice')
  await mesh.advance('1 second')
  expect(values.findLast(({ rows }) => rows.length === 0)).toEqual({ rows: [], next: undefined })
  expect(sumOf(await indexAt(1, 'amounts').page())).toBe(1300)
  expect(await indexAt(2, 'byAmount').count({ gte: 100 })).toBe(13)
})

test('[page-has-no-old-row]: a page checks its own rows, where the search has not been yet', async () => {
  const { mesh, indexAt } = await stage(3, 0)
  const names = [...Array.from({ length: 1100 }, (_, n) => `${n}`), ...'uvwxyz']
  // Only the last few have an amount that the migration changes.
  await Promise.all(names.map((name) => mesh.actor(Euros, name).issue(name, Number(name >= 'u'))))
  await mesh.restart(0, { actors: { Invoice: Cents } })
  await mesh.advance('3 seconds')
  expect(await outcomeOf(indexAt(0, 'byAmount').page({ gte: 1 }))).toBe('INDEX_NOT_READY')
  expect(await indexAt(0, 'customers').count({ prefix: ['ada'] })).toBe(names.length)
})

test.each([1, 3])('each sum during a deployment on %i peers is in one unit', async (peers) => {
  const { mesh, indexAt } = await stage(peers, 200)
  let isDeployed = false
  const deployed = mesh.deploy({ actors: { Invoice: Cents } }).then(() => {
    isDeployed = true
  })
  const sums = new Set<unknown>()
  while (!isDeployed)
    sums.add(await outcomeOf(mesh.node.index('Invoice', 'amounts').page({ limit: 200 }).then(sumOf)))
  await deployed
  expect([...sums].filter((sum) => typeof sum === 'number' && sum !== 200 && sum !== 20_000)).toEqual([])
  expect(sumOf(await indexAt(0, 'amounts').page({ limit: 200 }))).toBe(20_000)
})
