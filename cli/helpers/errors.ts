// Errors as people see them: one line that says what to do, and with --verbose also the stack.

import { shortened } from '../../node/api/shortened.ts'
import { ControlError, errorToWire, type WireError } from '../../node/ops/control/wire.ts'
import type { NextStep } from './advice.ts'
import type { CommandRun } from './command.ts'
import { wrap } from './output.ts'

/** A wrong flag, argument or value. */
export class UsageError extends Error {
  readonly code = 'USAGE'

  constructor(message: string, options?: ErrorOptions) {
    super(shortened(message), options)
  }
}

/** The actors module cannot be used. */
export class ActorsModuleError extends Error {
  readonly code = 'ACTORS_MODULE'
}

/** Ctrl-C or SIGTERM has ended the command. The message says what has become of its work. */
export class InterruptedError extends Error {
  readonly nextSteps: readonly NextStep[]
  readonly code: string
  readonly executed: string | undefined

  constructor(
    message: string,
    nextSteps: readonly NextStep[],
    ofCall: { readonly code?: string; readonly executed?: string | undefined } = {},
  ) {
    super(message)
    this.nextSteps = nextSteps
    this.code = ofCall.code ?? 'INTERRUPTED'
    this.executed = ofCall.executed
  }
}

export interface ErrorView {
  readonly code: string
  /** The error on one line. */
  readonly line: string
  /** A method threw the error, so its code comes from the app and not from the mesh. */
  readonly thrown: boolean
  /** Set for the error of a call. */
  readonly executed?: string
  /** The actor in which the error was thrown. For an error of a nested call, that is not the actor that was called. */
  readonly actor?: string
  readonly stack?: string
}

interface ErrorFields {
  readonly code: string
  readonly message: string
  readonly executed?: string | undefined
  readonly actor?: string | undefined
}

/** The line on stderr with --json. */
export const errorJson = (error: ErrorFields): string => `${JSON.stringify({ error })}\n`

/** Says why the output lacks something. With --json, all reasons are one error. */
export function sayIncomplete(run: CommandRun, code: string, reasons: readonly string[]): void {
  if (run.options().json) run.io.err(errorJson({ code, message: reasons.join('; ') }))
  else for (const reason of reasons) run.io.err(wrap(reason, '  ', 'mesh: '))
}

export const oneLine = (text: string): string => text.replace(/\s*\n\s*/g, ' ').trim()

/** The stacks of the error, its causes and its inner errors. */
function stackOf({ stack, message, cause, errors = [] }: WireError): string | undefined {
  const behind = [...(cause === undefined ? [] : [cause]), ...errors]
  if (behind.length === 0) return stack
  return [stack ?? message, ...behind.map((each) => `caused by ${stackOf(each) ?? each.message}`)].join('\n')
}

export function viewError(error: unknown): ErrorView {
  const wire = error instanceof ControlError ? error.wire : errorToWire(error)
  const named = wire.className !== undefined && !wire.message.includes(wire.className)
  const line = oneLine(named ? `${wire.className}: ${wire.message}` : wire.message)
  const stack = stackOf(wire)
  return {
    code: wire.code,
    line,
    thrown: wire.className !== undefined,
    ...(wire.executed !== undefined && { executed: wire.executed }),
    ...(wire.actor !== undefined && { actor: wire.actor }),
    ...(stack !== undefined && { stack }),
  }
}
