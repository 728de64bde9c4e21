// Reads a type's checkpoint policy: whether the changes of each method are written before or after the answer.

import type { ActorOptions, CheckpointPolicy } from '../../api/actor-options.ts'
import { BadInputError } from '../../api/errors.ts'

/** Answered changes are written after this time or this many calls. If both are Infinity, the class calls `checkpoint` itself. */
export interface RelaxedLimits {
  readonly everyMs: number
  readonly everyCalls: number
}

/** The policy of a method. Undefined: each of its calls is written before it is answered. */
export type RelaxedOf = (method: string) => RelaxedLimits | undefined

/** Throws a BadInputError that names the class and the option. */
export function relaxedOf(type: string, input: ActorOptions, methods: ReadonlySet<string>): RelaxedOf {
  const { checkpoint = 'every-call', checkpointPerMethod = {} } = input
  const all = relaxed(`${type}.options.checkpoint`, checkpoint)
  const own = new Map<string, RelaxedLimits | undefined>()
  for (const [method, policy] of Object.entries(checkpointPerMethod)) {
    const option = `${type}.options.checkpointPerMethod`
    if (!methods.has(method))
      throw new BadInputError(`${option} names ${method}, which is not a method of ${type}`)
    own.set(method, relaxed(`${option}.${method}`, policy))
  }
  return (method) => (own.has(method) ? own.get(method) : all)
}

function relaxed(option: string, policy: CheckpointPolicy): RelaxedLimits | undefined {
  if (policy === 'every-call') return undefined
  if (policy === 'manual') return { everyMs: Number.POSITIVE_INFINITY, everyCalls: Number.POSITIVE_INFINITY }
  const wrong = new BadInputError(
    `${option} is ${JSON.stringify(policy)}: 'every-call', 'manual', or { everyMs, everyCalls } with one of them or both, whole numbers from 1`,
  )
  if (typeof policy !== 'object' || policy === null) throw wrong
  const { everyMs, everyCalls, ...rest } = policy
  const given = [everyMs, everyCalls].filter((value) => value !== undefined)
  if (given.length === 0 || Object.keys(rest).length > 0) throw wrong
  if (!given.every((value) => Number.isSafeInteger(value) && value >= 1)) throw wrong
  return { everyMs: everyMs ?? Number.POSITIVE_INFINITY, everyCalls: everyCalls ?? Number.POSITIVE_INFINITY }
}
