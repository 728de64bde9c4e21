// Finishes a commit that is too large for one transaction of the mesh.
//
// Take an OAuth client with 100,000 tokens. One transaction deletes the client, and starts an `AuthSweep` with the client's
// incarnation. Each step of the sweep is a transaction, too: it deletes 64 children, and notes them as parents to clear next.
// The committing process calls `step` until the sweep is done, and only then answers. If that process dies, an alarm goes on.

import { Actor } from '../../index.ts'
import { AuthRecord, AuthUser, type Expected } from './actors.ts'
import type { Patch } from './conditions.ts'

/** A transaction may call 256 actors. Far fewer also fit into its five seconds on a busy machine. */
export const RECORDS_AT_ONCE = 64
/** The alarm takes over if the committing process has made no step for this long. */
export const TAKE_OVER_MS = 2000

export interface DeferredWrite {
  readonly isUser: boolean
  readonly name: string
  readonly expected: Expected
  /** Positions in `Sweep.patches`, so that a patch of many records is stored once. Undefined for a deletion. */
  readonly patches: readonly number[] | undefined
}

export interface Sweep {
  writes: DeferredWrite[]
  patches: Patch[]
  /** The incarnations of deleted records that may still have children. */
  parents: string[]
}

/** The rest of a large commit of Better Auth. Only the adapter calls its methods. */
export class AuthSweep extends Actor<Sweep> {
  static readonly actorName = 'AuthSweep'
  /** @internal */
  static readonly options = { transactions: ['step'], retry: { attempts: Number.POSITIVE_INFINITY } } as const
  override state: Sweep = { writes: [], patches: [], parents: [] }

  /** @internal */
  start(sweep: Sweep): void {
    this.state = sweep
    this.#continueAfter(TAKE_OVER_MS)
  }

  /** @internal Gives false when nothing is left. */
  async step(pauseMs: number): Promise<boolean> {
    const { writes, parents } = this.state
    const deleted = await (writes.length > 0 ? this.#write() : this.#releaseChildren())
    parents.push(...deleted.filter((incarnation) => incarnation !== undefined))
    const hasMore = writes.length + parents.length > 0
    if (hasMore) this.#continueAfter(pauseMs)
    else this.context.deleteSelf()
    return hasMore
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
