// The pointer: the newest chosen registry term that this store knows. It only moves forward [pointer-never-goes-back],
// only to chosen successors, and is on disk before any answer that relies on it [sync-before-reply].
//
// - [pointer-follows-lineage] It moves only to a descendant. Two histories that have forked make two meshes, which are
//   never merged (ADR 0048).

import type { Env } from './env.ts'
import type { PeerId } from './ids.ts'
import { invariant } from './invariant.ts'
import { continued } from './lineage.ts'
import type { Pointer } from './log-types.ts'

/** Positive if `a` is newer than `b`. Both must belong to one lineage. */
export function comparePointers(a: Pointer, b: Pointer | undefined): number {
  return b === undefined ? 1 : a.term - b.term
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

  /** A newer pointer is being persisted. */
  get isMoving(): boolean {
    return this.#writing !== undefined
  }

  /** Sends the newest pointer. */
  sendTo(peer: PeerId): void {
    if (this.#current) this.#env.send(peer, { kind: 'pointer', pointer: this.#current })
  }

  /** The newest pointer, on disk or on its way there. */
  get newest(): Pointer | undefined {
    return this.#writing?.pointer ?? this.#current
  }

  /** The first pointer has arrived, and is not on disk yet. */
  get isFirstUnderWay(): boolean {
    return this.#current === undefined && this.#writing !== undefined
  }

  /** Stores a chosen pointer if it is newer; `then` runs when this or a newer one is on disk. */
  adopt(pointer: Pointer, then: () => void = () => {}): void {
    if (this.newest && continued(pointer, this.newest) === 'forked') return // [pointer-follows-lineage]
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
      invariant(!before || comparePointers(before, this.#current) <= 0, 'the pointer only moves forward')
      invariant(comparePointers(pointer, this.#current) <= 0, 'a pointer is stored before it is relied on')
      if (this.#writing === write) this.#writing = undefined
      for (const waiting of write.waiting) waiting()
    })
  }
}
