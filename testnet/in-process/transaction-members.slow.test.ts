// Who is in a transaction, when a batcher runs the work of one request in the asynchronous context of another.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorRef, outside, type Transaction } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Purse extends Actor {
  static readonly options = {
    methods: {
      coins: { read: true },
      heir: { read: true },
      read: { read: true },
      transact: { transaction: true },
    },
  }
  override state = { coins: 10, partner: undefined as ActorRef<Purse> | undefined }
  add(coins: number): number {
    this.state.coins += coins
    return this.state.coins
  }
  coins(): number {
    return this.state.coins
  }
  heir(): { readonly of: ActorRef<Purse> } {
    return { of: this.context.actor(Purse, 'heir') }
  }
  marry(partner: ActorRef<Purse>): void {
    this.state.partner = partner
  }
  /** These run code of the test: as a transaction, as an ordinary method, and as a read. */
  transact(script: number, ...refs: ActorRef<Purse>[]): Promise<void> {
    return scripts[script]!(this, ...refs)
  }
  plain(script: number, ...refs: ActorRef<Purse>[]): Promise<void> {
    return scripts[script]!(this, ...refs)
  }
  read(script: number): Promise<void> {
    return scripts[script]!(this)
  }
}

const scripts: ((self: Purse, ...refs: ActorRef<Purse>[]) => Promise<void>)[] = []
const script = (code: (typeof scripts)[number]): number => scripts.push(code) - 1

/** Runs all work in the asynchronous context of the code that calls `flush`. */
class Batcher {
  readonly #jobs: (() => Promise<void>)[] = []
  #added = Promise.withResolvers<void>()
  add<T>(work: () => Promise<T>): Promise<T> {
    this.#added.resolve()
    return new Promise((resolve, reject) =>
      this.#jobs.push(() => (async () => work())().then(resolve, reject)),
    )
  }
  /** Waits for at least one job. */
  async flush(): Promise<void> {
    await this.#added.promise
    this.#added = Promise.withResolvers()
    await Promise.all(this.#jobs.splice(0).map((job) => job()))
  }
}

async function stage(peers: number) {
  const mesh = await createTestMesh({ peers, actors: { Purse }, log: () => {} })
  onTestFinished(() => mesh.close())
  const purse = (name: string) => mesh.actor(Purse, name)
  const coins = (...names: string[]) => Promise.all(names.map((name) => purse(name).coins()))
  return { mesh, node: mesh.node, purse, coins, batcher: new Batcher() }
}

function end(outcome: string): void {
  if (outcome === 'fails') throw new Error('declined')
}
const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'commits',
    (error) => (error.message.includes('declined') ? 'fails' : error.message),
  )

describe.each([
  [1, 'fails'],
  [3, 'fails'],
  [3, 'commits'],
])('with %i peers, a transaction that %s', (peers, outcome) => {
  const own = outcome === 'fails' ? 10 : 11

  test('[only-tx-joins]: leaves the work of strangers alone that its function starts in `outside`', async () => {
    const { mesh, node, purse, coins, batcher } = await stage(peers)
    const strangers = Promise.all([
      batcher.add(() => purse('called').add(5)),
      batcher.add(() => purse('sent').send.add(5)),
      batcher.add(() => node.kv.put('key', 5)),
      batcher.add(() => node.createActor(Purse, 'created')),
      batcher.add(() => node.transaction((tx) => tx.actor(Purse, 'other').add(5))),
    ])
    const ended = node.transaction(async (tx) => {
      await tx.actor(Purse, 'own').add(1)
      await outside(() => batcher.flush())
      end(outcome)
    })
    expect(await outcomeOf(ended)).toBe(outcome)
    await strangers
    await mesh.advance('1s')
    expect(await coins('own', 'called', 'sent', 'other')).toEqual([own, 15, 15, 15])
    expect([(await node.kv.get('key'))?.value, await node.hasActor(Purse, 'created')]).toEqual([5, true])
  })

  test('[only-tx-joins]: has all that goes through tx, also in the context of another transaction', async () => {
    const { mesh, node, coins, batcher } = await stage(peers)
    const ended = node.transaction(async (tx) => {
      const heir = await tx.actor(Purse, 'called').heir()
      await batcher.add(async () => {
        await tx.actor(Purse, 'called').with({ timeoutMs: 4000 }).add(1)
        await tx.actor(Purse, 'sent').send.add(1)
        await heir.of.add(1)
        await tx.kv.put('key', 1)
      })
      end(outcome)
    })
    const other = node.transaction(async (tx) => {
      await tx.actor(Purse, 'other').add(1)
      await batcher.flush()
    })
    expect(await Promise.all([ended, other].map(outcomeOf))).toEqual([outcome, 'commits'])
    await mesh.advance('1s')
    expect(await coins('called', 'sent', 'heir', 'other')).toEqual([own, own, own, 11])
    expect((await node.kv.get('key'))?.value).toBe(outcome === 'fails' ? undefined : 1)
  })

  test('has a tx that is refused afterwards, while the context that it has left behind is harmless', async () => {
    const { node, purse, coins, batcher } = await stage(peers)
    let kept!: Transaction
    const ended = node.transaction(async (tx) => {
      kept = tx
      void batcher.flush()
      await tx.actor(Purse, 'own').add(1)
      end(outcome)
    })
    expect(await outcomeOf(ended)).toBe(outcome)
    const late = [
      kept.actor(Purse, 'own').add(1),
      kept.actor(Purse, 'own').send.add(1),
      kept.kv.put('key', 1),
    ]
    for (const each of await Promise.all(late.map(outcomeOf))) expect(each).toMatch('has returned or failed')
    expect(await batcher.add(() => purse('stranger').add(5))).toBe(15)
    expect(await coins('own')).toEqual([own])
  })

  test('[bypassed-is-loud]: says so if its function has called actors, and none through tx', async () => {
    const { node, purse } = await stage(peers)
    const forgetful = async (): Promise<void> => {
      await purse('ada').coins()
      end(outcome)
    }
    // @ts-expect-error: the function takes no tx
    await expect(node.transaction(forgetful)).rejects.toThrow(/Purse\/ada was called beside it.*tx\.actor/)
    expect(await outcomeOf(node.transaction((_) => end(outcome)))).toBe(outcome)
    expect(await outcomeOf(purse('root').transact(script(forgetful)))).toMatch('this.context.actor')
    const below = node.transaction((tx) => tx.actor(Purse, 'root').plain(script(forgetful)))
    expect(await outcomeOf(below)).toMatch('this.context.actor')
  })

  test('[node-is-never-undone]: leaves the work of strangers alone that its method starts in `outside`', async () => {
    const { mesh, node, purse, coins, batcher } = await stage(peers)
    const heir = await purse('called').heir()
    const strangers = Promise.all([
      batcher.add(() => purse('called').add(5)),
      batcher.add(() => purse('sent').send.add(5)),
      batcher.add(() => heir.of.add(5)),
      batcher.add(() => node.kv.put('key', 5)),
      batcher.add(() => node.createActor(Purse, 'created')),
    ])
    const flushing = script(async ({ context }) => {
      await context.actor(Purse, 'own').add(1)
      await outside(() => batcher.flush())
      end(outcome)
    })
    expect(await outcomeOf(purse('root').transact(flushing))).toBe(outcome)
    await strangers
    await mesh.advance('1s')
    expect(await coins('own', 'called', 'sent', 'heir')).toEqual([own, 15, 15, 15])
    expect([(await node.kv.get('key'))?.value, await node.hasActor(Purse, 'created')]).toEqual([5, true])
  })

  test('[node-write-is-refused]: a stranger whose write runs in the context of its method is told so', async () => {
    const { purse, coins, batcher } = await stage(peers)
    const stranger = batcher.add(() => purse('called').add(5)).catch((error: unknown) => error)
    expect(await outcomeOf(purse('root').transact(script(() => batcher.flush())))).toMatch('a batcher')
    expect(await stranger).toMatchObject({ code: 'BAD_STATE_CHANGE', executed: 'no' })
    expect(await coins('called')).toEqual([10])
  })

  test('has the requests through all references of its method, also in the context of another actor', async () => {
    const { mesh, node, purse, coins, batcher } = await stage(peers)
    await purse('root').marry(purse('partner'))
    const batching = script(async ({ context, state: { partner } }, given) => {
      const { kv } = context
      const made = context.actor(Purse, 'made')
      const heir = await made.heir()
      await batcher.add(async () => {
        for (const ref of [made, given!, partner!, heir.of]) await ref.add(1)
        await made.send.add(0)
        await kv.put('key', 1)
      })
      end(outcome)
    })
    const opposite = outcome === 'fails' ? 'commits' : 'fails'
    const flushing = script(() => batcher.flush().then(() => end(opposite)))
    const both = [purse('root').transact(batching, purse('given')), purse('other').transact(flushing)]
    expect(await Promise.all(both.map(outcomeOf))).toEqual([outcome, opposite])
    await mesh.advance('1s')
    expect(await coins('made', 'given', 'partner', 'heir')).toEqual([own, own, own, own])
    expect((await node.kv.get('key'))?.value).toBe(outcome === 'fails' ? undefined : 1)
  })
})

test('[node-is-never-undone]: a plain method that throws takes back its own sends, and not those of others', async () => {
  const { mesh, purse, coins, batcher } = await stage(1)
  const stranger = batcher.add(() => purse('of the app').send.add(5))
  const neighbour = script(async ({ context }) => {
    const ref = context.actor(Purse, 'of another actor')
    await batcher.add(() => ref.send.add(5))
  })
  const failing = script(async ({ context }) => {
    await context.actor(Purse, 'own').send.add(1)
    await batcher.flush()
    await batcher.flush()
    end('fails')
  })
  const failed = outcomeOf(purse('root').plain(failing))
  await stranger
  await purse('neighbour').plain(neighbour)
  expect(await failed).toBe('fails')
  await mesh.advance('1s')
  expect(await coins('own', 'of the app', 'of another actor')).toEqual([10, 15, 15])
})

describe('[no-guessed-members]', () => {
  test('a callback that makes its own reference is refused while its actor is in a transaction', async () => {
    const { purse, coins, batcher } = await stage(1)
    void batcher.flush()
    const unclear = script(
      async ({ context }) => void (await batcher.add(() => context.actor(Purse, 'bob').add(1))),
    )
    expect(await outcomeOf(purse('root').transact(unclear))).toMatch('not clear whether this request belongs')
    expect(await coins('bob')).toEqual([10])
  })

  test('so is the reference of a read, in the context of a transaction of the same actor', async () => {
    const { node, purse, coins, batcher } = await stage(1)
    await node.createActor(Purse, 'root')
    const reading = script(async ({ context }) => {
      const bob = context.actor(Purse, 'bob')
      await batcher.add(() => bob.add(1))
    })
    const both = [purse('root').read(reading), purse('root').transact(script(() => batcher.flush()))]
    expect(await Promise.all(both.map(outcomeOf))).toEqual([expect.stringMatching('not clear'), 'commits'])
    expect(await coins('bob')).toEqual([10])
  })

  test('a reference that an object has kept belongs to the call that uses it, and is refused after a rollback', async () => {
    const { node, purse, coins } = await stage(1)
    await node.createActor(Purse, 'root')
    let kept: ActorRef<Purse> | undefined
    const adding = (outcome: string) =>
      script(async ({ context }) => {
        kept ??= context.actor(Purse, 'bob')
        await kept.add(1)
        end(outcome)
      })
    for (const outcome of ['fails', 'commits', 'fails'])
      expect(await outcomeOf(purse('root').transact(adding(outcome)))).toBe(outcome)
    expect(await outcomeOf(kept!.add(1))).toMatch('has returned or failed')
    expect(await coins('bob')).toEqual([11])
  })
})

test('a function that waits for its own lock through a reference of the node is told so', async () => {
  const { mesh, node, purse } = await stage(1)
  const ended = outcomeOf(
    node.transaction(async (tx) => {
      await tx.actor(Purse, 'ada').add(1)
      await outside(() => purse('ada').add(5))
    }),
  )
  for (let ms = 0; ms < 6000; ms += 100) await mesh.advance(100)
  expect(await ended).toMatch('use tx.actor')
  expect(await purse('ada').coins()).toBe(15)
})
