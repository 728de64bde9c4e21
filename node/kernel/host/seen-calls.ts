// A host's memory of the calls that have reached it. The highest call number of each caller often proves that a refused call was
// not executed before. Ended attempts are kept, so that a late duplicate of their frame does not run.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { type CallerId, isBoot } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { BoundedMap } from '../call/cancellation.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'

/** Duplicates of a frame arrive close together, so the most recently ended attempts are enough. */
const MAX_ENDED = 10_000

export class SeenCalls {
  readonly #newest = new Map<CallerId, number>()
  readonly #ended = new BoundedMap<Answer | 'cancelled'>(MAX_ENDED)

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

  /** Drops the callers that the registry has forgotten. Their calls are held and never refused, so nobody asks {@link has}. */
  forget({ boots }: RegistryState): void {
    for (const caller of this.#newest.keys())
      if (isBoot(caller) && !boots.has(caller)) this.#newest.delete(caller)
  }
}
