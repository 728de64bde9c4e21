// A call's view of its actor's state: a draft that is discarded or becomes patches. The patches contain copies of the
// values that the method has assigned. So the method cannot change the state later through references that it kept.

import { isDeepStrictEqual } from 'node:util'
import { create, current, isDraft, type Patches } from 'mutative'
import { isTooDeep } from '../../../checkpoint/records/checked.ts'
import { checkUser, encode, encodeUser, memberPath } from '../../../checkpoint/records/codec.ts'
import { isPlain } from '../../../checkpoint/records/exact.ts'
import { applyPatches } from '../../../checkpoint/records/replay.ts'
import { StateError } from '../../api/errors.ts'
import type { CallState } from '../call/scope.ts'
import { MOST_FORGOTTEN } from './circles.ts'
import { moves } from './key-order.ts'
import { unviewed, Views } from './views.ts'

type Made = readonly [draft: object, finalize: () => readonly [object, Patches, Patches]]

export class Draft implements CallState {
  readonly #base: object
  readonly #views = new Views()
  /** Made when the method first uses its state. */
  #made: Made | undefined
  /** Set if the method has assigned another value to `this.state`. */
  #replaced: { readonly by: unknown } | undefined
  #isOver = false

  constructor(base: object) {
    this.#base = base
  }

  get #draft(): object {
    if (this.#made !== undefined) return this.#made[0]
    this.#made = create(this.#base, { enablePatches: true }) as Made
    if (this.#isOver) this.discard()
    return this.#made[0]
  }

  get state(): unknown {
    return this.#views.of(this.#replaced === undefined ? this.#draft : this.#replaced.by)
  }
  set state(value: unknown) {
    const by = unviewed(value)
    this.#replaced = by === this.#draft ? undefined : { by }
  }

  /** Whether anything was assigned so far. */
  isChanged(base: object): boolean {
    return this.#replaced !== undefined || current(this.#draft) !== base
  }

  /** Encodes the method's result, with the real values in place of drafts. Call it before {@link finish}. */
  encodeResult(result: unknown): Uint8Array {
    this.#views.refuseCircles()
    return encodeUser(this.#made === undefined ? result : undraft(result), 'result')
  }

  /**
   * Ends the draft. Returns the change as encoded patches, or undefined if there is none. Throws for values that cannot
   * be stored.
   */
  finish(base: object): Uint8Array | undefined {
    this.#views.refuseCircles()
    if (this.#replaced !== undefined) {
      const whole = undraft(this.#replaced.by)
      this.discard()
      return wholeState(whole)
    }
    if (this.#made === undefined) {
      this.discard()
      return undefined
    }
    const [next, patches] = this.#made[1]()
    if (this.#views.areBeyondPatches) return wholeState(next)
    for (const { steps } of this.#views.reordered ?? []) {
      if (!canApply(base, [...steps, 0])) return wholeState(next)
      const [before, after] = [base, next].map((state) => steps.reduce<unknown>(memberOf, state))
      if (after instanceof Set && holdsObjects(after)) return wholeState(next)
      for (const move of moves(steps, before, after)) patches.push(move as Patches[number])
    }
    if (patches.length === 0) return undefined
    if (!patches.every(({ path }) => canApply(base, path as readonly unknown[]))) return wholeState(next)
    const bytes = checkedBytes(patches)
    if (this.#views.haveMoved && !leadTo(next, base, patches)) return wholeState(next)
    return encode(
      patches.map(({ op, path, value }) =>
        op === 'remove' && value === undefined ? { op, path } : { op, path, value },
      ),
      bytes,
    )
  }

  /** Ends the draft. Later uses of any part of it throw. */
  discard(): void {
    this.#isOver = true
    try {
      this.#made?.[1]()
    } catch {
      // It has ended before, or cannot be finished. In both cases nobody uses it.
    }
  }
}

/** About the size of the patches' values. Throws for values that cannot be stored. */
function checkedBytes(patches: Patches): number {
  let bytes = 0
  for (const { path, value } of patches)
    if (typeof value !== 'number') bytes += checkUser(value, () => pathText(path as readonly unknown[]))
  return bytes
}

/** If a part of the state is in two places, mutative may report its new items twice. Replacing twice does no harm. */
const leadTo = (next: object, base: object, patches: Patches): boolean =>
  patches.every(({ op }) => op === 'replace') || isDeepStrictEqual(applyPatches(base, patches), next)

function wholeState(value: unknown): Uint8Array {
  if (typeof value !== 'object' || value === null) {
    throw new StateError(`state was set to ${String(value)}: it must stay an object`)
  }
  const bytes = checkUser(value, 'state')
  return encode([{ op: 'replace', path: [], value }], bytes)
}

/** Replaces drafts in a value by the real values. What holds none stays the object that it is. */
export const undraft = (value: unknown): unknown => new Undrafting().value(value)

class Undrafting {
  /** The containers around the present value. */
  readonly #above: object[] = []
  #containers = 0
  /** Those after the first {@link MOST_FORGOTTEN}, with what they became. Made on demand. */
  #known: Map<object, unknown> | undefined

  value(given: unknown): unknown {
    const value = unviewed(given)
    if (typeof value !== 'object' || value === null) return value
    if (isDraft(value)) return current(value)
    // Whoever encodes the value refuses both.
    if (this.#above.includes(value) || isTooDeep(this.#above.length)) return value
    if (++this.#containers <= MOST_FORGOTTEN) return this.#container(value)
    this.#known ??= new Map()
    if (!this.#known.has(value)) this.#known.set(value, this.#container(value))
    return this.#known.get(value)
  }

  #container(value: object): unknown {
    this.#above.push(value)
    const real = this.#copy(value)
    this.#above.pop()
    return real ?? value
  }

  /** Undefined if it holds no draft. */
  #copy(value: object): object | undefined {
    if (Array.isArray(value)) return this.#items(value)
    if (value instanceof Map) {
      const entries = this.#items([...value])
      return entries && new Map(entries as [unknown, unknown][])
    }
    if (value instanceof Set) {
      const items = this.#items([...value])
      return items && new Set(items)
    }
    const values = isPlain(value) ? this.#items(Object.values(value)) : undefined
    return values && Object.fromEntries(Object.keys(value).map((key, at) => [key, values[at]]))
  }

  /** Undefined if none holds a draft. */
  #items(items: readonly unknown[]): unknown[] | undefined {
    let real: unknown[] | undefined
    for (let at = 0; at < items.length; at++) {
      const item = items[at]
      if (typeof item !== 'object') continue
      const own = this.value(item)
      if (own === item) continue
      real ??= items.slice() // with its holes
      real[at] = own
    }
    return real
  }
}

/**
 * Whether a replay can find the place that a path names. It cannot if the path leads through a Set, or through a Map
 * key that is neither a string nor a number, because the replay has only an equal object. The few states with such
 * places are written whole.
 */
function canApply(base: object, path: readonly unknown[]): boolean {
  let at: unknown = base
  for (const [depth, key] of path.entries()) {
    const last = depth === path.length - 1
    if (at instanceof Set) return last && !holdsObjects(at)
    if (typeof key !== 'string' && typeof key !== 'number') return false
    if (!last && (key === 'constructor' || key === 'prototype')) return false
    at = memberOf(at, key)
  }
  return true
}

const memberOf = (value: unknown, key: unknown): unknown =>
  value instanceof Map
    ? value.get(key)
    : (value as Readonly<Record<string, unknown>> | undefined)?.[key as string]

/** Each patch of a Set asks. The Sets of a finished state never change. */
const withoutObjects = new WeakSet<ReadonlySet<unknown>>()

const holdsObjects = (set: ReadonlySet<unknown>): boolean => {
  if (withoutObjects.has(set)) return false
  for (const item of set) if (typeof item === 'object' && item !== null) return true
  withoutObjects.add(set)
  return false
}

function pathText(path: readonly unknown[]): string {
  let text = 'state'
  for (const key of path) text = typeof key === 'number' ? `${text}[${key}]` : memberPath(text, String(key))
  return text
}
