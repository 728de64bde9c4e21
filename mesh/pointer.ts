// The pointer: the newest chosen registry term that this store knows. It only moves forward [pointer-never-goes-back],
// only to chosen successors, and is on disk before any answer that relies on it [sync-before-reply].
//
// - [pointer-follows-lineage] It moves only to a descendant. Two histories that have forked make two meshes, which are
//   never merged (ADR 0009).
// - [store-knows-all-ancestors] It is stored together with all its ancestors. So any peer can show one that was away, for
//   however long, that the mesh continues its history.

import type { Env } from './env.ts'
import type { PeerId } from './ids.ts'
import { invariant } from './invariant.ts'
import { asSigned, continued, firstNamed } from './lineage.ts'
import type { Ancestor, Pointer, StoreHardState } from './log-types.ts'
import { OLDEST_VERSION } from './versions.ts'

/** Positive if `a` is newer than `b`. Both must belong to one lineage. */
export function comparePointers(a: Pointer, b: Pointer | undefined): number {
  return b === undefined ? 1 : a.term - b.term
}

export class PointerStore {
  readonly #env: Env
  readonly #changed: (pointer: Pointer, before: Pointer | undefined) => void
  #current: Pointer | undefined
  #ancestors: readonly Ancestor[]
  /** The newest pointer that is being written, and the callbacks that wait for it. */
  #writing: { pointer: Pointer; waiting: (() => void)[] } | undefined

  constructor(
    env: Env,
    stored: Pick<StoreHardState, 'pointer' | 'ancestors'>,
    changed: (pointer: Pointer, before: Pointer | undefined) => void,
  ) {
    this.#env = env
    this.#current = stored.pointer
    this.#ancestors = stored.ancestors ?? []
    invariant(
      this.#ancestors.length === (stored.pointer?.lineage.depth ?? 0),
      'a pointer is stored with its ancestors',
    )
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

  /** All ancestors of the newest pointer, oldest first. */
  get ancestors(): readonly Ancestor[] {
    return this.#ancestors
  }

  /** The pointer is newer, and has ancestors that neither it names nor this store knows. */
  lacksAncestorsOf(pointer: Pointer): boolean {
    return comparePointers(pointer, this.newest) > 0 && firstNamed(pointer.lineage) > this.#ancestors.length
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
    if (this.lacksAncestorsOf(pointer)) return
    const { lineage } = pointer
    const added = lineage.ancestors.slice(this.#ancestors.length - firstNamed(lineage)) // [store-knows-all-ancestors]
    this.#write({ ...pointer, lineage: asSigned(lineage) }, added, then)
  }

  #write(pointer: Pointer, ancestors: readonly Ancestor[], then: () => void): void {
    this.#ancestors = this.#ancestors.concat(ancestors)
    const mark = this.newest === undefined && { meshVersion: OLDEST_VERSION } // [mark-with-first-pointer]
    const write = { pointer, waiting: [then] }
    this.#writing = write
    this.#env.persist({ pointer, ancestors, ...mark }, () => {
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
