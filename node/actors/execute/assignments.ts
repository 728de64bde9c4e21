// The changes of a call that only replaces plain values at the top of its state: `this.state.count += 1`. They need no
// draft. If the method does anything else with its state, draft.ts makes one, and repeats these assignments there.

import type { Patches } from 'mutative'

/** The answer to a read that only a draft can give. */
export const NEEDS_DRAFT = Symbol('needs a draft')

/** With more of them, a draft finds them faster. */
const MOST_ASSIGNMENTS = 16

type Members = Readonly<Record<string, unknown>>

interface Assignment {
  readonly op: 'replace'
  readonly path: [key: string]
  value: unknown
}

/** A value with nothing inside that a draft would follow. */
const isLeaf = (value: unknown): boolean =>
  typeof value !== 'object' ? typeof value !== 'function' : value === null || ArrayBuffer.isView(value)

export class Assignments {
  readonly #base: Members
  readonly #made: Assignment[] = []

  constructor(base: object) {
    this.#base = base as Members
  }

  get(key: string | symbol): unknown {
    if (!this.#has(key)) return NEEDS_DRAFT
    const made = this.#find(key)
    const value = made === undefined ? this.#base[key] : made.value
    return isLeaf(value) ? value : NEEDS_DRAFT
  }

  /** False if only a draft can do that. */
  set(key: string | symbol, value: unknown): boolean {
    if (!this.#has(key) || !isLeaf(value) || this.#made.length === MOST_ASSIGNMENTS) return false
    const made = this.#find(key)
    if (made === undefined) this.#made.push({ op: 'replace', path: [key], value })
    else made.value = value
    return true
  }

  /** Without those that leave a member as it was. */
  patches(): Patches {
    return this.#made.filter(({ path, value }) => !Object.is(value, this.#base[path[0]]))
  }

  #has(key: string | symbol): key is string {
    return typeof key === 'string' && Object.hasOwn(this.#base, key)
  }

  #find(key: string): Assignment | undefined {
    for (const made of this.#made) if (made.path[0] === key) return made
    return undefined
  }
}
