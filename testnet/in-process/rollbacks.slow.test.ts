// A release with new fields is rolled out, taken back, and rolled out again.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, type Workflow } from '../../node/index.ts'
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
    static readonly options = { methods: { all: { read: true } } }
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

/** The older class, with another way to change its state. */
const doing = (change: (actor: { state: Cart }) => void) =>
  class extends Actor<Cart> {
    override state = older()
    put(): void {
      change(this)
    }
    all(): object {
      return this.state
    }
  }

const inFlow = (how: 'turn' | 'update', change: (actor: { state: Cart }) => void) =>
  class extends doing(change) {
    override put(): void {
      this.workflows.start('put', this._put)
    }
    async _put(flow: Workflow): Promise<void> {
      if (how === 'turn') await flow.turn('put', () => change(this))
      else await flow.step('put', ({ update }) => update(() => change(this)))
    }
  }

function reset(actor: { state: Cart }): void {
  actor.state = older()
}

function deleteAndReset(actor: { state: Cart }): void {
  delete actor.state.total
  delete actor.state.tax.sum
  actor.state = { tax: { rate: 7 }, items: 0 }
}

class Resetting extends doing(reset) {
  override onActivate(): void {
    this.put()
  }
}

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
    await mesh.advance('1 second') // for workflows
    read = await mesh.node.call('Cart', 'a', 'all', [])
  }
  return read
}

const kept: Cart = { ...used, items: 0 }

test.each([
  ['only reads', plain(older), undefined, plain(newer), used],
  ['replaces the state', plain(older), older(), plain(newer), kept],
  ['replaces it in another order', plain(older), { tax: { rate: 7 }, items: 0 }, plain(newer), kept],
  ['replaces it in a hook', Resetting, undefined, plain(newer), kept],
  ['replaces it in a turn', inFlow('turn', reset), {}, plain(newer), kept],
  ['replaces it in an update', inFlow('update', reset), {}, plain(newer), kept],
  [
    'replaces an inner object',
    doing(({ state }) => void Object.assign(state, older())),
    {},
    plain(newer),
    kept,
  ],
  ['loads its own fields, and reads', own(older, picked), undefined, own(newer), used],
  ['loads its own fields, and writes', own(older, picked), older(), own(newer), kept],
  ['loads all, and replaces it', own(older), older(), own(newer), kept],
])(
  '[keep-unknown-fields] out, back and out again, where the older class %s',
  async (_how, Old, put, New, wanted) => {
    expect(await after([Old, older()], [New, used], [Old, put], [Old, put], [New])).toStrictEqual(wanted)
  },
)

test.each([
  ['method', doing(deleteAndReset)],
  ['turn', inFlow('turn', deleteAndReset)],
  ['update', inFlow('update', deleteAndReset)],
])('a %s can delete a field that its class no longer declares', async (_where, Old) => {
  expect(await after([plain(newer), used], [Old, {}])).toStrictEqual(older())
})

test.each([null, {}])(
  'a field whose object the older class has set to %j gets its initial value again',
  { tags: 'night' },
  async (tax) => {
    const Old = plain(older)
    expect(
      await after([plain(newer), used], [Old, { items: 0, tax }], [Old, older()], [plain(newer)]),
    ).toStrictEqual({ ...newer(), total: 5 })
  },
)

test('a migration drops unknown fields for good', async () => {
  class Dropping extends plain(older) {
    static readonly version = 1
    static readonly migrate = picked
  }
  expect(
    await after([plain(newer), used], [plain(older), older()], [Dropping, used], [Dropping, older()]),
  ).toStrictEqual(older())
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

test.each<[string, () => object]>([
  ['the clock', () => ({ [Date.now()]: 'made' })],
  ['chance, beside a fixed one', () => ({ inbox: 'made', [crypto.randomUUID()]: 'made' })],
])('[new-name-is-confirmed] a key that comes from %s is not added again', async (_what, lists) => {
  const Lists = plain(() => ({ lists: lists() }))
  expect(await after([Lists, { lists: {} }], [Lists], [Lists])).toStrictEqual({ lists: {} })
})

test('[new-name-is-confirmed] a field that replaces the only one of an inner object arrives, also in a rollback', async () => {
  const limiting = (limits: object) => plain(() => ({ limits: { ...limits } }))
  const First = limiting({ perDay: 5 })
  const Second = limiting({ daily: 6 })
  const Third = limiting({ daily: 7, monthly: 100 })
  expect(await after([First, { limits: { perDay: 1 } }], [Second], [First], [Third])).toStrictEqual({
    limits: { perDay: 1, daily: 6, monthly: 100 },
  })
})

test('[new-name-is-confirmed] a new field arrives beside a key that comes by chance', async () => {
  const listing = (more: object) => plain(() => ({ lists: { [crypto.randomUUID()]: 0, ...more } }))
  const Newer = listing({ trash: 0 })
  expect(await after([listing({}), { lists: {} }], [Newer], [Newer])).toStrictEqual({ lists: { trash: 0 } })
})

test.each<[string, (start: number) => object]>([
  ['a new key each time', (start) => ({ [`at${start}`]: {} })],
  ['a fixed key and a new one', (start) => ({ inbox: {}, [`at${start}`]: {} })],
  ['the last two days', (start) => ({ [`at${start - 1}`]: {}, [`at${start}`]: {} })],
  ['a key only the first time', (start) => (start === 1 ? { first: {} } : {})],
])('a table that begins with %s loses its keys when it is replaced', async (_what, lists) => {
  let starts = 0
  const Lists = plain(() => ({ lists: lists(++starts) }))
  const next = { lists: { mine: {} } }
  expect(await after([Lists], [Lists], [Lists, next])).toStrictEqual(next)
})

test('a table is still one after a release that did not know it', async () => {
  let id = 0
  const Lists = plain(() => ({ lists: { [++id]: {} } }))
  const next = { lists: { mine: {} } }
  expect(await after([Lists], [plain(() => ({})), {}], [Lists, next], [Lists])).toStrictEqual(next)
})

test('a read does not fail because getState leaves out a field that no class has declared', async () => {
  expect(await after([own(older), used], [own(older, picked)])).toStrictEqual(picked(used))
})

test('a field that loadState has read is kept for the way back', async () => {
  const Renaming = own(
    () => ({ sum: 0 }),
    ({ total }) => ({ sum: total }),
  )
  expect(
    await after([own(() => ({ total: 0 })), { total: 5 }], [Renaming, { sum: 6 }], [plain(() => ({}))]),
  ).toStrictEqual({ sum: 6, total: 5 })
})
