// What a transaction, a read and a plain method may write through the node.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type MeshNode, outside, type RefOf, type Transaction } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

type Code = (own: Pick<Transaction, 'actor'>) => Promise<unknown>

/** The code of the test's methods. */
const scripts: Code[] = []
const script = (code: Code): number => scripts.push(code) - 1

class Purse extends Actor {
  static readonly options = {
    methods: {
      coins: { read: true },
      self: { read: true },
      look: { read: true },
      transact: { transaction: true },
    },
  }
  override state = { coins: 0 }
  add(): void {
    this.state.coins++
  }
  coins(): number {
    return this.state.coins
  }
  self(): unknown {
    return this.context.actor(Purse, this.context.name)
  }
  async look(n: number): Promise<void> {
    await scripts[n]!(this.context)
  }
  async transact(n: number): Promise<void> {
    await scripts[n]!(this.context)
  }
  async plain(n: number): Promise<void> {
    await scripts[n]!(this.context)
  }
}

const PLACES = {
  'a read': (node, code) => node.actor(Purse, 'root').look(script(code)),
  'a watched read': (node, code) =>
    Array.fromAsync(first(node.actor(Purse, 'root').watch.look(script(code)))),
  'a function': (node, code) => node.transaction(code),
  'a transaction in a method': (node, code) => node.actor(Purse, 'root').transact(script(code)),
  'a participant': (node, code) => node.transaction((tx) => tx.actor(Purse, 'root').plain(script(code))),
} satisfies Record<string, (node: MeshNode, code: Code) => Promise<unknown>>

async function* first<Value>(values: AsyncIterable<Value>): AsyncGenerator<Value> {
  for await (const value of values) return yield value
}

const fees = (from: Pick<MeshNode, 'actor'>): RefOf<typeof Purse> => from.actor(Purse, 'fees')

/** `found` is a reference that the app has got in a result. */
const WRITES = {
  call: (node) => fees(node).add(),
  'call by name': (node) => node.call('Purse', 'fees', 'add', []),
  send: (node) => fees(node).send.add(),
  'call of a result': (_, found) => found.add(),
  'send of a result': (_, found) => found.send.add(),
  put: (node) => node.kv.put('key', 1),
  creation: (node) => node.createActor(Purse, 'new'),
  deletion: (node) => node.deleteActor(Purse, 'fees'),
  import: (node) => node.admin.actors.import(Purse, { name: 'new', version: 0, state: { coins: 5 } }),
  transaction: (node) => node.transaction((tx) => fees(tx).add()),
} satisfies Record<string, (node: MeshNode, found: RefOf<typeof Purse>) => Promise<unknown>>

async function stage() {
  const warnings: string[] = []
  const log = (line: unknown): void => void warnings.push(JSON.stringify(line))
  const mesh = await createTestMesh({ peers: 1, actors: { Purse }, patienceMs: 10, log })
  onTestFinished(() => mesh.close())
  const node = mesh.peer(0)
  for (const name of ['fees', 'root', 'own']) await node.actor(Purse, name).add()
  const coins = async (): Promise<number> => {
    await mesh.settle()
    return fees(node).coins()
  }
  return { node, coins, warnings, found: (await fees(node).self()) as RefOf<typeof Purse> }
}

describe.each(Object.entries(PLACES))('in %s', (_, run) => {
  test('[node-write-is-refused] [refusal-fails-call]: no write leaves, and catching its error does not help', async () => {
    const { node, coins, found } = await stage()
    for (const [name, write] of Object.entries(WRITES)) {
      let caught: unknown
      const outcome = run(node, async (own) => {
        await own.actor(Purse, 'own').coins()
        await write(node, found).catch((error) => (caught = error))
      })
      const error = await outcome.catch((thrown: unknown) => thrown)
      const refusal = {
        code: expect.not.stringMatching('ACTOR_ERROR'),
        message: expect.stringMatching(/change anything through the node|used node.transaction/),
      }
      expect({ name, error, caught }).toMatchObject({ name, error: refusal, caught: refusal })
    }
    expect([await coins(), await node.kv.get('key'), await node.hasActor(Purse, 'new')]).toEqual([
      1,
      undefined,
      false,
    ])
  })

  test('`outside` is the way out, and a timer that outlasts the code belongs to the app', async () => {
    const { node, coins, found } = await stage()
    const ended = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    await run(node, async (own) => {
      await own.actor(Purse, 'own').coins()
      await Promise.all([fees(node).coins(), found.coins()])
      if (late !== undefined) return // A watched method may run again.
      late = ended.promise.then(() => Promise.all([fees(node).add(), found.send.add()]))
      await outside(() => fees(node).send.add())
    })
    ended.resolve()
    await late
    expect(await coins()).toBe(4)
  })
})

test('[node-send-is-named]: a plain method writes as the app, and the log names its send once', async () => {
  const { node, coins, warnings, found } = await stage()
  const throwing = script(async () => {
    await Promise.all([fees(node).add(), fees(node).send.add(), found.send.add()])
    throw new Error('thrown')
  })
  for (const _ of [1, 2]) await expect(node.actor(Purse, 'root').plain(throwing)).rejects.toThrow('thrown')
  await node
    .actor(Purse, 'root')
    .plain(script(() => outside(() => fees(node).send.plain(script(async () => {})))))
  expect(await coins()).toBe(7)
  expect(warnings.filter((line) => line.includes('through the node'))).toEqual([
    expect.stringContaining('Purse.plain has sent to Purse.add through'),
    expect.stringContaining('Purse.plain has sent to Purse through'),
  ])
})
