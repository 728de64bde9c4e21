// The log of `mesh node`, which pino writes. With --json its lines are unchanged; otherwise people see the time and the
// message.

import { type Logger, pino } from 'pino'
import { shortId, withNames } from '../../mesh/peer-names.ts'
import { isResolved } from '../../node/ops/observe/lasting-warnings.ts'
import { inWords, type LogLine, printable } from '../../node/ops/observe/printable.ts'
import type { Io } from './io.ts'

const WARN = 40

export interface NodeLog {
  /** For the command's own messages. */
  readonly command: Logger
  /** For the node: only warnings, or everything with --verbose. */
  readonly library: Logger
}

/** A line that cannot be written is dropped, and the peer goes on. */
export function nodeLog(io: Io, options: { readonly json: boolean; readonly verbose: boolean }): NodeLog {
  io.useAsLog()
  const write = options.json ? (line: string) => io.out(line) : (line: string) => io.out(forPeople(line))
  const logger = pino({ level: options.verbose ? 'debug' : 'info', base: null }, { write })
  return {
    command: logger,
    library: logger.child({ from: 'node' }, { level: options.verbose ? 'debug' : 'warn' }),
  }
}

function forPeople(line: string): string {
  const { time, level, msg, actor, err, from, ...fields } = JSON.parse(line) as {
    time: number
    level: number
    from?: string
  } & LogLine &
    Record<string, unknown>
  const clock = new Date(time).toTimeString().slice(0, 8)
  // The node's own messages need the details from their fields. Those of the command are whole sentences.
  const text = from === 'node' ? inWords({ msg, actor, err }) : (msg ?? err?.message ?? '')
  const detail = from === 'node' && Object.keys(fields).length > 0 ? ` ${JSON.stringify(fields)}` : ''
  const mark = level >= WARN && !msg?.startsWith('warning') && !isResolved(msg ?? '') ? 'warning: ' : ''
  return `${clock}  ${mark}${withNames(`${printable(text)}${detail}`, shortId)}\n`
}
