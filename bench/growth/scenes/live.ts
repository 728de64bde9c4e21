// Watches, live queries and the connections of a room.

import assert from 'node:assert/strict'
import { Actor, type ActorOptions, type Connection, type Watch } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, READ, Tally } from '../floors.ts'
import type { Item } from '../inputs.ts'
import { MANY, range, type Scene, until } from '../scene.ts'
import { openTickets, Ticket } from './queries.ts'

const CHANGES = 30
const read = { read: true } as const

class Board extends Actor {
  static readonly options: ActorOptions = { methods: { of: read, all: read, done: read, total: read } }
  override state = { points: new Map<string, number>(), items: [] as Item[] }
  score(user: string): void {
    this.state.points.set(user, this.of(user) + 1)
  }
  of(user: string): number {
    return this.state.points.get(user) ?? 0
  }
  post(items: Item[]): void {
    this.state.items = this.state.items.concat(items)
  }
  push(item: Item): void {
    this.state.items.push(item)
  }
  all(): Item[] {
    return this.state.items
  }
  done(): number {
    return this.state.items.filter(({ isDone }) => isDone).length
  }
  async total(names: string[]): Promise<number> {
    const counts = await Promise.all(names.map((name) => this.context.actor(Tally, name).count()))
    return counts.reduce((sum, count) => sum + count, 0)
  }
}

/** Opens the watch. Its function resolves with a value that has all earlier changes. */
function follow<Value>(watch: Watch<Value>): () => Promise<Value | undefined> {
  let latest: Value | undefined
  watch.subscribe(({ value }) => {
    latest = value
  })
  return () => watch.fresh().then(() => latest)
}

const watchers: Scene = {
  name: 'watchers',
  size: 150,
  actors: { Board },
  async play({ node, size, inputs, time, repeat }) {
    const tally = node.actor(Tally, 'a')
    await tally.add()
    let values: (() => Promise<number | undefined>)[] = []
    const expect = async (count: number) =>
      assert.deepEqual(
        await Promise.all(values.map((value) => value())),
        range(size).map((n) => count + n),
      )
    const begin = () => {
      values = range(size).map((n) => follow(tally.watch.plus(n)))
      return expect(1)
    }
    await time('begin a watch', size, begin, READ)
    await time(
      'a change for all, for each watch',
      3 * size,
      () => each(3, 1, () => tally.add().then(expect)),
      READ,
    )

    const board = node.actor(Board, 'a')
    await board.score('first')
    const users = inputs.ids(size)
    const own = users.map((user) => follow(board.watch.of(user)))
    await Promise.all(own.map((value) => value()))
    const score = async (n: number) => assert.equal(await board.score(users[n]!).then(own[n]), 1)
    await repeat('a change for one of the watches', CHANGES, score, CHANGE)
  },
}

const watched: Scene = {
  name: 'watched-state',
  size: 500,
  actors: { Board },
  async play({ node, size, inputs, repeat }) {
    const items = inputs.items(size)
    const whole = node.actor(Board, 'whole')
    await whole.post(items)
    const all = follow(whole.watch.all())
    await all()
    const push = async (n: number) =>
      assert.equal((await whole.push(inputs.item()).then(all))?.length, size + n + 1)
    await repeat('push to a list that is watched whole', CHANGES, push, CHANGE)

    const counted = node.actor(Board, 'counted')
    await counted.post(items)
    const done = follow(counted.watch.done())
    const before = (await done())!
    const finish = async (n: number) =>
      assert.equal(await counted.push({ ...inputs.item(), isDone: true }).then(done), before + n + 1)
    await repeat('push to a list that a watch filters', CHANGES, finish, { growth: 10 })
  },
}

const liveQueries: Scene = {
  name: 'live-queries',
  size: 50,
  actors: { Board, Ticket },
  async play({ node, size, inputs, time, repeat }) {
    const names = inputs.ids(size)
    await each(size, MANY, (n) => node.actor(Tally, names[n]!).add())
    const board = node.actor(Board, 'a')
    await board.score('first')
    const total = follow(board.watch.total(names))
    const reaches = (sum: number) => until(async () => (await total()) === sum)
    await time('begin one over many actors, for each', size, () => reaches(size), READ)
    const change = (n: number) =>
      node
        .actor(Tally, inputs.pick(names))
        .add()
        .then(() => reaches(size + n + 1))
    // The method runs again, with all its calls.
    await repeat('one of those actors changes', 5, change, { growth: 10 })

    const items = inputs.items(size).map((item, n) => ({ ...item, isDone: false, score: 2 * n }))
    await openTickets(node, items)
    const byScore = node.index(Ticket, 'byScore')
    const pages = items.map(({ score }) =>
      follow(byScore.watch({ prefix: [false], gte: score, lte: score + 1 })),
    )
    const begin = async () =>
      assert((await Promise.all(pages.map((page) => page()))).every((page) => page?.rows.length === 1))
    await time('begin a live page', size, begin)
    await repeat('a change for one of the pages', CHANGES, async (n) => {
      await node.actor(Ticket, items[n]!.id).rate(2 * n + 1)
      assert.deepEqual((await pages[n]!())?.rows[0]?.key, [false, 2 * n + 1])
    })
  },
}

export class Room extends Actor {
  static readonly options: ActorOptions = { methods: { present: read, echo: read } }
  protected override onConnect(): void {}
  protected override onMessage(from: Connection, message: unknown): void {
    from.send(message)
  }
  say(text: string): void {
    this.connections.broadcast({ text })
  }
  present(): number {
    return this.connections.size
  }
  echo(value: unknown): unknown {
    return value
  }
}

const rooms: Scene = {
  name: 'rooms',
  size: 200,
  actors: { Room },
  async play({ node, size, inputs, time, repeat }) {
    const room = node.actor(Room, 'a')
    const sockets: ReturnType<typeof room.connect>[] = []
    let received = 0
    let onMessage = (): void => {}
    const connect = (): Promise<void> => {
      const socket = room.connect({ user: { id: inputs.id() } })
      socket.subscribe(() => {
        received++
        onMessage()
      })
      sockets.push(socket)
      return socket.opened
    }
    await time('connect', size, () => each(size, MANY, connect))
    await time('a broadcast, for each receiver', CHANGES * size, async () => {
      await each(CHANGES, 1, () => room.say(inputs.text()))
      await until(() => received === CHANGES * size)
    })
    const echo = () =>
      new Promise<void>((resolve) => {
        onMessage = resolve
        assert(inputs.pick(sockets).send(inputs.text()))
      })
    await repeat('a message and its answer', 100, echo, READ)
    await time('close', size, async () => {
      for (const socket of sockets) socket.close()
      await until(async () => (await room.present()) === 0)
    })
  },
}

export const live = [watchers, watched, liveQueries, rooms]
