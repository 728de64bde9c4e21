// Reads the option `durability`: whether the changes of each method are written before or after the answer.

import type { ActorOptions, Durability } from '../../api/actor-options.ts'
import { MeshError } from '../../api/errors.ts'
import { millisecondsOf } from '../../api/option-names.ts'

/** Answered changes are written after this time or this many calls. If both are Infinity, the class calls `checkpoint` itself. */
export interface RelaxedLimits {
  readonly everyMs: number
  readonly everyCalls: number
}

export interface TypeDurability {
  /** The limits of a method. Undefined: each of its calls is written before it is answered. */
  readonly relaxed: (method: string) => RelaxedLimits | undefined
  /** The class, or one of its methods, has a relaxed durability. */
  readonly mayDefer: boolean
}

/** Throws a BAD_INPUT error that names the class and the option. */
export function durabilityOf(
  type: string,
  { durability = 'synced', methods = {} }: ActorOptions,
): TypeDurability {
  const ofClass = limitsOf(`${type}.options.durability`, durability)
  const own = new Map<string, RelaxedLimits | undefined>()
  for (const [method, entry] of Object.entries(methods))
    if (entry.durability !== undefined)
      own.set(method, limitsOf(`${type}.options.methods.${method}.durability`, entry.durability))
  return {
    relaxed: (method) => (own.has(method) ? own.get(method) : ofClass),
    mayDefer: [ofClass, ...own.values()].some((limits) => limits !== undefined),
  }
}

function limitsOf(option: string, durability: Durability): RelaxedLimits | undefined {
  if (durability === 'synced') return undefined
  if (durability === 'manual')
    return { everyMs: Number.POSITIVE_INFINITY, everyCalls: Number.POSITIVE_INFINITY }
  const wrong = new MeshError(
    'BAD_INPUT',
    `${option} is ${JSON.stringify(durability)}: 'synced', 'manual', or { everyMs, everyCalls } with one of them or both, whole numbers from 1`,
  )
  if (typeof durability !== 'object' || durability === null) throw wrong
  const { everyMs: every, everyCalls, ...rest } = durability
  const everyMs = millisecondsOf(every, `${option}.everyMs`)
  const given = [everyMs, everyCalls].filter((value) => value !== undefined)
  if (given.length === 0 || Object.keys(rest).length > 0) throw wrong
  if (!given.every((value) => Number.isSafeInteger(value) && value >= 1)) throw wrong
  return { everyMs: everyMs ?? Number.POSITIVE_INFINITY, everyCalls: everyCalls ?? Number.POSITIVE_INFINITY }
}
