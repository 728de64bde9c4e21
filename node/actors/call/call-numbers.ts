// The numbers of this peer's own calls, and the floors that they carry, by which hosts know which results to forget
// (call-table.ts).

import type { CallFloors, CallId } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import { BusyMap } from './busy-map.ts'

/** Identifies a call, wherever it is sent. `floors` returns the present floors, and is called at each sending. */
export interface CallIdentity {
  readonly id: CallId
  readonly floors: () => CallFloors
}

export class CallNumbers {
  readonly #mesh: { readonly boot: BootId }
  #next = 1
  /** The lowest unanswered number, or the next one. An iterator would skip all deleted entries for each call. */
  #lowest = 1
  /** Unanswered numbers with their actors, ascending. */
  readonly #open = new BusyMap<number, ActorKey>()
  readonly #perActor = new BusyMap<ActorKey, Set<number>>()

  constructor(mesh: { readonly boot: BootId }) {
    this.#mesh = mesh
  }

  /** For a new call to that actor. */
  take(actor: ActorKey): CallIdentity {
    const n = this.#next++
    this.#open.set(n, actor)
    const numbers = this.#perActor.get(actor) ?? new Set()
    this.#perActor.set(actor, numbers.add(n))
    return { id: { caller: this.#mesh.boot, n, path: '' }, floors: () => this.#floors(actor) }
  }

  /** The call was answered or abandoned, so its caller will not ask again. */
  settle(n: number): void {
    const actor = this.#open.get(n)
    if (actor === undefined) return
    this.#open.delete(n)
    if (n === this.#lowest)
      this.#lowest = this.#open.get(n + 1) !== undefined ? n + 1 : (first(this.#open.keys()) ?? this.#next)
    const numbers = this.#perActor.get(actor)
    numbers?.delete(n)
    if (numbers?.size === 0) this.#perActor.delete(actor)
  }

  #floors(actor: ActorKey): CallFloors {
    return {
      own: first(this.#perActor.get(actor)) ?? this.#next,
      all: this.#lowest,
    }
  }
}

function first(numbers: Iterable<number> | undefined): number | undefined {
  for (const n of numbers ?? []) return n
  return undefined
}
