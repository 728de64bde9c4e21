// A release with new fields is rolled out, taken back, and rolled out again.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

interface Cart {
  items: number
  total?: number
  tax: { rate: number; sum?: number }
}
const older = (): Cart => ({ items: 0, tax: { rate: 7 } })
const newer = (): Cart => ({ items: 0, total: 0, tax: { rate: 7, sum: 0 } })
const used: Cart = { items: 1, total: 5, tax: { rate: 7, sum: 2 } }

const plain = (initial: () => object) =>
  class extends Actor<object> {
    override state = initial()
    put(state: object): void {
      this.state = state
    }
    all(): object {
      return this.state
    }
  }

const own = (initial: () => object, load: (stored: Cart) => object = (stored) => stored) =>
  class extends Actor {
    static readonly options = { readOnly: ['all'] }
    #cart = initial()
    put(cart: object): void {
      this.#cart = cart
    }
    all(): object {
      return this.#cart
    }
    getState(): object {
      return this.#cart
    }
    loadState(stored: Cart): void {
      this.#cart = load(stored)
    }
  }

const picked = ({ items, tax: { rate } }: Cart): Cart => ({ items, tax: { rate } })

class Versioned extends plain(newer) {
  static readonly version = 1
  static readonly migrate = picked
}

/** Each release may replace the state, and then reads it. Returns what the last one has read. */
async function after(
  ...releases: readonly (readonly [ActorClass, (object | undefined)?])[]
): Promise<unknown> {
  const mesh = await createTestMesh({ peers: 1, actors: { Cart: releases[0]![0] } })
  onTestFinished(() => mesh.close())
  let read: unknown
  for (const [Cart, state] of releases) {
    await mesh.restart(0, { actors: { Cart } })
    if (state !== undefined) await mesh.node.call('Cart', 'a', 'put', [state])
    read = await mesh.node.call('Cart', 'a', 'all', [])
  }
  return read
}

test.each([
  ['only reads', plain(older), undefined, plain(newer), used],
  ['replaces the state', plain(older), older(), plain(newer), newer()],
  ['loads its own fields, and reads', own(older, picked), undefined, own(newer), used],
  ['loads its own fields, and writes', own(older, picked), older(), own(newer), { ...used, items: 0 }],
  ['loads all, and replaces it', own(older), older(), own(newer), newer()],
])('out, back and out again, where the older class %s', async (_how, Old, put, New, wanted) => {
  expect(await after([Old, older()], [New, used], [Old, put], [New])).toStrictEqual(wanted)
})

test('fields that the newer class has deleted stay away', async () => {
  expect(await after([plain(newer), older()], [plain(older)], [plain(newer)])).toStrictEqual(older())
})

test.each([older(), used])('a migration need not know the new fields: %j', async (state) => {
  expect(await after([plain(() => state), state], [Versioned])).toStrictEqual({
    ...newer(),
    items: state.items,
  })
})

test('a table that begins with a new key each time gets no more of them', async () => {
  let id = 0
  const Lists = plain(() => ({ lists: { [++id]: { name: 'inbox' } } }))
  expect(await after([Lists, { lists: {} }], [Lists], [Lists])).toStrictEqual({ lists: {} })
})

test('a field that loadState has read is not kept for another release', async () => {
  const Renaming = own(
    () => ({ sum: 0 }),
    ({ total }) => ({ sum: total }),
  )
  expect(
    await after([own(() => ({ total: 0 })), { total: 5 }], [Renaming, { sum: 6 }], [plain(() => ({}))]),
  ).toStrictEqual({ sum: 6 })
})
