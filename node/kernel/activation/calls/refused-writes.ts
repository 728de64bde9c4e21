// The writes of apps that an actor has refused for lack of room, until a record has them.
//
// An app calls `set(1)` and at once `set(2)`. The mailbox is full for the first, and has room for the second. The host records the
// second, and crashes before either answer has left. The app asks the next host for both, which must not run `set(1)` now.
//
// - [refusals-go-first] A write's first record follows one with the numbers of its caller's earlier writes that were refused. All
//   those numbers share one entry of the call table, because an overloaded actor has no time for a record for each.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { type CallerId, isBoot } from '../../../../mesh/ids.ts'
import { MeshError } from '../../../api/errors.ts'
import { type Answer, type CallFrame, refusal } from '../../messages/frames.ts'

/** Begins the path of the entry, which goes on with the numbers. The entry has the highest of them, and so outlasts them all. */
const REFUSED = '!refused'

export class RefusedWrites {
  /** By caller, the methods of its refused calls by their numbers. */
  readonly #callers = new Map<CallerId, Map<number, string>>()

  add({ id: { caller, n, path }, method, lowWaterMarks, transaction }: CallFrame): void {
    // Sends and nested calls are made again under their IDs, and so is the call of a transaction.
    if (path !== '' || !isBoot(caller) || transaction !== undefined) return
    const calls = this.#callers.getOrInsertComputed(caller, () => new Map())
    for (const earlier of calls.keys()) {
      if (earlier >= lowWaterMarks.own) break
      calls.delete(earlier) // The caller has that refusal.
    }
    calls.set(n, method)
  }

  /** Call it in the turn of the write `frame`, before anything of that write is recorded [refusals-go-first]. */
  recordBefore({ id }: CallFrame, log: ActorLog, reads: ReadonlySet<string>): void {
    const { caller } = id
    const calls = this.#callers.get(caller)
    if (calls === undefined) return
    const earlier = [...calls].filter(([n]) => n < id.n)
    for (const [n] of earlier) calls.delete(n)
    if (calls.size === 0) this.#callers.delete(caller)
    const isOpen = (n: number): boolean => log.calls.lookup({ caller, n, path: '' }).kind === 'new'
    const writes = new Map(earlier.filter(([n, method]) => !reads.has(method) && isOpen(n)))
    const numbers = [...writes.keys()]
    if (numbers.length === 0) return
    const method = writes.values().next().value
    const entry = {
      caller,
      n: numbers.reduce((a, b) => Math.max(a, b)),
      path: [REFUSED, ...numbers].join(' '),
    }
    const settled = { ...entry, lowWaterMarks: { own: 0, all: 0 }, result: new Uint8Array() }
    log.commit(undefined, settled, [], false, `#threw ${method}`)
  }
}

/** The refusal for the retry of a write that a lost host has refused. Undefined for any other call. */
export function earlierRefusal(log: ActorLog, { id, lost, actor, method }: CallFrame): Answer | undefined {
  if (!lost || id.path !== '') return undefined
  const names = (path: string): boolean => path.startsWith(REFUSED) && path.split(' ').includes(String(id.n))
  if (!log.calls.pathsFrom(id).some(names)) return undefined
  const message = `${actor} had no room for this call of ${method}, and a later write of its caller has taken effect. Make a new call, if it is still wanted`
  return refusal(new MeshError('OVERLOADED', message))
}
