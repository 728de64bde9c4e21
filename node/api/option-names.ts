// Checks that options say what their author meant.
//
// - [undefined-opens-nothing] An option that restricts something may be left out, but is never undefined or null. Otherwise
//   `lte: user.clearance` shows every row to a user who has none.

import { inspect } from 'node:util'
import { MAX_TIMEOUT_MS } from '../ports/timing.ts'
import { type InMilliseconds, lengthOf } from './durations.ts'
import { MeshError } from './errors.ts'

export type OptionRule = readonly [isRight: (value: unknown) => boolean, wanted: string]

/** The text 'false', as from the environment, would count as true. */
export const FLAG: OptionRule = [(value) => typeof value === 'boolean', 'true or false']
export const TEXT: OptionRule = [(value) => typeof value === 'string', 'a string']
export const FUNCTION: OptionRule = [(value) => typeof value === 'function', 'a function']
export const SIGNAL: OptionRule = [
  (value) => typeof (value as AbortSignal | null)?.addEventListener === 'function',
  'an AbortSignal, such as controller.signal or AbortSignal.timeout(5000)',
]

const badInput = (text: string): Error => new MeshError('BAD_INPUT', text)

/** The milliseconds of a `Temporal.Duration`, and any other value as it is. Throws BAD_INPUT for months and years. */
export const millisecondsOf = <Given>(given: Given, what: string): InMilliseconds<Given> =>
  lengthOf(given, what, badInput)

/** No timer lasts longer, and a larger number is usually a deadline, such as `Date.now() + 5000`. */
export const TIMEOUT: OptionRule = [
  (value) => {
    const ms = millisecondsOf(value, 'timeoutMs')
    return typeof ms === 'number' && ms > 0 && (ms <= MAX_TIMEOUT_MS || ms === Infinity)
  },
  `a duration in milliseconds, above 0 and at most ${MAX_TIMEOUT_MS} (24 days), or Infinity for the longest`,
]

/**
 * Like {@link checkNames}, and checks each value that is not undefined. `true` stands for an option whose value is checked
 * where it is used. The message shows the value, so a secret must have no rule.
 */
export function checkOptions(
  given: object,
  rules: Readonly<Record<string, OptionRule | true>>,
  where: string,
): void {
  checkNames(given, rules, where)
  for (const [name, value] of Object.entries(given)) {
    const rule = rules[name]!
    if (value === undefined || rule === true) continue
    const [isRight, wanted] = rule
    if (!isRight(value))
      throw new MeshError('BAD_INPUT', `${where}.${name} is ${inspect(value, { depth: 0 })}: give ${wanted}`)
  }
}

/** Throws BAD_INPUT for an unknown name, because a mistyped option would do nothing. `where` prefixes the name. */
export function checkNames(given: object, known: object, where: string): void {
  // A number, a signal or a promise in the place of the options has no names, so it would pass as no options at all.
  const kind = Object.prototype.toString.call(given).slice('[object '.length, -1)
  if (kind !== 'Object' && kind !== 'Module')
    throw new MeshError(
      'BAD_INPUT',
      `${where} is of type ${kind}: give an object with some of ${Object.keys(known).sort().join(', ')}`,
    )
  for (const name of Object.keys(given))
    if (!Object.hasOwn(known, name))
      throw new MeshError(
        'BAD_INPUT',
        `${where}.${name} does not exist. The options are ${Object.keys(known).sort().join(', ')}`,
      )
}

/** [undefined-opens-nothing]. Throws BAD_INPUT. `without` says what follows if such an option is left out. */
export function checkDefined(given: object, names: readonly string[], where: string, without: string): void {
  for (const name of names) {
    const value: unknown = Reflect.get(given, name)
    if (value === null || (value === undefined && name in given))
      throw new MeshError(
        'BAD_INPUT',
        `${where}.${name} is ${value}. Give it a value, or leave it out ${without}, as in { ...(isWanted && { ${name} }) }`,
      )
  }
}
