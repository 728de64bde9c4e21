// Errors and warnings of testnets, for people.

import { crowding } from '../../testnet/crowding.ts'
import type { Io } from './io.ts'

/** Errors of a testnet contain a dump of every peer. Keeps only the first line as the message; the stack has the rest. */
export function withoutDump(error: unknown): unknown {
  if (!(error instanceof Error) || !error.message.includes('\n')) return error
  const short = new Error(`${error.message.split('\n')[0]} (--verbose shows what every peer saw)`, {
    cause: error,
  })
  return Object.assign(short, { stack: error.stack })
}

export function warnIfCrowded(io: Io, peers: number): void {
  const crowded = crowding(peers)
  if (crowded) io.err(`warning: ${crowded.warning}\n`)
}
