// Reads and checks `options.intervals` of a class.

import { inspect } from 'node:util'
import { BadInputError } from '../../api/errors.ts'
import type { Declaration } from '../../kernel/type/known-types.ts'
import { optionsOf, type TypeInfo } from '../../kernel/type/type-info.ts'

/** A day. For a longer interval, an object would hardly live long enough. */
const MOST_MS = 24 * 3600_000

type DeclaredIntervals = readonly (readonly [method: string, everyMs: number])[]

const known = new WeakMap<TypeInfo, DeclaredIntervals>()

/** Throws a BadInputError that names the class and the cause. */
export function intervalsOf(info: TypeInfo): DeclaredIntervals {
  const intervals = known.get(info) ?? checked(info)
  known.set(info, intervals)
  return intervals
}

/** Other peers need not know the intervals. */
export const declaredIntervals: Declaration = (info) => {
  intervalsOf(info)
  return {}
}

function checked({ name, type, allMethods, readOnly, transactions }: TypeInfo): DeclaredIntervals {
  const { intervals = {} } = optionsOf(type)
  const wrong = (text: string): Error => new BadInputError(`${name}.options.intervals${text}`)
  if (typeof intervals !== 'object' || intervals === null || Array.isArray(intervals))
    throw wrong(` is ${inspect(intervals)}, but must have milliseconds by method, as in { _tick: 50 }`)
  const entries = Object.entries(intervals)
  for (const [method, everyMs] of entries) {
    if (!allMethods.has(method)) throw wrong(` names ${method}, which is not a method of ${name}`)
    if (readOnly.has(method)) throw wrong(` names ${method}, which is in readOnly. Take it out of that list`)
    if (transactions.has(method))
      throw wrong(` names ${method}, which is a transaction. Let another method start it, with a send`)
    if (typeof everyMs !== 'number' || !(everyMs >= 1 && everyMs <= MOST_MS))
      throw wrong(`.${method} is ${inspect(everyMs)}, but must be from 1 to ${MOST_MS} milliseconds`)
  }
  return entries
}
