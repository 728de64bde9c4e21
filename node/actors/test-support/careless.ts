// Actors that leave work behind which fails later, when nobody can catch the error.

import { EventEmitter } from 'node:events'
import { createReadStream } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from '../../api/actor.ts'

/** Number of constructor runs, by the actor's key. */
export const objects = new Map<string, number>()

/** Kinds of leftover work by name. Each error contains the name. */
export const leftovers: Readonly<Record<string, (text: string) => void>> = {
  'a timer': (text) => {
    setTimeout(() => fail(text), 5)
  },
  'an interval': (text) => {
    setInterval(() => fail(text), 5)
  },
  'an immediate': (text) => {
    setImmediate(() => fail(text))
  },
  'a microtask': (text) => {
    setImmediate(() => queueMicrotask(() => fail(text)))
  },
  'a promise': (text) => {
    void sleep(5).then(() => fail(text))
  },
  'a promise that is rejected at once': (text) => {
    void Promise.reject(new Error(text))
  },
  'an emitter without a listener for its error': (text) => {
    const emitter = new EventEmitter()
    setTimeout(() => emitter.emit('error', new Error(text)), 5)
  },
  'an exit': () => {
    setTimeout(() => process.exit(1), 5)
  },
  'a stream': (text) => {
    createReadStream(`/${text}`)
  },
}

function fail(text: string): never {
  throw new Error(text)
}

export class Careless extends Actor<{ count: number }> {
  override state = { count: 0 }
  #said = ''
  constructor() {
    super()
    const { key, restored, name } = this.context
    objects.set(key, (objects.get(key) ?? 0) + 1)
    if (!restored && name === 'constructor') leftovers['a timer']!(name)
  }
  protected override onActivate(restored: boolean): void {
    if (!restored && this.context.name === 'onActivate') leftovers['a promise']!('onActivate')
  }
  protected override onDeactivate(): void {
    if (this.context.name === 'onDeactivate') leftovers['a timer']!('onDeactivate')
  }
  add(): number {
    return ++this.state.count
  }
  exit(code: number): never {
    this.state.count = 100
    process.exit(code)
  }
  leave(what: string): number {
    leftovers[what]!(what)
    return ++this.state.count
  }
  async leaveAndWait(what: string): Promise<number> {
    if (this.state.count === 0 && objects.get(this.context.key) === 1) {
      leftovers[what]!(what)
      await sleep(60_000, undefined, { ref: false })
    }
    return ++this.state.count
  }
  async *items(): AsyncGenerator<number> {
    leftovers['a promise']!('a generator')
    yield 1
  }
  /** The usual mistake. */
  tickLater(): void {
    setTimeout(() => {
      try {
        this.state.count++
      } catch (error) {
        this.#said = (error as Error).message
      }
    }, 5)
  }
  said(): string {
    return this.#said
  }
}
