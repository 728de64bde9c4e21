// Reads and checks the `everyMs` and `pacesMessages` of a class's methods.

import { inspect } from 'node:util'
import { MeshError } from '../../api/errors.ts'
import { millisecondsOf } from '../../api/option-names.ts'
import { optionsOf } from '../../kernel/type/class-options.ts'
import type { Declaration } from '../../kernel/type/known-types.ts'
import { type TypeInfo, takesConnections } from '../../kernel/type/type-info.ts'
import { defaultLimits } from '../../limits/runtime-limits.ts'

/** A day. For a longer interval, an object would hardly live long enough. */
const MOST_MS = 24 * 3600_000

export interface DeclaredInterval {
  readonly method: string
  readonly everyMs: number
  readonly pacesMessages: boolean
}

type DeclaredIntervals = readonly DeclaredInterval[]

const known = new WeakMap<TypeInfo, DeclaredIntervals>()

/** Throws a BAD_INPUT error that names the class and the cause. */
export function intervalsOf(info: TypeInfo): DeclaredIntervals {
  const intervals = known.get(info) ?? checkedPacing(info, checked(info))
  known.set(info, intervals)
  return intervals
}

/** Other peers need not know the intervals. */
export const declaredIntervals: Declaration = (info) => {
  intervalsOf(info)
  return {}
}

function checked({ name, type, idleMs = defaultLimits.idleMs }: TypeInfo): DeclaredIntervals {
  const { methods = {} } = optionsOf(name, type)
  return Object.entries(methods).flatMap(([method, { everyMs: every, pacesMessages = false }]) => {
    const everyMs = millisecondsOf(every, `${name}.options.methods.${method}.everyMs`)
    if (everyMs === undefined) return []
    const refusal = (reason: string): MeshError =>
      new MeshError(
        'BAD_INPUT',
        `${name}.options.methods.${method}.everyMs is ${inspect(everyMs)}, but ${reason}`,
      )
    if (!(typeof everyMs === 'number' && everyMs >= 1 && everyMs <= MOST_MS))
      throw refusal(`must be from 1 to ${MOST_MS} milliseconds`)
    if (idleMs > 0 && everyMs > idleMs)
      throw refusal(
        `an idle actor falls asleep after ${idleMs} ms (idleMs), so the interval would not go on. Use an alarm, which wakes its actor: this.schedule.every(${everyMs}, this.${method}). Or raise idleMs`,
      )
    return [{ method, everyMs, pacesMessages }]
  })
}

function checkedPacing(info: TypeInfo, intervals: DeclaredIntervals): DeclaredIntervals {
  const pacing = intervals.filter(({ pacesMessages }) => pacesMessages).map(({ method }) => method)
  if (pacing.length > 1)
    throw new MeshError(
      'BAD_INPUT',
      `${info.name}.options.methods has pacesMessages for ${pacing.join(' and ')}, but messages can wait for only one interval. Give the others pacesMessages: false`,
    )
  if (pacing.length > 0 && !takesConnections(info))
    throw new MeshError(
      'BAD_INPUT',
      `${info.name}.options.methods.${pacing[0]} has pacesMessages, but ${info.name} takes no connections, and calls never wait. Give the class the method onMessage(connection, message), or remove pacesMessages`,
    )
  return intervals
}
