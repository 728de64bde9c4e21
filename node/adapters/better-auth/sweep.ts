// Finishes a commit that is too large for one transaction of the mesh.
//
// Take an OAuth client with 100,000 tokens. One transaction deletes the client, and starts an `AuthSweep` with the client's
// incarnation. Each step of the sweep is a transaction, too: it deletes 64 children, and notes them as parents to clear next.
// The committing process calls `step` until the sweep is done, and only then answers. If that process dies, an alarm goes on.
//
// A write that can be refused cannot wait until after the commit. Take a group with 1,000 new members, each with a unique key.
// Such a commit has two phases, and the sweep is its coordinator:
//
//   open → reserve 64 records → … → check their parents → start: committed → the steps make the reserved writes
//            ↳ a conflict, or no `renew` for ten seconds → a step: aborted → the steps drop the reservations
//
// - [auth-reserved-cannot-fail] A reserved record holds its ID and its unique values, and takes no other write.
//   So nothing can refuse a write after the commit, and an abort has nothing to undo.

import { Actor, snapshot } from '../../index.ts'
import { AuthRecord, AuthUser, AWAITING, conflict, type WritePrecondition } from './actors.ts'
import type { RecordPatch } from './conditions.ts'

/** A transaction may call 256 actors. Far fewer also fit into its five seconds on a busy machine. */
export const RECORDS_AT_ONCE = 64
/** The alarm takes over if the committing process has made no step for this long. */
export const TAKE_OVER_MS = 2000
/** An open commit is aborted if its process has been silent for this long. A request tries a reserved record for longer. */
const ABANDONED_MS = 10_000
/** Each of these records can await keys from several others, and the transaction calls those, too. */
const TAKERS_AT_ONCE = 8

export interface DeferredWrite {
  readonly isUser: boolean
  readonly name: string
  readonly expected: WritePrecondition
  /** Positions in `SweepState.patches`, so that a patch of many records is stored once. Undefined for a deletion. */
  readonly patches: readonly number[] | undefined
}

/** A part of what is left to do after a commit. */
export interface SweepWork {
  writes: DeferredWrite[]
  patches: RecordPatch[]
  /** The incarnations of deleted records that may still have children. */
  parents: string[]
}

interface SweepState extends SweepWork {
  /** A sweep that is gone counts as aborted, so that a slow process cannot commit after its reservations were dropped. */
  phase: 'open' | 'committed' | 'aborted'
  hasReservations: boolean
  /** The number of actors, named `<sweep>/<n>`, that keep further work for this sweep. */
  parts: number
}

export const noWork = (): SweepWork => ({ writes: [], patches: [], parents: [] })

/** The rest of a large commit of Better Auth. Only the adapter calls its methods. */
export class AuthSweep extends Actor<SweepState> {
  static readonly actorName = 'AuthSweep'
  /** @internal */
  static readonly options = {
    methods: { step: { transaction: true }, addPart: { transaction: true } },
    retry: { attempts: Number.POSITIVE_INFINITY },
  }
  override state: SweepState = { ...noWork(), phase: 'aborted', hasReservations: false, parts: 0 }

  /** @internal Begins a commit with two phases. */
  open(): void {
    Object.assign(this.state, { phase: 'open', hasReservations: true })
    this.renew()
  }

  /** @internal Fails if the commit is no longer open, and so does a transaction that calls it. */
  renew(): void {
    if (this.state.phase !== 'open') throw conflict()
    this.#continueAfter(ABANDONED_MS)
  }

  /** @internal */
  async addPart(work: SweepWork): Promise<void> {
    this.renew()
    await this.#part(this.state.parts++).keep(work)
  }

  /** @internal */
  keep(work: SweepWork): void {
    Object.assign(this.state, work)
  }

  /** @internal */
  take(): SweepWork {
    const { writes, patches, parents } = snapshot(this.state) as SweepWork
    this.context.deleteSelf()
    return { writes, patches, parents }
  }

  /** @internal */
  start(work: SweepWork): void {
    Object.assign(this.state, work, { phase: 'committed' })
    this.#continueAfter(TAKE_OVER_MS)
  }

  /** @internal Aborts a commit that is still open. Gives false when nothing is left. */
  async step(pauseMs: number): Promise<boolean> {
    const { state } = this
    if (state.phase === 'open') state.phase = 'aborted'
    if (state.hasReservations) state.hasReservations = await this.#settle()
    else if (state.writes.length + state.parents.length > 0) {
      const deleted = await (state.writes.length > 0 ? this.#write() : this.#releaseChildren())
      state.parents.push(...deleted.filter((incarnation) => incarnation !== undefined))
    } else if (state.parts > 0) {
      const work = await this.#part(--state.parts).take()
      if (state.phase === 'committed') this.keep(work)
    }
    const hasMore = state.hasReservations || state.writes.length + state.parents.length + state.parts > 0
    if (hasMore) this.#continueAfter(pauseMs)
    else this.context.deleteSelf()
    return hasMore
  }

  #part(n: number) {
    return this.context.actor(AuthSweep, `${this.context.name}/${n}`)
  }

  /** All awaited keys move before the first record changes. Gives false if no reservation was left. */
  async #settle(): Promise<boolean> {
    const isCommitted = this.state.phase === 'committed'
    const query = { prefix: [this.context.name] as const, limit: RECORDS_AT_ONCE }
    for (const type of [AuthUser, AuthRecord]) {
      const { rows } = await this.context.index(type, 'reservations').page(query)
      const record = (name: string) => this.context.actor(type, name)
      const takers = isCommitted ? rows.filter(({ key }) => key[1] === AWAITING) : []
      for (const { name } of takers.slice(0, TAKERS_AT_ONCE))
        for (const [key, holder] of await record(name).takeKeys()) await record(holder).giveUpKey(key)
      if (takers.length === 0) await Promise.all(rows.map(({ name }) => record(name).settle(isCommitted)))
      if (rows.length > 0) return true
    }
    return false
  }

  #continueAfter(pauseMs: number): void {
    this.schedule.with({ id: 'step' }).after(pauseMs, this.step, 0)
  }

  #write(): Promise<(string | undefined)[]> {
    return Promise.all(
      this.state.writes.splice(-RECORDS_AT_ONCE).map(({ isUser, name, expected, patches }) => {
        const record = this.context.actor(isUser ? AuthUser : AuthRecord, name)
        if (patches === undefined) return record.discard(expected)
        return record.amend(
          expected,
          patches.map((position) => this.state.patches[position]!),
        )
      }),
    )
  }

  /** Takes the newest parents first, so that `parents` does not grow with the number of children. */
  async #releaseChildren(): Promise<(string | undefined)[]> {
    const parents = this.state.parents.slice(-RECORDS_AT_ONCE)
    if (parents.length === 0) return []
    const query = { prefixes: parents.map((incarnation) => [incarnation] as const), limit: RECORDS_AT_ONCE }
    for (const type of [AuthRecord, AuthUser]) {
      const { rows } = await this.context.index(type, 'parents').page(query)
      const names = [...new Set(rows.map(({ name }) => name))]
      if (names.length > 0)
        return Promise.all(names.map((name) => this.context.actor(type, name).release(parents)))
    }
    this.state.parents.splice(-parents.length)
    return []
  }
}
