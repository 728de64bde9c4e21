// A relation between two kinds of actors, like a join table in SQL (ADR 0075). It is an ordinary class, which an app could have
// written itself.

import { Actor } from './actor.ts'
import type { ActorOptions } from './actor-options.ts'
import { MeshError } from './errors.ts'
import { type Index, index } from './indexes.ts'
import { type Ends, endsInName, endsOf } from './pair-names.ts'

/** `removeAll` removes so many at once. They fit into a transaction. */
const PAIRS_PER_STEP = 100

/** `since`: when the pair was added. Null while it does not exist. */
export interface PairState {
  since: Date | null
}

function pairIndex(first: keyof Ends, second: keyof Ends): Index<readonly [string, string], Date> {
  return index(({ since }: PairState, name) => {
    const ends = endsOf(name)
    return since && ends && { key: [ends[first], ends[second]], value: since }
  })
}

/**
 * A relation that can grow without a limit, such as who likes which article. Each pair is a small actor, so adding one costs
 * the same at any number, and so do asking for one, a page and a count.
 *
 *     class Favourite extends Relation {}
 *
 *     await node.actor(Favourite, pair('ada', 'tea')).add()
 *     await node.index(Favourite, 'byTo').count({ prefix: ['tea'] })
 *
 * Its methods throw BAD_INPUT if the actor's name is not from `pair`, or for `removeAll` from `pairsOf`.
 */
export abstract class Relation extends Actor<PairState> {
  static readonly options: ActorOptions = { methods: { has: { read: true } } }
  /** `byFrom` has the keys `[from, to]`, and `byTo` has `[to, from]`. The value is the time at which the pair was added. */
  static readonly indexes = { byFrom: pairIndex('from', 'to'), byTo: pairIndex('to', 'from') }
  override state: PairState = { since: null }

  /** False if the pair was there already. */
  add(): boolean {
    const isNew = !this.#exists
    this.state.since ??= this.context.time
    return isNew
  }

  /** Deletes the actor. False if the pair was not there. */
  remove(): boolean {
    const existed = this.#exists
    this.context.deleteSelf()
    return existed
  }

  /**
   * Stores nothing if the pair is not there. A live query can follow it for good, but a watch of it ends with ACTOR_DIED at a
   * `remove`, as for any deleted actor.
   */
  has(): boolean {
    return this.#exists
  }

  /**
   * Removes all pairs with one end: `this.context.actor(Favourite, pairsOf({ to: 'tea' })).send.removeAll()`. When it returns,
   * the first hundred are gone. The others follow by alarms, also through crashes.
   */
  async removeAll(): Promise<void> {
    await this._removeAfter('')
  }

  /** A step of {@link removeAll}, for the pairs whose other end sorts after `last`. */
  protected async _removeAfter(last: string): Promise<void> {
    const { context } = this
    const ends = endsInName(context.name)
    if (ends === undefined || (ends.from && ends.to))
      throw new MeshError(
        'BAD_INPUT',
        `${context.key} does not stand for the pairs of one end. Call removeAll with the name pairsOf({ from }) or pairsOf({ to })`,
      )
    const pairs = context.index(context.type, ends.from ? 'byFrom' : 'byTo')
    const { rows, next } = await pairs.page({
      prefix: [ends.from || ends.to],
      gt: last,
      limit: PAIRS_PER_STEP,
    })
    await Promise.all(rows.map(({ name }) => context.actor(context.type, name)['remove']!()))
    if (next === undefined) context.deleteSelf()
    else this.schedule.after(0, this._removeAfter, endsOf(rows.at(-1)!.name)![ends.from ? 'to' : 'from'])
  }

  get #exists(): boolean {
    if (endsOf(this.context.name) !== undefined) return this.state.since !== null
    throw new MeshError('BAD_INPUT', `${this.context.key} is no pair. Make its name with pair(from, to)`)
  }
}
