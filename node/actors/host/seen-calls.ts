// A host's memory of the calls that reached it. The highest number of each caller often proves that a refused call was
// not executed before. The attempts that have ended keep a late copy of their frame from running. And
// attempts are numbered, too, which tells whether one came before or after the end of its actor.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { type ActorKey, type CallerId, isBoot } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { originOf } from '../../driver/request-ids.ts'
import { Recent } from '../call/cancellation.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'

/** Copies of a frame arrive within moments of each other. So it is enough to remember the newest attempts that have ended. */
const MAX_ENDED = 10_000
/** Every caller soon hears that an actor has ended. For an end that was forgotten, the present moment takes its place. */
const MAX_ENDS_OF_ACTORS = 256

/** For each process that has called, the place of its newest attempt that an actor here has received. */
type Attempts = Map<string, number>

export class SeenCalls {
  readonly #newest = new Map<CallerId, number>()
  readonly #ended = new Recent<Answer | 'cancelled'>(MAX_ENDED)
  readonly #attempts: Attempts = new Map()
  readonly #attemptsAtEnd = new Recent<{ readonly incarnation: number; readonly attempts: Attempts }>(
    MAX_ENDS_OF_ACTORS,
  )

  /** The attempt must not begin here any more: its caller has abandoned it, or got the answer "not executed". */
  end(token: string, how: Answer | 'cancelled'): void {
    this.#ended.add(token, how)
  }

  endOf(token: string): Answer | 'cancelled' | undefined {
    return this.#ended.get(token)
  }

  add({ id: { caller, n }, token }: CallFrame): void {
    if (isBoot(caller) && n > (this.#newest.get(caller) ?? 0)) this.#newest.set(caller, n)
    const { maker, place } = originOf(token)
    if (place > (this.#attempts.get(maker) ?? 0)) this.#attempts.set(maker, place)
  }

  /** No incarnation up to that one gets calls here any more. The first notice counts. */
  noteEnd(actor: ActorKey, incarnation: number): Attempts {
    const known = this.#attemptsAtEnd.get(actor)
    if (known !== undefined && known.incarnation >= incarnation) return known.attempts
    return this.#attemptsAtEnd.add(actor, { incarnation, attempts: new Map(this.#attempts) }).attempts
  }

  /** For an attempt whose incarnation has ended: true if it is newer than all that had arrived until then. */
  cameAfterEnd({ actor, incarnation, token }: CallFrame): boolean {
    const { maker, place } = originOf(token)
    return place > (this.noteEnd(actor, incarnation).get(maker) ?? 0)
  }

  /** False only if the call certainly did not arrive before. Callers count up, so a higher number than all before is new. */
  has({ caller, n, path }: CallId): boolean {
    return path !== '' || !isBoot(caller) || n <= (this.#newest.get(caller) ?? 0)
  }

  /** Calls of callers that the registry does not know are not refused, but wait. */
  forget({ boots }: RegistryState): void {
    for (const caller of this.#newest.keys())
      if (isBoot(caller) && !boots.has(caller)) this.#newest.delete(caller)
  }
}
