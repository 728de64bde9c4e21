// The log of an app without a `logger`: only warnings and errors, in words, on stderr.

import { pino } from 'pino'
import type { Logger } from './api/logger.ts'
import { printable } from './printable.ts'

/** The fields of the node's own log entries, except figures. */
export interface LogLine {
  readonly msg?: string | undefined
  readonly actor?: string | undefined
  readonly err?: { readonly message?: string; readonly stack?: string } | undefined
}

export const defaultLog = (): Logger =>
  pino(
    { level: 'warn', base: null },
    { write: (line) => console.error(`actor-mesh: ${printable(inWords(JSON.parse(line)))}`) },
  )

/** One line for people: the actor, what happened, why, and where in the app's code. */
export function inWords({ msg, actor, err }: LogLine): string {
  const why = err?.message === msg ? undefined : err?.message
  const place = appFrame(err?.stack)
  return `${[actor, msg, why].filter(Boolean).join(': ')}${place ? ` (${place})` : ''}`
}

/** The innermost line of a stack that belongs neither to Node.js nor to a package, as `at Cart.add (file:///app/cart.js:9:11)`. */
const appFrame = (stack = ''): string | undefined =>
  stack
    .split('\n')
    .map((line) => line.trim())
    .find((line) => /^at .+:\d+:\d+\)?$/.test(line) && !/[(/ ]node:|node_modules/.test(line))
