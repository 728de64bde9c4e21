// The numbers of this peer's own calls, and the low-water marks that they carry, by which hosts know which results to
// forget (call-table.ts).

import type { CallId, CallLowWaterMarks } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import { Ascending } from './ascending.ts'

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
  /** Only actors with unanswered calls. */
  readonly #perActor = new Map<ActorKey, Ascending>()

  constructor(mesh: { readonly boot: BootId }) {
    this.#mesh = mesh
  }

  /** For a new call to that actor. */
  take(actor: ActorKey): Required<CallIdentity> {
    const n = this.#next++
    const own = this.#perActor.get(actor) ?? new Ascending()
    if (own.lowest === undefined) this.#perActor.set(actor, own)
    const amongAll = this.#all.add(n)
    const amongOwn = own.add(n)
    let isOpen = true
    return {
      id: { caller: this.#mesh.boot, n, path: '' },
      lowWaterMarks: () => ({ own: own.lowest ?? n, all: this.#all.lowest ?? n }),
      settle: () => {
        if (!isOpen) return
        isOpen = false
        this.#all.remove(amongAll)
        own.remove(amongOwn)
        if (own.lowest === undefined) this.#perActor.delete(actor)
      },
    }
  }
}
