// The numbers of this peer's own calls, and the low-water marks that they carry, by which hosts know which results to
// forget (call-table.ts).

import type { CallId, CallLowWaterMarks } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'

/** A call that is open for this long may stay open for hours, so the numbers above it are confirmed as a range. */
const OLD_MS = 5000

/** Identifies a call, wherever it is sent. */
export interface CallIdentity {
  readonly id: CallId
  /** Returns the current low-water marks. It is called for each frame, so a retry carries newer marks. */
  readonly lowWaterMarks: () => CallLowWaterMarks
  /** Nobody has sent a call with this ID before, although the ID is not one of this peer's own numbers. */
  readonly isNew?: boolean
  /** Call it when the call is answered or abandoned, to raise the low-water marks. Only for this peer's own numbers. */
  readonly settle?: () => void
}

export class CallNumbers {
  readonly #mesh: { readonly boot: BootId }
  #next = 1
  readonly #all = new Ascending()
  /** The highest number that has been open for `OLD_MS`. The `confirmed` range begins above it. */
  #old: AscendingNode | undefined
  /** The open numbers by target. Has only the actors with unanswered calls. */
  readonly #perActor = new Map<ActorKey, Ascending>()

  constructor(mesh: { readonly boot: BootId }) {
    this.#mesh = mesh
  }

  /** Opens the next number, for a call to `actor`. `now`: on the monotonic clock. */
  take(actor: ActorKey, now: number): CallIdentity & Required<Pick<CallIdentity, 'settle'>> {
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

  /** Lets hosts forget the results between `#old` and the next open number [keep-result-until-confirmed]. */
  #withRange(marks: CallLowWaterMarks): CallLowWaterMarks {
    if (this.#old === undefined) return marks
    const [from, to] = [this.#old.n + 1, this.#old.higher?.n ?? this.#next]
    return from < to ? { ...marks, confirmed: [from, to] } : marks
  }
}

export interface AscendingNode {
  readonly n: number
  /** When the number was added. 0 if the list's owner does not care. */
  readonly at: number
  lower: AscendingNode | undefined
  higher: AscendingNode | undefined
}

/** Open numbers in a linked list. A Set would rebuild its table all the time, and skip all deleted items to find its first. */
export class Ascending {
  #first: AscendingNode | undefined
  #last: AscendingNode | undefined

  get first(): AscendingNode | undefined {
    return this.#first
  }
  get lowest(): number | undefined {
    return this.#first?.n
  }

  /** Appends `n`, which should be higher than the numbers in the list. */
  add(n: number, at = 0): AscendingNode {
    const place: AscendingNode = { n, at, lower: this.#last, higher: undefined }
    if (this.#last === undefined) this.#first = place
    else this.#last.higher = place
    this.#last = place
    return place
  }

  remove(place: AscendingNode): void {
    const { lower, higher } = place
    invariant(lower !== undefined || place === this.#first, 'only a number in the list is removed')
    if (lower === undefined) this.#first = higher
    else lower.higher = higher
    if (higher === undefined) this.#last = lower
    else higher.lower = lower
    // With its links, a removed place in V8's old generation would keep all later places from being collected.
    place.lower = undefined
    place.higher = undefined
  }
}
