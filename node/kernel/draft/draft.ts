// A call's own view of its actor's state (ADR 0035). The call reads the stored state through views, which keep its changes
// to themselves (draft-part.ts). So a throw needs no undoing, and reads beside the call see nothing of it. At the end,
// the changes become a patch. That has copies of the values, so the method cannot change the state later through
// references that it kept.

import { types } from 'node:util'
import { encodeUser } from '../../../checkpoint/records/codec.ts'
import { type Binary, type Patch, patched } from '../../../checkpoint/records/patches.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { StateCopies, type StateCopy } from '../../../checkpoint/records/state-copies.ts'
import type { AnyRef } from '../../api/actor.ts'
import { StateError } from '../../api/errors.ts'
import type { CallScope, CallState } from '../call/scope.ts'
import { areEqual, difference, encodePatch, isLargeBinary, isObject } from './diff.ts'
import { ListPart } from './draft-list.ts'
import { leafCopy, type Part, partOf, patchOf, plain, type Whole } from './draft-part.ts'
import { CollectionPart, RecordPart } from './draft-table.ts'
import type { Footprint } from './footprint.ts'
import { Shield } from './inherited.ts'
import type { Deleted, UnknownFields } from './unknown-fields.ts'

const isView = (value: object): boolean => partOf(value) !== undefined

/**
 * By stored array, the copy of a read that is over. Comparing it takes a tenth of the time of a new one, with its garbage
 * collection. A call that may write gets none, because a late write of that read would be stored [ended-call-has-no-state].
 */
const spareCopies = new WeakMap<Binary, WeakRef<Binary>>()

export class Draft implements CallState, Whole {
  readonly #base: StateCopy
  /** The state of the last checkpoint. The views stay on `#base`, so the method may keep them. */
  #saved: StateCopy | undefined
  /** Made on demand. */
  #looks: (() => void)[] | undefined
  readonly #view: unknown
  #state: unknown
  readonly #unknown: UnknownFields | undefined
  /** Made on demand. */
  #deleted: Deleted | undefined
  /** Made on demand: its copies for {@link spareCopies}. */
  #borrowed: Map<Binary, Binary> | undefined
  /** A change will fail the call. */
  isRead = false
  adopt: Whole['adopt']
  /** The call to which the references in the state belong. */
  call: Pick<CallScope, 'own'> | undefined
  isOver = false
  readonly reads: Footprint | undefined
  readonly shield = new Shield(isView)

  /** Holds `base` until it ends. */
  constructor(base: StateCopy, reads?: Footprint, unknown?: UnknownFields) {
    this.#unknown = unknown
    this.reads = reads
    this.#base = base.hold()
    this.#view = this.see(base.state, undefined, undefined)
    this.#state = this.#view
  }

  /** `this.state` of the method, which may also assign it. */
  get state(): unknown {
    return this.#state === this.#view ? this.#view : this.shield.cover(this.#state)
  }

  set state(value: unknown) {
    this.#state = value
  }

  see(stored: object, parent: Part | undefined, key: unknown): unknown {
    if (Array.isArray(stored)) return new ListPart(stored, this, parent, key).view
    if (stored.constructor === Object) return new RecordPart(stored as never, this, parent, key).view
    if (stored instanceof Map || stored instanceof Set)
      return new CollectionPart(stored, this, parent, key).view
    if (stored instanceof Reference) return this.call?.own(stored as AnyRef & Reference) ?? stored
    if (!types.isDate(stored) && !types.isTypedArray(stored))
      return new RecordPart(stored as never, this, parent, key).view
    // No view can stand in for these, so the method gets a copy.
    const copy = this.isRead && isLargeBinary(stored) ? this.#borrow(stored) : leafCopy(stored)
    this.atEnd(() => {
      const isSame = types.isDate(stored)
        ? Object.is((copy as Date).getTime(), stored.getTime())
        : areEqual(stored, copy as Binary)
      if (!isSame) parent?.touch().add(key)
    })
    return copy
  }

  /** The code of the last read may have kept its copy, and changed or transferred it since. */
  #borrow(stored: Binary): Binary {
    const spare = spareCopies.get(stored)?.deref()
    spareCopies.delete(stored)
    const isIntact = spare?.length === stored.length && areEqual(stored, spare)
    const copy = isIntact ? spare : (leafCopy(stored) as Binary)
    this.#borrowed ??= new Map()
    this.#borrowed.set(stored, copy)
    return copy
  }

  noteDeleted(stored: object, key: unknown): void {
    if (this.#unknown === undefined) return
    this.#deleted ??= new Map()
    this.#deleted.set(stored, (this.#deleted.get(stored) ?? new Set()).add(key))
  }

  atEnd(look: () => void): void {
    this.#looks ??= []
    this.#looks.push(look)
  }

  /** Whether the call would have a record if it ended now. */
  get isChanged(): boolean {
    return this.#patch() !== undefined
  }

  #patch(): Patch | undefined {
    for (const look of this.#looks ?? []) look()
    const stored = this.#stored
    const patch = this.#saved ? difference(stored, plain(this.state)) : patchOf(stored, this.state)
    return this.#unknown ? this.#unknown.spare(stored, patch, this.#deleted) : patch // [keep-unknown-fields]
  }

  get #stored(): object {
    return (this.#saved ?? this.#base).state
  }

  encodeResult(result: unknown): Uint8Array {
    this.shield.lift()
    if (isObject(result)) for (const look of this.#looks ?? []) look()
    return encodeResult(result)
  }

  changeSoFar(): Uint8Array | undefined {
    return this.shield.without(() => this.#encodeChange())
  }

  #encodeChange(): Uint8Array | undefined {
    if (!isObject(this.state))
      throw new StateError(`state was set to ${String(this.state)}: it must stay an object`)
    const patch = this.#patch()
    return patch && encodePatch(this.#stored, patch)
  }

  saved(copy: StateCopy): void {
    this.#saved = copy
  }

  finish(): Uint8Array | undefined {
    this.shield.lift()
    const bytes = this.#encodeChange()
    this.discard()
    return bytes
  }

  /** Later uses of any of its views throw. */
  discard(): void {
    this.shield.lift()
    if (!this.isOver) this.#base.letGo()
    this.isOver = true
    if (this.#borrowed === undefined) return
    for (const [stored, copy] of this.#borrowed) spareCopies.set(stored, new WeakRef(copy))
    this.#borrowed = undefined
  }
}

/** Encodes what a method returns. */
export const encodeResult = (value: unknown): Uint8Array => encodeUser(plain(value), 'result')

/** A view through which code of the app can read a state, but not change it. `reads` gets what the code has read. */
export const viewOf = (state: object, reads?: Footprint): object =>
  new Draft(new StateCopies(state).newest, reads).state as object

/** A view of the state after the patch. It is valid until the state changes. */
export const stateAfter = (state: object, patch: Patch | undefined): object =>
  patch === undefined ? state : (patched(viewOf(state), patch) as object)
