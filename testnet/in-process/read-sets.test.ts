// Which watches a change runs. node/kernel/draft/footprint.test.ts has the ways to read a state.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { historyOfRef } from '../../node/kernel/test-support/refs.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import { createTestMesh } from './index.ts'

let ran: string[] = []
const now = (): number => Date.now()

class Board extends Actor<{ items: { owner: number; text: string }[]; clicks: number; people: number }> {
  static readonly options = { methods: { mine: { read: true }, people: { read: true } } }
  override state = {
    items: Array.from({ length: 1000 }, (_, n) => ({ owner: n % 10, text: '' })),
    clicks: 0,
    people: 0,
  }
  click() {
    this.state.clicks++
  }
  edit(at: number, change: { owner?: number; text?: string }) {
    Object.assign(this.state.items[at]!, change)
  }
  mine(owner: number) {
    ran.push(`${owner}`)
    return this._items().filter((item) => item.owner === owner)
  }
  people() {
    ran.push('people')
    return this.#people()
  }
  #people() {
    return this.state.people
  }
  enter() {
    this.state.people++
  }
  _items() {
    const { state } = this
    return state.items
  }
}

test('[unread-change-runs-nothing]: only the watches run that have read what has changed', async () => {
  const mesh = await createTestMesh({ peers: 1, actors: { Board } })
  onTestFinished(() => mesh.close())
  const board = mesh.actor(Board, 'a')
  await board.click()
  const { record } = (await historyOfRef(board)).records[0]!
  const owners = [0, 1, 2, 3]
  const shown = new Map<number, unknown>()
  for (const owner of owners) board.watch.mine(owner).subscribe(({ value }) => shown.set(owner, value))
  board.watch.people().subscribe(() => {})
  await mesh.settle()
  const runsAfter = async (change: () => unknown): Promise<string> => {
    ran = []
    await change()
    await mesh.advance(100)
    const names = [...new Set(ran)].join()
    for (const owner of owners) expect(shown.get(owner)).toEqual(await board.mine(owner))
    return names
  }
  expect(await runsAfter(() => board.click())).toBe('')
  // Each result is of another state by now, and not all of these are held.
  for (const at of [500, 501, 502, 503, 500, 511, 503, 502])
    expect(await runsAfter(() => board.edit(at, { text: `${now()}` }))).toBe(`${at % 10}`)
  expect(await runsAfter(() => board.edit(999, { owner: 1 }))).toBe('0,1,2,3')
  expect(await runsAfter(() => board.enter())).toBe('people')
  expect(await runsAfter(() => restoreOne(mesh.node, 'Board', 'a', { record }))).toBe('0,1,2,3,people')
})

class Mixed extends Board {
  static override readonly options = {
    ...Board.options,
    methods: {
      ...Board.options.methods,
      declared: { read: true, volatile: true },
      undeclared: { read: true },
      alarms: { read: true },
      passedOn: { read: true },
    },
  }
  #count = 0
  bump() {
    this.#count++
  }
  arm() {
    this.schedule.after(1000, this.bump)
  }
  declared() {
    return this.#count
  }
  undeclared() {
    return this.#count
  }
  alarms() {
    return this.schedule.list().length
  }
  passedOn() {
    ran.push('passedOn')
    return (({ state }) => new Date(state.people))(this)
  }
}

test('[watch-contract]: a volatile method runs after each write, and others by what they read, however they are written', async () => {
  const mesh = await createTestMesh({ peers: 1, actors: { Mixed } })
  onTestFinished(() => mesh.close())
  const actor = mesh.actor(Mixed, 'a')
  await actor.click()
  const changed = new Set<string>()
  for (const name of ['declared', 'undeclared', 'alarms', 'passedOn'] as const)
    actor.watch[name]().subscribe(() => changed.add(name))
  await mesh.advance(250) // All steps together end before the first refresh.
  const changedBy = async (change: () => unknown): Promise<string> => {
    changed.clear()
    await change()
    await mesh.advance(250)
    return [...changed].sort().join()
  }
  ran = []
  expect(await changedBy(() => actor.bump())).toBe('declared')
  expect(await changedBy(() => actor.click())).toBe('')
  expect(ran).toEqual([])
  expect(await changedBy(() => actor.enter())).toBe('passedOn')
  expect(await changedBy(() => actor.arm())).toBe('alarms')
  expect(await changedBy(() => mesh.advance(1000))).toBe('alarms,declared,undeclared')
})

test('only a read can be volatile', async () => {
  class Wrong extends Board {
    static override readonly options = {
      ...Board.options,
      methods: { ...Board.options.methods, click: { volatile: true } },
    }
  }
  // @ts-expect-error: the compiler finds it too
  await expect(createTestMesh({ peers: 1, actors: { Wrong } })).rejects.toThrow('not a read')
})
