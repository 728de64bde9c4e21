// How often, and after which pauses, a method that throws is tried again for a send, an alarm or a step.

import type { RetryOptions } from '../../api/actor-options.ts'
import { MeshError } from '../../api/errors.ts'
import { checkNames, millisecondsOf } from '../../api/option-names.ts'
import { MAX_TIMEOUT_MS } from '../../ports/timing.ts'

export type RetryPolicy = Readonly<Record<keyof RetryOptions, number>>

/** Pauses of 1, 4, 16 and 64 seconds, because most outages that fail a method last only as long as a failover. */
export const DEFAULT_RETRY: RetryPolicy = { attempts: 5, delayMs: 1000, factor: 4, maxDelayMs: 3_600_000 }

/** `where` names the options in errors. Throws BAD_INPUT. */
export function retryPolicyOf(
  where: string,
  given: RetryOptions = {},
  defaults = DEFAULT_RETRY,
): RetryPolicy {
  if (typeof given !== 'object' || given === null)
    throw new MeshError('BAD_INPUT', `${where} is ${given}, but must be an object, such as { attempts: 10 }`)
  checkNames(given, DEFAULT_RETRY, where)
  const checked = (name: keyof RetryPolicy, most: number, usual = defaults[name]): number => {
    const option = given[name] ?? usual
    const value = name.endsWith('Ms') ? millisecondsOf(option, `${where}.${name}`) : option
    if (typeof value === 'number' && value >= 1 && value <= most) return value
    throw new MeshError('BAD_INPUT', `${where}.${name} is ${value}, but must be a number from 1 to ${most}`)
  }
  const delayMs = checked('delayMs', MAX_TIMEOUT_MS)
  return {
    attempts: Math.floor(checked('attempts', Number.POSITIVE_INFINITY)),
    delayMs,
    factor: checked('factor', 1000),
    maxDelayMs: checked('maxDelayMs', MAX_TIMEOUT_MS, Math.max(delayMs, defaults.maxDelayMs)),
  }
}

/** The pause after that many failed attempts, in milliseconds. */
export const pauseAfter = ({ delayMs, factor, maxDelayMs }: RetryPolicy, failures: number): number =>
  Math.min(maxDelayMs, delayMs * factor ** (failures - 1))
