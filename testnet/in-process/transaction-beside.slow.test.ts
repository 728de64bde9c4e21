// Transactions whose code also writes through the node, in `outside`, and that have to run again.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type MeshNode, outside, type Transaction } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

type Code = (refs: Pick<Transaction, 'actor'>) => Promise<unknown>

/** The code of the test's methods. */
const scripts: Code[] = []
const script = (code: Code): number => scripts.push(code) - 1

class Purse extends Actor {
  static readonly options = { methods: { coins: { read: true }, transact: { transaction: true } } }
  override state = { coins: 0 }
  add(coins: number): void {
    this.state.coins += coins
  }
  coins(): number {
    return this.state.coins
  }
  async transact(n: number): Promise<void> {
    await scripts[n]!(this.context)
  }
  async plain(n: number): Promise<void> {
    await scripts[n]!(this.context)
  }
}

/** The places where a transaction's code can run. */
const PLACES = {
  'a function': (node, code) => node.transaction(code),
  'a method': (node, code) => node.actor(Purse, 'root').transact(script(code)),
  'a participant': (node, code) => node.transaction((tx) => tx.actor(Purse, 'root').plain(script(code))),
  'a participant of a participant': (node, code) => {
    const inner = script(code)
    return node.actor(Purse, 'root').transact(script((refs) => refs.actor(Purse, 'middle').plain(inner)))
  },
} satisfies Record<string, (node: MeshNode, code: Code) => Promise<unknown>>

const fees = (node: Pick<MeshNode, 'actor'>) => node.actor(Purse, 'fees')

const WRITES = {
  call: (node) => fees(node).add(1),
  send: (node) => fees(node).send.add(1),
  transaction: (node) => node.transaction((tx) => fees(tx).add(1)),
} satisfies Record<string, (node: MeshNode) => Promise<unknown>>

/** Begins an older transaction, which aborts whichever transaction has locked `ada` when `abort` is called. */
async function stage(peers: number) {
  const mesh = await createTestMesh({ peers, actors: { Purse }, patienceMs: 10, log: () => {} })
  onTestFinished(() => mesh.close())
  const { node } = mesh
  for (const name of ['ada', 'fees', 'root', 'middle']) await node.actor(Purse, name).add(0)
  const asked = Promise.withResolvers<void>()
  const older = node.transaction(async (tx) => {
    await asked.promise
    await tx.actor(Purse, 'ada').add(100)
  })
  await mesh.advance(10)
  const abort = (): Promise<void> => {
    asked.resolve()
    return older
  }
  const coins = async (): Promise<number[]> => {
    await mesh.advance('1 second')
    return [await node.actor(Purse, 'ada').coins(), await fees(node).coins()]
  }
  return { mesh, node, abort, coins }
}

const REFUSED = { code: 'AMBIGUOUS_RERUN', message: expect.stringContaining('written through the node') }

describe.each([1, 3])('[write-beside-forbids-retry] on %i peers', (peers) => {
  describe.each(Object.entries(PLACES))('in %s', (_, run) => {
    test.each(Object.entries(WRITES))('a %s through the node is not made again', async (_, write) => {
      const { node, abort, coins } = await stage(peers)
      const transfer = run(node, async (refs) => {
        await refs.actor(Purse, 'ada').add(1)
        await outside(() => write(node))
        await abort()
      })
      await expect(transfer).rejects.toMatchObject(REFUSED)
      expect(await coins()).toEqual([100, 1])
    })

    test('[next-attempt-awaits-code]: nor is one that comes after the abort', async () => {
      const { mesh, node, abort, coins } = await stage(peers)
      const later = Promise.withResolvers<void>()
      const transfer = run(node, async (refs) => {
        await refs.actor(Purse, 'ada').add(1)
        await abort()
        await later.promise
        await outside(() => fees(node).add(1))
      })
      const refused = expect(transfer).rejects.toMatchObject(REFUSED)
      await mesh.advance('1 second')
      later.resolve()
      await refused
      expect(await coins()).toEqual([100, 1])
    })

    test('reads forbid nothing, and neither does a write in the last attempt', async () => {
      const { node, abort, coins } = await stage(peers)
      let attempts = 0
      await run(node, async (refs) => {
        await refs.actor(Purse, 'ada').add(1)
        await Promise.all([fees(node).coins(), node.kv.get('key'), node.hasActor(Purse, 'fees')])
        if (++attempts === 1) await abort()
        else await outside(() => fees(node).add(1))
      })
      expect(await coins()).toEqual([101, 1])
    })
  })

  test('the report of a participant forbids it, even if the next attempt would not call that actor', async () => {
    const { node, abort } = await stage(peers)
    const writing = script(async (refs) => {
      await refs.actor(Purse, 'ada').add(1)
      await outside(() => node.kv.put('key', 1))
    })
    let attempts = 0
    const transfer = node.transaction(async (tx) => {
      if (++attempts > 1) return
      await tx.actor(Purse, 'root').plain(writing)
      await abort()
    })
    await expect(transfer).rejects.toMatchObject(REFUSED)
  })

  test('a transaction that a send has begun becomes a dead letter', async () => {
    const { mesh, node, abort, coins } = await stage(peers)
    const transfer = script(async (refs) => {
      await refs.actor(Purse, 'ada').add(1)
      await outside(() => fees(node).add(1))
      await abort()
    })
    await node.actor(Purse, 'root').send.transact(transfer)
    await mesh.advance('5 minutes')
    expect(await node.admin.deadLetters.list()).toMatchObject([{ code: 'AMBIGUOUS_RERUN', attempts: 1 }])
    expect(await coins()).toEqual([100, 1])
  })
})
