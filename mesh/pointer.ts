// The pointer: the newest chosen registry term that this store knows. It only moves forward (protocol I12), only to
// chosen successors, and is on disk before any answer that relies on it (guarantees R2).
//
// P1 it moves only within one line of descent: the same mesh, with every rescue that this store knows. Two rescues that
//    did not know of each other make two meshes, which are never merged (ADR 0009).

import type { Env } from './env.ts'
import type { PeerId } from './ids.ts'
import type { Pointer } from './log-types.ts'

/** Positive if `a` is newer than `b`. Both must belong to one line. */
export function comparePointers(a: Pointer, b: Pointer | undefined): number {
  return b === undefined ? 1 : a.term - b.term
}

/** True if one of them descends from the other (P1). */
function ofOneLine(a: Pointer, b: Pointer): boolean {
  const [shorter, longer] = a.rescues.length < b.rescues.length ? [a, b] : [b, a]
  return a.meshId === b.meshId && shorter.rescues.every((key, index) => longer.rescues[index] === key)
}

export class PointerStore {
  readonly #env: Env
  readonly #changed: (pointer: Pointer, before: Pointer | undefined) => void
  #current: Pointer | undefined
  /** The newest pointer that is being written, and the callbacks that wait for it. */
  #writing: { pointer: Pointer; waiting: (() => void)[] } | undefined

  constructor(
    env: Env,
    stored: Pointer | undefined,
    changed: (pointer: Pointer, before: Pointer | undefined) => void,
  ) {
    this.#env = env
    this.#current = stored
    this.#changed = changed
  }

  /** The newest pointer that is on disk. */
  get current(): Pointer | undefined {
    return this.#current
  }

  /** A newer one is on its way to the disk. */
  get isMoving(): boolean {
    return this.#writing !== undefined
  }

  /** Sends the newest pointer. */
  sendTo(peer: PeerId): void {
    if (this.#current) this.#env.send(peer, { kind: 'pointer', pointer: this.#current })
  }

  /** False if this store can never follow the pointer (P1). */
  accepts(pointer: Pointer): boolean {
    const known = this.#writing?.pointer ?? this.#current
    return known === undefined || ofOneLine(pointer, known)
  }

  /** The first pointer has arrived, and is not on disk yet. */
  get isFirstUnderWay(): boolean {
    return this.#current === undefined && this.#writing !== undefined
  }

  /** Stores a chosen pointer if it is newer; `then` runs when this or a newer one is on disk. */
  adopt(pointer: Pointer, then: () => void = () => {}): void {
    if (!this.accepts(pointer)) return
    if (comparePointers(pointer, this.#current) <= 0) return then()
    if (this.#writing && comparePointers(pointer, this.#writing.pointer) <= 0) {
      this.#writing.waiting.push(then)
      return
    }
    const write = { pointer, waiting: [then] }
    this.#writing = write
    this.#env.persist({ pointer }, () => {
      const before = this.#current
      if (comparePointers(pointer, before) > 0) {
        this.#current = pointer
        this.#changed(pointer, before)
      }
      if (this.#writing === write) this.#writing = undefined
      for (const waiting of write.waiting) waiting()
    })
  }
}
