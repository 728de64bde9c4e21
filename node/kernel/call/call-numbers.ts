// The numbers of this peer's own calls, and the low-water marks that they carry, by which hosts know which results to
// forget (call-table.ts).

import type { CallId, CallLowWaterMarks } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import { Ascending, type Place } from './ascending.ts'

/** A call that is open for this long may stay open for hours, so the numbers above it are confirmed as a range. */
const OLD_MS = 5000

/** Identifies a call, wherever it is sent. */
export interface CallIdentity {
  readonly id: CallId
  /** Returns the current low-water marks. It is called at each sending. */
  readonly lowWaterMarks: () => CallLowWaterMarks
  /** Call it when the call is answered or abandoned, to raise the low-water marks. Only for this peer's own numbers. */
  readonly settle?: () => void
}

export class CallNumbers {
  readonly #mesh: { readonly boot: BootId }
  #next = 1
  readonly #all = new Ascending()
  /** The highest open number that is old. */
  #old: Place | undefined
  /** Only actors with unanswered calls. */
  readonly #perActor = new Map<ActorKey, Ascending>()

  constructor(mesh: { readonly boot: BootId }) {
    this.#mesh = mesh
  }

  /** For a new call to that actor. `now`: on the monotonic clock. */
  take(actor: ActorKey, now: number): Required<CallIdentity> {
    const n = this.#next++
    const own = this.#perActor.get(actor) ?? new Ascending()
    if (own.lowest === undefined) this.#perActor.set(actor, own)
    const amongAll = this.#all.add(n, now)
    const amongOwn = own.add(n)
    for (let next = this.#old?.higher ?? this.#all.first; next && next.at <= now - OLD_MS; next = next.higher)
      this.#old = next
    let isOpen = true
    return {
      id: { caller: this.#mesh.boot, n, path: '' },
      lowWaterMarks: () => this.#withRange({ own: own.lowest ?? n, all: this.#all.lowest ?? n }),
      settle: () => {
        if (!isOpen) return
        isOpen = false
        if (this.#old === amongAll) this.#old = amongAll.lower
        this.#all.remove(amongAll)
        own.remove(amongOwn)
        if (own.lowest === undefined) this.#perActor.delete(actor)
      },
    }
  }

  /** No number between two neighbours in the list is open [keep-result-until-confirmed]. */
  #withRange(marks: CallLowWaterMarks): CallLowWaterMarks {
    if (this.#old === undefined) return marks
    const [from, to] = [this.#old.n + 1, this.#old.higher?.n ?? this.#next]
    return from < to ? { ...marks, confirmed: [from, to] } : marks
  }
}
