// What a saver remembers of the checkpoints that it has read or written. LangGraph tells a checkpointer only the parent of a new
// checkpoint, and not whether the graph has read that parent before or after a deletion of the thread.
//
// - [deleted-thread-stays-deleted] A write belongs to the conversation of the checkpoint that it follows. Once the generation of that
//   conversation is dropped, the write is refused.
// - [later-checkpoint-ranks-higher] LangGraph makes IDs from the clock. A checkpoint whose ID is below that of an earlier one gets a
//   `rank` by which it sorts last, so a fork from a server whose clock is behind is the newest all the same.

import type { Address } from './actors.ts'

/** A running graph needs only its newest checkpoints, so this is enough for thousands of them at once. */
const MOST_KNOWN = 50_000
const COUNTER_DIGITS = 10

/** A graph's view of its thread. `generation` is set by the first read or write. */
export interface Conversation {
  generation: string | undefined
}

export interface KnownCheckpoint {
  readonly conversation: Conversation
  readonly rank?: string | undefined
  /** No checkpoint is known to have followed it in its namespace. */
  isNewest: boolean
}

export class KnownCheckpoints {
  /** The least recently stored first. Under an empty ID is the last checkpoint of each thread. */
  readonly #known = new Map<string, KnownCheckpoint>()

  get({ thread, id }: Pick<Address, 'thread' | 'id'>): KnownCheckpoint | undefined {
    return this.#known.get(JSON.stringify([thread, id]))
  }

  set({ thread, id }: Address, checkpoint: KnownCheckpoint): void {
    for (const key of [JSON.stringify([thread, id]), JSON.stringify([thread, ''])]) {
      this.#known.delete(key)
      this.#known.set(key, checkpoint)
      if (this.#known.size > MOST_KNOWN) this.#known.delete(this.#known.keys().next().value!)
    }
  }

  forgetLast(thread: string): void {
    this.#known.delete(JSON.stringify([thread, '']))
  }

  /** The writes of a task can come before their checkpoint. */
  conversationOf(address: Address): Conversation {
    const last = { ...address, id: '' }
    if (this.get(last) === undefined)
      this.set(last, { conversation: { generation: undefined }, isNewest: false })
    return (this.get(address) ?? this.get(last)!).conversation
  }
}

/** Undefined if the ID itself sorts after `newest`, which is an ID or a rank. */
export function rankAfter(newest: string, id: string): string | undefined {
  if (id >= newest) return undefined
  const [, base = newest, counter = 0] = new RegExp(`^(.*)~(\\d{${COUNTER_DIGITS}})$`, 's').exec(newest) ?? []
  return `${base}~${String(Number(counter) + 1).padStart(COUNTER_DIGITS, '0')}`
}
