// Transactions that read ranges of an index.

import { describe, expect, test } from 'vitest'
import { MemoryTable } from '../../checkpoint/store/sorted-table.ts'
import { Actor } from '../../node/api/actor.ts'
import { index } from '../../node/api/indexes.ts'
import { outside } from '../../node/api/running-call.ts'
import type { Transaction } from '../../node/api/transactions.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'

interface RowState {
  value: number | null
  note: string
}

class Unindexed extends Actor<RowState> {
  static readonly actorName = 'Row'
  static readonly options = {
    methods: { get: { read: true }, setIfFree: { transaction: true }, removeAndCount: { transaction: true } },
  }
  override state: RowState = { value: null, note: '' }

  get(): number | null {
    return this.state.value
  }
  set(value: number | null, note = ''): void {
    this.state = { value, note }
  }
  remove(): void {
    this.context.deleteSelf()
  }
  async removeAndCount(): Promise<number> {
    this.remove()
    return this.context.index('Row', 'value').count()
  }
  async setIfFree(value: number): Promise<void> {
    if ((await this.context.index('Row', 'value').count({ prefix: [value] })) === 0) this.set(value)
  }
}

class Row extends Unindexed {
  static readonly indexes = {
    value: index(({ value, note }: RowState) => value !== null && { key: [value], value: note }),
  }
}

class Negated extends Unindexed {
  static readonly indexes = {
    value: index(({ value }: RowState) => value !== null && { key: [-value] }, { version: 1 }),
  }
}

/** Row/x has the value 1, and Row/y has 2. */
async function stage(peers = 'abc') {
  const mesh = runtimeMesh()
  for (const name of peers) await mesh.add(name, [Row])
  const { runtime } = mesh.node('a')
  const row = (name: string) => runtime.ref(Row, name)
  await mesh.await(Promise.all([row('x').set(1), row('y').set(2)]))
  await mesh.await(runtime.index(Row, 'value').count())

  return {
    mesh,
    runtime,
    row,
    /** Runs `between` after the first run of `read`, and before its commit. Resolves with the results of all runs. */
    async runsOf<Result>(read: (tx: Transaction) => Promise<Result>, between: () => Promise<unknown>) {
      const results: Result[] = []
      const [hasRead, mayCommit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const committed = runtime.transactions.run(async (tx) => {
        results.push(await read(tx))
        hasRead.resolve()
        await mayCommit.promise
      })
      await mesh.await(hasRead.promise)
      await between()
      mayCommit.resolve()
      await mesh.await(committed)
      return results
    },
  }
}

const values = (tx: Transaction) => tx.index(Row, 'value')
const namesIn = ({ rows }: { rows: readonly { name: string }[] }): string =>
  rows.map(({ name }) => name).join()

// The schedules follow Martin Kleppmann's Hermitage, https://github.com/ept/hermitage, and have Adya's names.
describe('no anomaly of a weaker isolation level', () => {
  /** `seen`: what the transaction has read so far. */
  type Action = (tx: Transaction, seen: (number | null)[]) => unknown
  /** Without an action, the transaction commits. */
  type Step = readonly [transaction: number, action?: Action]
  type Seen = Readonly<Record<number, readonly (number | null)[]>>
  type End = Readonly<Record<'x' | 'y' | 'z' | 'w', number | null>>

  const get =
    (name: string): Action =>
    async (tx, seen) =>
      seen.push(await tx.actor(Row, name).get())
  const set =
    (name: string, value: number): Action =>
    (tx) =>
      tx.actor(Row, name).set(value)
  const within =
    (gte: number, lte: number): Action =>
    async (tx, seen) =>
      seen.push((await values(tx).page({ gte, lte })).rows.length)
  const ifFirstRead =
    (expected: number | null, action: Action): Action =>
    (tx, seen) =>
      seen[0] === expected && action(tx, seen)
  const increment: Action = (tx, [x]) => tx.actor(Row, 'x').set(x! + 1)
  const abort: Action = () => Promise.reject(new Error('rolled back'))

  // biome-ignore format: one schedule in each line
  const anomalies: readonly (readonly [string, readonly Step[], (seen: Seen, end: End) => boolean])[] = [
    ['G0, write cycle', [[1, set('x', 5)], [2, set('x', 6)], [2, set('y', 6)], [1, set('y', 5)], [1], [2]],
      (_, { x, y }) => x !== y],
    ['G1a, aborted read', [[1, set('x', 5)], [2, get('x')], [2, within(5, 5)], [1, abort], [2]],
      (seen) => `${seen[2]}` !== '1,0'],
    ['G1b, intermediate read', [[1, set('x', 5)], [2, get('x')], [1, set('x', 6)], [1], [2]],
      (seen) => seen[2]![0] === 5],
    ['G1c, circular information flow', [[1, set('x', 5)], [2, set('y', 6)], [1, get('y')], [2, get('x')], [1], [2]],
      (seen) => (seen[1]![0] === 6) === (seen[2]![0] === 5)],
    ['OTV, observed transaction vanishes', [[1, set('x', 5)], [1, set('y', 5)], [2, set('x', 6)], [1], [3, get('x')], [2, set('y', 6)], [3, get('y')], [2], [3]],
      (seen) => seen[3]![0] !== seen[3]![1]],
    ['PMP, predicate-many-preceders', [[1, within(7, 9)], [2, set('z', 8)], [2], [1, within(7, 9)], [1]],
      (seen) => seen[1]![0] !== seen[1]![1]],
    ['P4, lost update', [[1, get('x')], [2, get('x')], [1, increment], [2, increment], [1], [2]],
      (_, { x }) => x !== 3],
    ['G-single, read skew', [[1, get('x')], [2, set('x', 0)], [2, set('y', 3)], [2], [1, get('y')], [1]],
      (seen) => seen[1]![0]! + seen[1]![1]! !== 3],
    ['G-single over a range', [[1, within(2, 2)], [2, set('y', 4)], [2], [1, get('y')], [1]],
      (seen) => `${seen[1]}` === '1,4'],
    ['G2-item, write skew', [[1, get('x')], [2, get('y')], [1, ifFirstRead(1, set('y', 0))], [2, ifFirstRead(2, set('x', 0))], [1], [2]],
      (_, { x, y }) => (x === 0) === (y === 0)],
    ['G2-item over actors that were never written', [[1, get('z')], [2, get('w')], [1, ifFirstRead(null, set('w', 8))], [2, ifFirstRead(null, set('z', 8))], [1], [2]],
      (_, { z, w }) => z === w],
    ['G2, write skew over a range', [[1, within(7, 9)], [2, within(7, 9)], [1, ifFirstRead(0, set('z', 8))], [2, ifFirstRead(0, set('w', 8))], [1], [2]],
      (_, { z, w }) => z === w],
  ]

  describe.each(['a', 'abc'])('on the peers %s', (peers) => {
    test.each(anomalies)('%s', async (_, steps, isAnomaly) => {
      const { mesh, runtime, row } = await stage(peers)
      const turns = steps.map(() => Promise.withResolvers<void>())
      const seen: Record<number, (number | null)[]> = {}
      const run = async (transaction: number): Promise<void> => {
        const own = [...steps.entries()].filter(([, [n]]) => n === transaction)
        await turns[own[0]![0]]!.promise
        const ended = runtime.transactions.run(async (tx) => {
          seen[transaction] = []
          for (const [at, [, action]] of own)
            await turns[at]!.promise.then(() => action?.(tx, seen[transaction]!))
        })
        if (own.some(([, [, action]]) => action === abort)) await expect(ended).rejects.toThrow('rolled back')
        else await ended
      }
      const all = Promise.all([...new Set(steps.map(([transaction]) => transaction))].map(run))
      // A step that waits for a lock lets the next one begin.
      for (const { resolve } of turns) await mesh.clock.run(200).then(() => resolve())
      await mesh.await(all)
      const [x, y, z, w] = await mesh.await(Promise.all([...'xyzw'].map((name) => row(name).get())))
      expect(isAnomaly(seen, { x, y, z, w } as End), JSON.stringify({ seen, x, y, z, w })).toBe(false)
    })
  })
})

test('pages and counts show the changes of their own transaction', async () => {
  const { mesh, runtime, row } = await stage()
  await mesh.await(Promise.all([row('p').set(3), row('q').set(3)]))
  const seen = runtime.transactions.run(async (tx) => {
    await tx.actor(Row, 'x').set(4)
    await tx.actor(Row, 'y').remove()
    await tx.actor(Row, 'new').set(3, 'mine')
    const first = await values(tx).page({ limit: 2 })
    return {
      pages: [first, await values(tx).page({ limit: 2, after: first.next })].map(namesIn),
      reverse: namesIn(await values(tx).page({ reverse: true, limit: 2 })),
      got: (await values(tx).get([3]))?.value,
      counts: [
        await values(tx).count(),
        await values(tx).count({ prefix: [3] }),
        await values(tx).count({ lt: 3 }),
      ],
      groups: (await values(tx).counts()).rows.map(({ prefix, count }) => `${prefix}: ${count}`),
    }
  })
  expect(await mesh.await(seen)).toEqual({
    pages: ['new,p', 'q,x'],
    reverse: 'x,q',
    got: 'mine',
    counts: [4, 3, 0],
    groups: ['3: 3', '4: 1'],
  })
})

test('a method that has deleted its own actor does not count it', async () => {
  const { mesh, row } = await stage()
  expect(await mesh.await(row('x').removeAndCount())).toBe(1)
})

test('own rows never come from another version of the index', async () => {
  const { mesh, runtime: old } = await stage('a')
  const { runtime } = await mesh.add('new', [Negated])
  await mesh.await(runtime.index(Negated, 'value').count())
  expect(mesh.hostOf('Row/x')).toBe('a')
  const setAndCount = async (tx: Transaction) => {
    await tx.actor(Negated, 'x').set(7)
    return tx.index(Negated, 'value').count({ prefix: [-7] })
  }
  await expect(mesh.await(runtime.transactions.run(setAndCount))).rejects.toMatchObject({
    code: 'INDEX_NOT_READY',
  })
  expect(await mesh.await(old.ref(Row, 'x').get())).toBe(1)
})

test('[ranges-validate-after-prepare]: one of many rivals gets a free value', async () => {
  const { mesh, runtime, row } = await stage()
  const rivals = Array.from({ length: 30 }, (_, n) => row(`rival ${n}`))
  await mesh.await(Promise.all(rivals.map((rival) => rival.set(null))))
  await mesh.await(Promise.all(rivals.map((rival) => rival.setIfFree(7))), 1000)
  expect(await mesh.await(runtime.index(Row, 'value').count({ prefix: [7] }))).toBe(1)
})

test('[older-awaits-younger]: of two that commit at the same time, one needs no second attempt', async () => {
  const { mesh, runtime } = await stage()
  for (let value = 10; value < 30; value++) {
    const mayCommit = Promise.withResolvers<void>()
    let attempts = 0
    const take = (name: string) =>
      runtime.transactions.run(async (tx) => {
        attempts++
        if ((await values(tx).count({ prefix: [value] })) === 0) await tx.actor(Row, name).set(value)
        await mayCommit.promise
      })
    const both = Promise.all([take('x'), take('y')])
    await mesh.clock.run(200)
    mayCommit.resolve()
    await mesh.await(both)
    expect(attempts).toBe(3)
  }
})

describe('a transaction runs again', () => {
  const sevens = (tx: Transaction) => values(tx).count({ prefix: [7] })

  test('if a row has come and gone', async () => {
    const { mesh, row, runsOf } = await stage()
    const visit = () =>
      row('x')
        .set(7)
        .then(() => row('x').set(1))
    expect(await runsOf(sevens, () => mesh.await(visit()))).toEqual([0, 0])
  })

  test.each([
    ['page', false, 'y'],
    ['page', true, 'x'],
    ['counts', false, 'y'],
    ['counts', true, 'x'],
  ] as const)('if the only row that followed its %s is gone (reverse: %s)', async (kind, reverse, name) => {
    const { mesh, row, runsOf } = await stage()
    const hasMore = async (tx: Transaction) =>
      (await values(tx)[kind]({ limit: 1, reverse })).next !== undefined
    expect(await runsOf(hasMore, () => mesh.await(row(name).remove()))).toEqual([true, false])
  })

  test('if an actor in its range was deleted, or imported', async () => {
    const { mesh, runtime, runsOf } = await stage()
    const all = (tx: Transaction) => values(tx).count()
    expect(await runsOf(all, () => mesh.await(runtime.delete(Row, 'x')))).toEqual([2, 1])
    const imported = { name: 'y', version: 0, state: { value: 7 } }
    expect(await runsOf(sevens, () => mesh.await(runtime.import(Row, imported, { replace: true })))).toEqual([
      0, 1,
    ])
  })

  test('[same-hosts-throughout]: if a row was added at a host that has joined since the read', async () => {
    const { mesh, row, runsOf } = await stage()
    const addAtNewHost = async (): Promise<void> => {
      await mesh.add('d', [Row])
      await mesh.await(mesh.move('Row/x', 'd'))
      await mesh.untilTrue(() => mesh.hostOf('Row/x') === 'd')
      await mesh.await(row('x').set(7))
    }
    expect(await runsOf(sevens, addAtNewHost)).toEqual([0, 1])
  })

  test('if a row was added at a host whose release lacks the index', async () => {
    const { mesh, row, runsOf } = await stage()
    await mesh.add('old', [Unindexed])
    await mesh.await(mesh.move('Row/x', 'old'))
    await mesh.untilTrue(() => mesh.hostOf('Row/x') === 'old')
    expect(await runsOf(sevens, () => mesh.await(row('x').set(7)))).toEqual([0, 1])
  })

  test('if a migration has moved a row', async () => {
    class InCents extends Row {
      static readonly version = 1
      static readonly migrateWork = { 0: 'unchanged' } as const
      static migrate = (state: RowState): RowState => ({ ...state, value: state.value! * 100 })
    }
    const { mesh, row, runsOf } = await stage('a')
    await mesh.add('new', [InCents])
    const migrate = async (): Promise<void> => {
      await mesh.await(mesh.move('Row/x', 'new'))
      await mesh.untilTrue(() => mesh.hostOf('Row/x') === 'new')
      expect(await mesh.await(row('x').get())).toBe(100)
    }
    // The first run has counted the row. The second is refused, because its class would misread the converted rows.
    const counts: number[] = []
    const count = async (tx: Transaction) => counts.push(await values(tx).count({ prefix: [1] }))
    await expect(runsOf(count, migrate)).rejects.toMatchObject({ code: 'INDEX_NOT_READY' })
    expect(counts).toEqual([1])
  })

  test('but not for rows beyond its page or its range, nor for the value of a row that it has counted', async () => {
    const { mesh, row, runsOf } = await stage()
    await mesh.await(row('p').set(4))
    const read = async (tx: Transaction) => [
      namesIn(await values(tx).page({ limit: 1 })),
      await values(tx).count({ prefix: [4] }),
    ]
    const elsewhere = () => mesh.await(Promise.all([row('z').set(3), row('p').set(4, 'edited')]))
    expect(await runsOf(read, elsewhere)).toEqual([['x', 1]])
  })
})

test('[mark-before-read]: a change that is not yet durable at the mark is in the result', async () => {
  const { mesh, runtime, row } = await stage()
  mesh.lose(['append'], mesh.hostOf('Row/x'))
  const written = row('x').set(7)
  await mesh.clock.run(50)
  const seen = runtime.transactions.run(async (tx) => [
    await values(tx).count({ prefix: [7] }),
    await tx.actor(Row, 'x').get(),
  ])
  await mesh.clock.run(300)
  mesh.lose([])
  expect(await mesh.await(Promise.all([seen, written]))).toEqual([[1, 7], undefined])
})

test('[one-function-per-claim]: a transaction reads no mix of two versions of an index', {
  tags: 'night',
}, async () => {
  const [mesh, table] = [runtimeMesh(), new MemoryTable()]
  const { runtime: old } = await mesh.add('a', [Row], { rows: table })
  const rows = Array.from({ length: 1500 }, (_, n) => `${n}`) // Fewer would get their new rows before the index serves.
  await mesh.await(Promise.all(rows.map((name) => old.ref(Row, name).set(7))))
  await mesh.await(old.index(Row, 'value').count())
  mesh.crash('a')
  const { runtime } = await mesh.add('a', [Negated], { rows: table })
  const count = (tx: Transaction) => tx.index(Negated, 'value').count({ prefix: [-7] })
  expect(await mesh.await(runtime.transactions.run(count))).toBe(rows.length)
})

test('[unknown-key-may-be-any]: a transaction does not count without a state that cannot be migrated', async () => {
  class Picky extends Row {
    static readonly version = 1
    static migrate(state: RowState): RowState {
      if (state.value === 1) throw new Error('not that one')
      return state
    }
  }
  const { mesh, row } = await stage('a')
  await mesh.await(row('z').set(3))
  mesh.crash('a')
  const { runtime } = await mesh.add('a', [Picky]) // Its table of rows is empty, as in a restored mesh.
  const counted = runtime.transactions.run((tx) => tx.index(Picky, 'value').count())
  await expect(mesh.await(counted)).rejects.toThrow('The first is "x"')
})

test('a transaction whose range never rests fails with advice', async () => {
  const { mesh, runtime, row } = await stage()
  let writes = 0
  const disturbed = async (tx: Transaction): Promise<void> => {
    await values(tx).count()
    await outside(() => row('x').set(writes++)) // like another request
  }
  const ended = runtime.transactions.run(disturbed, { timeoutMs: 2000 })
  await expect(mesh.await(ended)).rejects.toMatchObject({
    code: 'CALL_TIMEOUT',
    executed: 'no',
    message: expect.stringContaining('Read a smaller range'),
  })
})
