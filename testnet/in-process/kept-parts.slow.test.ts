// An actor keeps a part of its state in a field, or in a second place of the state. A change that nothing would store fails.

import { expect, onTestFinished, test } from 'vitest'
import type { AnyActor } from '../../node/api/actor.ts'
import { Actor, type ActorClass, snapshot, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

async function actorOf<Instance extends AnyActor>(type: ActorClass<Instance>) {
  const mesh = await createTestMesh({ peers: 1, actors: { Keeper: type }, log() {} })
  onTestFinished(() => mesh.close())
  return mesh.actor(type, 'ada')
}

const KEPT_ARRAY = {
  code: 'BAD_STATE_CHANGE',
  message: expect.stringContaining('the array of state.weights was changed after its call had ended'),
}

class Trainer extends Actor {
  static readonly options = { methods: { keepInRead: { read: true }, fillInRead: { read: true } } }
  override state = { steps: 0, weights: new Float64Array(4000), due: new Date(0) }
  protected weights: Float64Array | undefined
  #due: Date | undefined

  keep() {
    this.weights = this.state.weights
    this.#due = this.state.due
  }
  keepInRead() {
    this.keep()
  }
  keepRow() {
    this.weights = this.state.weights.subarray(8, 16)
  }
  keepNew() {
    this.state.weights = new Float64Array(10)
    this.keep()
  }
  keepAndThrow() {
    this.keep()
    throw new Error('no data')
  }
  keepCopy() {
    this.weights = snapshot(this.state.weights)
  }
  learn() {
    this.weights![0]!++
    return ++this.state.steps
  }
  learnAndStore() {
    this.learn()
    this.state.weights = this.weights as Float64Array<ArrayBuffer>
  }
  learnAndStoreCopy() {
    this.learn()
    this.state.weights = Float64Array.from(this.weights!)
  }
  storeNewDue() {
    this.#due = new Date(0)
    this.state.due = this.#due
  }
  fillInRead() {
    this.state.weights.fill(1)
  }
  count() {
    return ++this.state.steps
  }
  postpone() {
    this.#due!.setUTCFullYear(2040)
  }
  storeDue() {
    this.state.due = this.#due!
    return [this.#due, this.#due instanceof Date]
  }
  stored() {
    return { steps: this.state.steps, learned: this.state.weights[0] }
  }
}

test.each(['keep', 'keepInRead', 'keepRow', 'keepNew', 'keepAndThrow'] as const)(
  '[kept-array-is-loud] each write that changes an array from %s fails, and no other write',
  async (keep) => {
    const trainer = await actorOf(Trainer)
    await trainer.stored()
    await trainer[keep]().catch(() => {})
    for (let round = 0; round < 3; round++) {
      expect(await trainer.stored()).toEqual({ steps: 0, learned: 0 })
      await expect(trainer.learn()).rejects.toMatchObject(KEPT_ARRAY)
    }
  },
)

test('[kept-array-is-loud] so does one from a hook or from the constructor', async () => {
  class FromHook extends Trainer {
    override onActivate() {
      this.keep()
    }
  }
  class FromConstructor extends Trainer {
    readonly #weights = this.state.weights
    override learn() {
      return ++this.#weights[0]!
    }
  }
  for (const type of [FromHook, FromConstructor])
    await expect((await actorOf<Trainer>(type)).learn()).rejects.toMatchObject(KEPT_ARRAY)
})

test('an actor may change a copy, or a kept array that it stores again', async () => {
  const trainer = await actorOf(Trainer)
  await trainer.keep()
  for (let step = 0; step < 3; step++) await trainer.learnAndStore()
  expect(await trainer.stored()).toEqual({ steps: 3, learned: 3 })
  await trainer.keepCopy()
  expect(await trainer.learn()).toBe(4)
})

test('[replaced-array-is-free] an actor may change a kept array of which it stores copies', async () => {
  const trainer = await actorOf(Trainer)
  await trainer.keep()
  for (let round = 0; round < 3; round++) await trainer.learnAndStoreCopy()
  expect(await trainer.stored()).toEqual({ steps: 3, learned: 3 })
})

test('a read that is refused for its change of an array does not fail the next write', async () => {
  const trainer = await actorOf(Trainer)
  await trainer.count()
  await trainer.keepInRead()
  await expect(trainer.fillInRead()).rejects.toMatchObject({ code: 'BAD_STATE_CHANGE' })
  expect(await trainer.count()).toBe(2)
})

test.each(['keep', 'keepInRead', 'storeNewDue'] as const)(
  '[kept-date-is-loud] a Date from %s can be read and stored, but not changed',
  async (keep) => {
    const trainer = await actorOf(Trainer)
    await trainer.count()
    await trainer[keep]()
    await expect(trainer.postpone()).rejects.toThrow(
      'a Date, URL, Map or Set of the state was changed after its call had ended',
    )
    expect(await trainer.storeDue()).toEqual([new Date(0), true])
  },
)

const newShop = () => ({
  stock: { tea: 1 },
  log: [''],
  carts: new Map(),
  tags: new Set(),
  since: new Date(0),
})
type Shop = ReturnType<typeof newShop>

test.each<[string, (shop: Shop) => unknown]>([
  ['an object', ({ stock }) => stock.tea++],
  ['a list', ({ log }) => log.push('sold')],
  ['a Map', ({ carts }) => carts.set('ada', 1)],
  ['a Set', ({ tags }) => tags.add('new')],
  ['a Date', ({ since }) => since.setTime(1)],
])(
  '[first-state-is-frozen] %s that the constructor has kept out of sight cannot be changed',
  async (_, change) => {
    class Keeper extends Actor {
      override state = newShop()
      readonly #first = this.state
      changeFirst() {
        change(this.#first)
      }
      changeStored() {
        change(this.state)
      }
    }
    const keeper = await actorOf(Keeper)
    await expect(keeper.changeFirst()).rejects.toMatchObject({
      code: 'BAD_STATE_CHANGE',
      message: expect.stringContaining('a constructor or an earlier call has put'),
    })
    await keeper.changeStored()
  },
)

test('a constant can be the first state of many actors, and can be assigned again', async () => {
  const EMPTY = newShop()
  class Keeper extends Actor {
    override state = EMPTY
    sell() {
      this.state.carts.set('ada', 1)
      return this.state.log.push('sold')
    }
    reset() {
      this.state = EMPTY
    }
    resetAndSell() {
      this.state = snapshot(EMPTY)
      return this.sell()
    }
  }
  for (const keeper of [await actorOf(Keeper), await actorOf(Keeper)]) {
    expect([await keeper.sell(), await keeper.sell(), await keeper.resetAndSell()]).toEqual([2, 3, 2])
    await keeper.reset()
    expect(await keeper.sell()).toBe(2)
  }
})

type Player = { lives: number }
const IN_TWO_PLACES = 'state.current is the same object as state.players[0]'

class Game extends Actor {
  override state = { players: [{ lives: 3 }], current: null as Player | null }
  beginTurn() {
    this.state.current = this.state.players[0]!
  }
  wholeTurn() {
    this.beginTurn()
    this.state.current!.lives--
    this.state.current = null
    return this.state.players[0]!.lives
  }
}

test('[state-is-a-tree] an object may be in two places during a call, but not at its end', async () => {
  const game = await actorOf(Game)
  await expect(game.beginTurn()).rejects.toMatchObject({
    code: 'UNSERIALISABLE_STATE',
    message: expect.stringContaining(IN_TWO_PLACES),
  })
  expect(await game.wholeTurn()).toBe(2)
})

test('[state-is-a-tree] holds for the first state', async () => {
  class Board extends Game {
    override state = { players: Array<Player>(2).fill({ lives: 3 }), current: null }
  }
  await expect((await actorOf(Board)).wholeTurn()).rejects.toThrow(
    'state.players[1] is the same object as state.players[0]',
  )
})

test('[state-is-a-tree] holds for the result of a migration', async () => {
  class NewGame extends Game {
    static readonly version = 1
    static migrate({ players }: Game['state']) {
      return { players, current: players[0] }
    }
  }
  await using mesh = await createTestMesh({ peers: 1, actors: { Game }, log() {} })
  await mesh.actor(Game, 'final').wholeTurn()
  await mesh.restart(mesh.peers[0]!, { actors: { Game: NewGame } })
  const { unfit } = await mesh.node.admin.actors.migrate('Game')
  expect(unfit[0]?.why).toContain(IN_TWO_PLACES)
})

test('[state-is-a-tree] holds for a state in fields', async () => {
  class Fields extends Actor {
    #game: Game['state'] = { players: [{ lives: 3 }], current: null }
    beginTurn() {
      this.#game.current = this.#game.players[0]!
    }
    getState() {
      return this.#game
    }
    loadState(game: Game['state']) {
      this.#game = game
    }
  }
  await expect((await actorOf(Fields)).beginTurn()).rejects.toThrow(IN_TWO_PLACES)
})

test('[state-is-a-tree] holds for a turn of a workflow, which freezes what it stores', async () => {
  class Match extends Game {
    begin() {
      this.workflows.start('match', this._play)
    }
    async _play(flow: Workflow) {
      await flow.turn('join', () => {
        const player = { lives: 1 }
        this.state = { players: [player], current: player }
      })
    }
    outcome() {
      return this.workflows.list()[0]?.error
    }
  }
  await using mesh = await createTestMesh({ peers: 1, actors: { Match }, log() {} })
  const match = mesh.actor(Match, 'final')
  await match.begin()
  await mesh.advance(1000)
  expect(await match.outcome()).toContain(IN_TWO_PLACES)
})

test.each<[string, () => object, (kept: never) => unknown]>([
  ['an object', () => ({ n: 0 }), (kept: { n: number }) => kept.n++],
  ['a part of an object', () => ({ rows: [[0]] }), (kept: { rows: number[][] }) => kept.rows[0]!.push(1)],
  ['a list', () => [], (kept: number[]) => kept.push(1)],
  ['a Map', () => new Map(), (kept: Map<number, number>) => kept.set(1, 1)],
  ['a Set', () => new Set(), (kept: Set<number>) => kept.add(1)],
])(
  '[stored-object-is-frozen] %s that a method stores and keeps out of sight refuses changes',
  async (_, make, change) => {
    let kept = {}
    class Keeper extends Actor {
      override state = { stored: {} as object }
      store(isCopy: boolean) {
        kept = make()
        this.state.stored = isCopy ? snapshot(kept) : kept
      }
      change(isThroughState = false) {
        change((isThroughState ? this.state.stored : kept) as never)
      }
    }
    const keeper = await actorOf(Keeper)
    await keeper.store(false)
    await expect(keeper.change()).rejects.toMatchObject({
      code: 'BAD_STATE_CHANGE',
      message: expect.stringContaining('snapshot(value)'),
    })
    await keeper.change(true)
    await keeper.store(true)
    await keeper.change()
  },
)

test('[late-change-is-loud] a class with getState that changes after its method fails the next call', async () => {
  const late = Promise.withResolvers<void>()
  class Tally extends Actor {
    #count = 0
    getState() {
      return { count: this.#count }
    }
    loadState({ count }: { count: number }) {
      this.#count = count
    }
    addLater() {
      void late.promise.then(() => this.#count++)
    }
    add() {
      return ++this.#count
    }
  }
  const tally = await actorOf(Tally)
  await tally.addLater()
  late.resolve()
  await expect(tally.add()).rejects.toMatchObject({ code: 'BAD_STATE_CHANGE', executed: 'no' })
  expect(await tally.add()).toBe(1)
})
