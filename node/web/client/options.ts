// Checks the options of a client and of its calls. A page cannot load api/option-names.ts, and its errors are ClientErrors.

import { lengthOf } from '../../api/durations.ts'
import type { OptionRule } from '../../api/option-names.ts'
import { MAX_KEY } from '../http/protocol.ts'
import { badInput, ClientError, tooLarge } from './error.ts'
import type { ClientCallOptions, ClientOptions } from './types.ts'

type Rules<Options> = Readonly<Record<keyof Options, OptionRule | true>>

export const CLIENT_OPTIONS: Rules<ClientOptions> = {
  url: true,
  token: [(value) => typeof value === 'string' || typeof value === 'function', 'a string or a function'],
  transport: [(value) => value === 'websocket' || value === 'http', "'websocket' or 'http'"],
  versions: [
    (value) =>
      Object.getPrototypeOf(value) === Object.prototype &&
      Object.values(value as object).every((each) => Number.isSafeInteger(each) && each >= 0),
    'an object with a whole number for each type, such as { Account: 1 }',
  ],
}

const CALL_OPTIONS: Rules<ClientCallOptions> = {
  // It must fit into a header.
  idempotencyKey: [
    (value) => typeof value === 'string' && /^[!-~]+$/.test(value),
    `1 to ${MAX_KEY} ASCII characters without spaces`,
  ],
  timeoutMs: [
    (value) => {
      const ms = lengthOf(value, 'options.timeoutMs', badInput)
      return typeof ms === 'number' && ms > 0
    },
    'a number of milliseconds above 0',
  ],
  signal: [
    (value) => typeof (value as AbortSignal).addEventListener === 'function',
    'an AbortSignal, such as controller.signal',
  ],
}

/** Throws BAD_INPUT, which shows no value, because that may be a token. Null counts as missing, as from `localStorage`. */
export function checkOptions(given: object, rules: Rules<Record<string, unknown>>): void {
  const names = Object.keys(rules).join(', ')
  if (Object.prototype.toString.call(given) !== '[object Object]')
    throw badInput(`options must be an object with some of ${names}`)
  for (const [name, value] of Object.entries(given)) {
    const rule = rules[name]
    if (rule === undefined) throw badInput(`options.${name} does not exist. The options are ${names}`)
    if (value === undefined || value === null || rule === true) continue
    const [isRight, wanted] = rule
    if (!isRight(value)) throw badInput(`options.${name} must be ${wanted}`)
  }
}

/** The options after `with(more)`. Throws BAD_INPUT or TOO_LARGE. */
export function merged(options: ClientCallOptions, more: ClientCallOptions): ClientCallOptions {
  if ((more?.idempotencyKey?.length ?? 0) > MAX_KEY)
    throw new ClientError(tooLarge(`options.idempotencyKey has at most ${MAX_KEY} characters`))
  checkOptions(more, CALL_OPTIONS)
  return { ...options, ...more }
}
