// What the accounts should be, whichever release shows them.
//
// Each change notes its facts under a new stamp. So any state, wherever it turns up, says by its stamp and its version how it
// must look. Tokens cannot be foreseen: the first value that leaves the mesh is the right one from then on.

import { isDeepStrictEqual } from 'node:util'
import {
  droppedBy,
  emailKey,
  type Facts,
  isToken,
  type Release,
  type State,
  type Step,
  stateAfter,
} from './release.ts'

/** An address that an actor has, with the times between which it has got it. */
export interface Holding {
  readonly email: string
  readonly from: number
  readonly to: number
  /** The version of the index that has judged it. Undefined if it needed no claim, or that is not known. */
  readonly claimedUnder?: number | undefined
}

export class Model {
  readonly wrong: string[] = []
  /** Those of the newest release. */
  steps: readonly Step[] = []
  /** By the life of an actor and a field: the values that were seen. */
  tokens = new Map<string, readonly unknown[]>()
  /** The ways of the payments that were ordered, by their IDs. */
  orders = new Map<number, string>()
  readonly #written = new Map<number, Facts>()
  /** Dropped tokens, once for each rollback to a class that has them, and therefore makes them anew. */
  readonly #revived: string[] = []
  #number = 0

  nextNumber(): number {
    return ++this.#number
  }

  write(facts: Facts): Facts {
    const stamp = this.nextNumber()
    const written = { ...facts, stamp, life: facts.life || stamp }
    this.#written.set(stamp, written)
    return written
  }

  rollBack(from: Release, to: Release): void {
    this.#revived.push(...droppedBy(from.steps.slice(to.steps.length)))
  }

  /** Compares a state with its facts, and returns those. `user`: the release whose code has got it. */
  check(who: string, state: State, version: number, user?: Release): Facts {
    const facts = this.#written.get(state.stamp)!
    const steps = this.steps.slice(0, version)
    const plain = Object.fromEntries(Object.entries(state).filter(([field]) => !isToken(field)))
    const shown = `${who} has ${JSON.stringify(state)} in version ${version}`
    if (!isDeepStrictEqual(plain, stateAfter(steps, facts)))
      this.wrong.push(`${shown} instead of ${JSON.stringify(stateAfter(steps, facts))}`)
    if (droppedBy(steps).some((field) => field in state)) this.wrong.push(`${shown}, with a dropped field`)
    if (user && (version !== user.steps.length || user.tokens.some((field) => !(field in state))))
      this.wrong.push(`${shown}, which does not fit version ${user.steps.length} with [${user.tokens}]`)
    return facts
  }

  /** The same for a state that has left the mesh, and so must be durable. */
  see(who: string, state: State, version: number, user?: Release): void {
    this.check(who, state, version, user)
    this.seeTokens(who, state)
  }

  seeTokens(who: string, fields: Pick<State, 'life'>): void {
    for (const [field, value] of Object.entries(fields).filter(([field]) => isToken(field))) {
      const key = `${fields.life} ${field}`
      const known = this.tokens.get(key) ?? []
      if (known.includes(value)) continue
      this.tokens.set(key, [...known, value])
      if (value === undefined || known.length > this.#revived.filter((each) => each === field).length)
        this.wrong.push(`${who} has the ${field} ${value} for the life ${fields.life}, after [${known}]`)
    }
  }

  /** For the newest state of an actor. Also a token that the present class does not know must still be there. */
  checkKept(name: string, state: State): void {
    for (const [life, field] of this.tokens.keys().map((key) => key.split(' ') as [string, string]))
      if (Number(life) === state.life && !(field in state) && !droppedBy(this.steps).includes(field))
        this.wrong.push(`${name} has lost its ${field}`)
  }

  /** A migration may fail for its address only if another actor has written that one, in any case. */
  checkShared(name: string, { life, email }: State): void {
    const isRival = (facts: Facts): boolean =>
      facts.life !== life && facts.email.toLowerCase() === email.toLowerCase()
    if (!this.#written.values().some(isRival))
      this.wrong.push(`${name} is refused ${email}, which nobody else had`)
  }

  /** Two actors may share a key from before its function changed. But the later one must not have claimed it. */
  checkUnique(name: string, own: Holding, others: Iterable<readonly [string, Holding]>): void {
    const clashes = ({ claimedUnder, email }: Holding, other: Holding): boolean =>
      claimedUnder !== undefined && emailKey(claimedUnder, email) === emailKey(claimedUnder, other.email)
    for (const [rival, other] of others)
      if (rival !== name && clashes(own, other) && (other.to <= own.from || clashes(other, own)))
        this.wrong.push(
          `${name} has taken ${own.email} in version ${own.claimedUnder} of the index, and ${rival} has ${other.email}`,
        )
  }
}
