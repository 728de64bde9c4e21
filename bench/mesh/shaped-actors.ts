// States as apps have them: long lists, large tables, deep nesting. `fill(from, to)` adds items, and the other methods
// get the number of their call.

import { Actor, type ActorOptions } from '../../node/index.ts'

/** Spreads the numbers of calls over a container. */
const placeOf = (n: number, size: number): number => (n * 7919) % size

export class Counter extends Actor {
  static readonly options: ActorOptions = { methods: { count: { read: true } } }
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
  count(): number {
    return this.state.count
  }
}

export class Sender extends Actor {
  async post(name: string, sends: number): Promise<void> {
    for (let n = 0; n < sends; n++) await this.context.actor(Counter, name).send.increment()
  }
}

const messageOf = (id: number) => ({ id, from: `user-${id % 50}`, text: `message ${id} `.padEnd(120, '.') })
type Message = ReturnType<typeof messageOf>
const search = (messages: readonly Message[], n: number): number => {
  const user = `user-${n % 50}`
  return messages.filter(({ from }) => from === user).length
}

/** A list that only grows would soon have another size than its row says. */
const MOST_APPENDED = 500

export class Chat extends Actor {
  static readonly options: ActorOptions = { methods: { search: { read: true }, searchPlain: { read: true } } }
  override state = { messages: [] as Message[], size: 0, answer: '' }
  fill(from: number, to: number): void {
    for (let id = from; id < to; id++) this.state.messages.push(messageOf(id))
    this.state.size = to
  }
  append(n: number): void {
    const { messages, size } = this.state
    if (messages.push(messageOf(n)) > size + MOST_APPENDED) messages.length = size
  }
  appendAndDrop(n: number): void {
    this.state.messages.push(messageOf(n))
    this.state.messages.shift()
  }
  /** Removes one message in the middle, and inserts one a little further on. */
  splice(n: number): void {
    const { messages, size } = this.state
    messages.splice(size / 2, 1)
    messages.splice(size / 2 + 10, 0, messageOf(n))
  }
  search(n: number): number {
    return search(this.state.messages, n)
  }
  /** The same in a method that may write. */
  searchUnmarked(n: number): number {
    return search(this.state.messages, n)
  }
  /** The same in a list that is no state. */
  searchPlain(n: number): number {
    plainMessages ??= Array.from({ length: this.state.size }, (_, id) => messageOf(id))
    return search(plainMessages, n)
  }
  token(text: string): void {
    this.state.answer += text
  }
}
let plainMessages: readonly Message[] | undefined

const rowOf = () => ({ hits: 0, note: 'x'.repeat(80) })
type Row = ReturnType<typeof rowOf>

export class MapTable extends Actor {
  static readonly options: ActorOptions = { methods: { look: { read: true } } }
  override state = { rows: new Map<string, Row>() }
  fill(from: number, to: number): void {
    for (let id = from; id < to; id++) this.state.rows.set(`key-${id}`, rowOf())
  }
  hit(n: number): number {
    return ++this.#row(n).hits
  }
  /** Writes pass while it waits. */
  async look(n: number): Promise<number> {
    const before = this.#row(n).hits
    await new Promise((resolve) => setTimeout(resolve, 1))
    return before + this.#row(n + 1).hits
  }
  #row(n: number): Row {
    const { rows } = this.state
    return rows.get(`key-${placeOf(n, rows.size)}`)!
  }
}

export class ObjectTable extends Actor {
  override state = { rows: {} as Record<string, Row>, first: 0, next: 0 }
  fill(from: number, to: number): void {
    for (let id = from; id < to; id++) this.state.rows[`key-${id}`] = rowOf()
    this.state.next = to
  }
  replaceOldest(): void {
    delete this.state.rows[`key-${this.state.first++}`]
    this.state.rows[`key-${this.state.next++}`] = rowOf()
  }
}

export class Members extends Actor {
  override state = { members: new Set<string>(), first: 0, next: 0 }
  fill(from: number, to: number): void {
    for (let id = from; id < to; id++) this.state.members.add(`user-${id}`)
    this.state.next = to
  }
  replaceOldest(): void {
    this.state.members.delete(`user-${this.state.first++}`)
    this.state.members.add(`user-${this.state.next++}`)
  }
}

interface Branch {
  hits: number
  readonly children: Branch[]
}
const LEVELS = 10
const BRANCHES = 4

/** Its leaves are all at the same depth, however many there are. */
export class Tree extends Actor {
  override state = { root: { hits: 0, children: [] } as Branch, size: 0 }
  fill(from: number, to: number): void {
    for (let id = from; id < to; id++) this.#leaf(id)
    this.state.size = to
  }
  hit(n: number): number {
    return ++this.#leaf(placeOf(n, this.state.size)).hits
  }
  #leaf(id: number): Branch {
    let branch = this.state.root
    for (let level = LEVELS - 1; level >= 0; level--) {
      const index = Math.floor(id / BRANCHES ** level) % BRANCHES
      if (index === branch.children.length) branch.children.push({ hits: 0, children: [] })
      branch = branch.children[index]!
    }
    return branch
  }
}
