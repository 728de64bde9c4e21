// A relation between two kinds of actors, like a join table in SQL. Each pair is a small actor, so adding one costs the same
// at any number of pairs. Copy this file into your app: docs/guide/relations.md shows how to use it.
//
//   class Favourite extends Relation {}
//
//   await node.actor(Favourite, pair('ada', 'tea')).add()
//   await node.index(Favourite, 'byTo').count({ prefix: ['tea'] })

import { Actor, type ActorContext, type ActorOptions, index, type Workflow } from 'actor-mesh'

const escaped = (end: string) => end.replace(/[%:]/g, encodeURIComponent)
const unescaped = (end: string) => end.replace(/%25|%3A/g, decodeURIComponent)

/** The name of a pair's actor, such as `ada:tea`. A colon in an end is escaped, so the ends can be any texts. */
export const pair = (from: string, to: string) => `${escaped(from)}:${escaped(to)}`

/** The reverse of `pair`. Undefined for any other name, or a browser could add one pair under several names. */
export function endsOf(name: string) {
  const [from, to] = name.split(':').map(unescaped)
  return from && to && pair(from, to) === name ? { from, to } : undefined
}

/** `since` is null until the pair is added. */
type PairState = { since: Date | null }

const pairIndex = (first: 'from' | 'to', second: 'from' | 'to') =>
  index(({ since }: PairState, name) => {
    const ends = endsOf(name)
    return since && ends && { key: [ends[first], ends[second]] as const, value: since }
  })

export abstract class Relation extends Actor<PairState> {
  static readonly options: ActorOptions = { methods: { has: { read: true } } }
  static readonly indexes = { byFrom: pairIndex('from', 'to'), byTo: pairIndex('to', 'from') }
  override state: PairState = { since: null }

  /** False if the pair was there already. */
  add(): boolean {
    if (!endsOf(this.context.name))
      throw new Error(`${this.context.key} is no pair. Make its name with pair(from, to)`)
    const isNew = !this.has()
    this.state.since ??= this.context.time
    return isNew
  }

  /** False if the pair was not there. */
  remove(): boolean {
    const existed = this.has()
    this.context.deleteSelf()
    return existed
  }

  /** For `removePairs`. The pair may have been removed and added again since its row was read. */
  removeIfAddedBy(time: Date): void {
    if (this.state.since === null || this.state.since <= time) this.context.deleteSelf()
  }

  /** A read stores nothing, so asking for a missing pair makes no actor. */
  has(): boolean {
    return this.state.since !== null
  }
}

/** Removes the pairs that one end has now, and none that is added later. Each page is a step of the workflow, so that the mesh stores the calls of only one. */
export async function removePairs(
  flow: Workflow,
  context: ActorContext,
  type: (new () => Relation) & Pick<typeof Relation, 'indexes'>,
  direction: 'byFrom' | 'byTo',
  end: string,
): Promise<void> {
  const title = `remove ${type.name} ${direction}`
  const began = await flow.step(`${title} from now`, () => context.time)
  const removePage = async (idempotencyKey: string, after: string | undefined) => {
    const { rows, next } = await context.index(type, direction).page({ prefix: [end], limit: 1000, after })
    // Without a key, a step that throws after some of its calls would get no retry.
    await Promise.all(
      rows.map(({ name }) => context.actor(type, name).with({ idempotencyKey }).removeIfAddedBy(began)),
    )
    return next
  }
  let after: string | undefined
  for (let page = 1; page === 1 || after !== undefined; page++)
    after = await flow.step(`${title} ${page}`, ({ key }) => removePage(key, after))
}
