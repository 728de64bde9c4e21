// References to actors as values. A stored reference only says which actor it means. The reader makes it usable again, so
// every decoder passes a function for that.
//
// - [options-never-travel] A reference with an option that changes what a call does is refused as a value (checked.ts). Its reader
//   would call without the option: twice in spite of an `idempotencyKey`, or creating an actor in spite of `mustExist`.

import { NoValue } from '../cbor-reader.ts'
import { isBytes } from '../realms.ts'

/**
 * The actor that a reference means. `init`: the encoded arguments of its constructor, in case a call through the reference
 * creates it.
 */
export interface Referent {
  readonly type: string
  readonly name: string
  readonly init: Uint8Array
}

export type MakeRef = (referent: Referent) => unknown

export const REFERENT = Symbol('referent')
export const OPTIONS = Symbol('options')
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** All references are instances of this class, so that the codec and drafts treat each as one value. */
export class Reference {
  readonly [REFERENT]!: Referent
  /** The options of the reference's calls. Only the proxy of a usable reference has them. */
  declare readonly [OPTIONS]?: object

  constructor(referent: Referent) {
    Object.defineProperty(this, REFERENT, { value: referent })
    Object.freeze(this)
  }

  [INSPECT](): string {
    return `[actor ${this[REFERENT].type}/${this[REFERENT].name}]`
  }
}

/** Text that is equal for all references to one actor, whatever their options and their constructor's arguments. */
export const actorOf = ({ [REFERENT]: { type, name } }: Reference): string => `${type}/${name}`

/** The options that only say how long the holder of a reference waits. They change no call's effect, and stay behind. */
const OF_HOLDER: readonly string[] = ['timeoutMs', 'signal']

/** The names of the options that the reference must not lose as a value. `undefined` and `false` are the defaults. */
export const optionNamesOf = ({ [OPTIONS]: options = {} }: Reference): readonly string[] =>
  Object.entries(options).flatMap(([name, value]) =>
    value === undefined || value === false || OF_HOLDER.includes(name) ? [] : name,
  )

/** What the codec writes after `REFERENCE_TAG`. */
export function contentOf(reference: Reference): readonly unknown[] {
  const { type, name, init } = reference[REFERENT]
  return init.length === 0 ? [type, name] : [type, name, init]
}

/** No actor has a name with half of a surrogate pair. */
const isName = (value: unknown): value is string => typeof value === 'string' && value.isWellFormed()

/** Reads the result of {@link contentOf}. Throws for other content. */
export function referentOf([type, name, init = new Uint8Array()]: readonly unknown[]): Referent {
  if (!isName(type) || !isName(name) || !isBytes(init))
    throw new NoValue('a reference to an actor that names none')
  return { type, name, init }
}
