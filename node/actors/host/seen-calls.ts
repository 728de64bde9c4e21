// A host's memory of the calls that reached it. The highest number of each caller often proves that a refused call was
// not executed before. The attempts that have ended keep a late copy of their frame from running.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { type CallerId, isBoot } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { Recent } from '../call/cancellation.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'

/** Copies of a frame arrive within moments of each other. So it is enough to remember the newest attempts that have ended. */
const MAX_ENDED = 10_000

export class SeenCalls {
  readonly #newest = new Map<CallerId, number>()
  readonly #ended = new Recent<Answer | 'cancelled'>(MAX_ENDED)

  /** The attempt must not begin here any more: its caller has abandoned it, or got the answer "not executed". */
  end(token: string, how: Answer | 'cancelled'): void {
    this.#ended.add(token, how)
  }

  endOf(token: string): Answer | 'cancelled' | undefined {
    return this.#ended.get(token)
  }

  add({ id: { caller, n } }: CallFrame): void {
    if (isBoot(caller) && n > (this.#newest.get(caller) ?? 0)) this.#newest.set(caller, n)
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
