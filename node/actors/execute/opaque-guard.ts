// A draft cannot notice changes inside Dates and typed arrays. If a method changed one in place, the state would change
// without a record, and an error would not undo it (guarantees G1, G4). So the guard keeps a copy of each. When a call
// ends, it finds such a change, undoes it, and lets the call fail with a message that says what to write instead.

import { INLINE_BYTES } from '../../../checkpoint/cbor-reader.ts'
import { isOpaque } from '../../../checkpoint/records/codec.ts'
import { StateError } from '../../api/errors.ts'

type Opaque = Date | ArrayBufferView

const bytesOf = (view: ArrayBufferView): Uint8Array =>
  view instanceof Uint8Array ? view : new Uint8Array(view.buffer, view.byteOffset, view.byteLength)

/** `Buffer.compare` would move short arrays out of V8's heap, which costs far more than a loop. */
function areEqual(bytes: Uint8Array, copy: Uint8Array): boolean {
  if (bytes.length > INLINE_BYTES || bytes.length !== copy.length) return Buffer.compare(bytes, copy) === 0
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== copy[at]) return false
  return true
}

/** The cost of checking one value. Comparing BYTES bytes costs 1. */
const costOf = (value: object): number => (ArrayBuffer.isView(value) ? 1 + value.byteLength / BYTES : 1)
const BYTES = 64

export class OpaqueGuard {
  /** Made on demand, because most states have no such value. */
  #copies: Map<Opaque, number | Uint8Array> | undefined
  /** The cost of the last walk through the state. */
  #walked = 0
  /** The cost of checking the values that were added since then. Some of them may have replaced others. */
  #added = 0
  /** The total cost of checks of added values. */
  #wasted = 0

  /** Watches the whole state: at the start, after it was replaced, and when checks of values that left the state cost too much. */
  reset(state: unknown): void {
    this.#copies = undefined
    this.#added = 0
    this.watch(state)
    this.#walked = this.#added
    this.#added = 0
    this.#wasted = 0
  }

  /** Checks of values that may have left the state have cost as much as a walk through the state. */
  get isWasteful(): boolean {
    return this.#wasted > this.#walked
  }

  /** Watches values that have become part of the state. */
  watch(value: unknown): void {
    if (typeof value !== 'object' || value === null) return
    this.#added += costOf(value)
    if (isOpaque(value)) {
      this.#copies ??= new Map()
      this.#copies.set(value, value instanceof Date ? value.getTime() : new Uint8Array(bytesOf(value)))
      return
    }
    if (value instanceof Map) {
      for (const [key, item] of value) {
        this.watch(key)
        this.watch(item)
      }
    } else if (value instanceof Set) for (const item of value) this.watch(item)
    else for (const item of Object.values(value)) this.watch(item)
  }

  /** If a value was changed in place, undoes that and throws StateError. */
  check(): void {
    if (this.#copies === undefined) return
    this.#wasted += this.#added
    let changed: Opaque | undefined
    for (const [value, copy] of this.#copies) {
      if (value instanceof Date) {
        if (Object.is(value.getTime(), copy)) continue
        value.setTime(copy as number)
      } else {
        if (areEqual(bytesOf(value), copy as Uint8Array)) continue
        bytesOf(value).set(copy as Uint8Array)
      }
      changed = value
    }
    if (changed === undefined) return
    throw new StateError(
      `a ${changed.constructor.name} in the state was changed in place, which the mesh can't notice. Assign a new one (this.state.x = new ${changed.constructor.name}(…))`,
    )
  }
}
