// Gathers items for a moment, and while the previous batch is on its way, so that one registry command contains many of
// them. The slower the registry, the larger the batches.

import type { Clock } from '../ports/ports.ts'

const GATHER_MS = 20
/** Keeps a command much smaller than a registry block. */
const MAX_ITEMS = 500

interface CommandBatch<Item> {
  readonly items: Item[]
  readonly sent: Promise<void>
  readonly send: () => void
  /** Its batching delay has elapsed. */
  isDue: boolean
}

export class Batches<Key, Item> {
  readonly #clock: Clock
  readonly #send: (key: Key, items: readonly Item[]) => Promise<void>
  readonly #gatherMs: number
  readonly #open = new Map<Key, CommandBatch<Item>>()
  readonly #sending = new Set<Key>()
  readonly #timers = new Set<{ cancel(): void }>()

  constructor(clock: Clock, send: (key: Key, items: readonly Item[]) => Promise<void>, gatherMs = GATHER_MS) {
    this.#clock = clock
    this.#send = send
    this.#gatherMs = gatherMs
  }

  /** Settles like the command with its batch. */
  add(key: Key, item: Item): Promise<void> {
    const batch = this.#open.get(key) ?? this.#start(key)
    batch.items.push(item)
    if (batch.items.length >= MAX_ITEMS) batch.send()
    return batch.sent
  }

  stop(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#open.clear()
  }

  #start(key: Key): CommandBatch<Item> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const items: Item[] = []
    const send = (): void => {
      timer.cancel()
      this.#timers.delete(timer)
      batch.isDue = true
      const isFull = items.length >= MAX_ITEMS
      if (this.#open.get(key) !== batch || (this.#sending.has(key) && !isFull)) return
      this.#open.delete(key)
      this.#sending.add(key)
      const sent = (): void => {
        this.#sending.delete(key)
        const next = this.#open.get(key)
        if (next?.isDue) next.send()
      }
      this.#send(key, items).then(resolve, reject).finally(sent)
    }
    const timer = this.#clock.setTimer(this.#gatherMs, send)
    this.#timers.add(timer)
    const batch: CommandBatch<Item> = { items, sent: promise, send, isDue: false }
    this.#open.set(key, batch)
    return batch
  }
}
