// The log of an app without a `logger`: only warnings and errors, in words, on stderr.

import { isError } from '../../checkpoint/realms.ts'
import type { ActorError } from '../api/errors.ts'
import type { Logger } from '../api/logger.ts'
import { withSourceLines } from '../loader/source-lines.ts'
import { logText } from '../ops/observe/printable.ts'
import { printError } from '../ports/console.ts'

const MAX_CAUSES = 8

/** The messages of an error and of its causes. */
function messageOf({ message, cause }: Partial<Error>, depth = 0): string {
  return isError(cause) && depth < MAX_CAUSES ? `${message}: ${messageOf(cause, depth + 1)}` : `${message}`
}

function print(first: object | string, text?: string): void {
  const { actor, err }: { actor?: string; err?: Partial<ActorError> | null } =
    typeof first === 'string' ? {} : first
  const why =
    typeof err?.message === 'string'
      ? { message: messageOf(err), stack: withSourceLines(`${err.remoteStack ?? err.stack}`) }
      : undefined
  printError(logText({ msg: typeof first === 'string' ? first : text, actor, err: why }))
}

export const defaultLog: Logger = { debug() {}, info() {}, warn: print, error: print, fatal: print }
