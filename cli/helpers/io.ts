// Everything that commands use of their process, so that tests can replace it.

import { createInterface } from 'node:readline'
import { isatty } from 'node:tty'
import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import type { ControlClient } from '../../node/ops/control/client.ts'
import { printableLines } from '../../node/ops/observe/printable.ts'
import { EXIT } from './exit-codes.ts'
import { type OutputError, StandardOutput, writeLogLine } from './standard-output.ts'

/** The terminal and the process. */
export interface Io {
  out(text: string): void
  err(text: string): void
  /** Resolves when stdout has taken all output. A slow pipe would fill the memory, and lose the rest at the exit. Rejects if it cannot. */
  flushed(): Promise<void>
  /** The same, and syncs a file to which stdout was redirected. */
  synced(): Promise<void>
  /** Writes to stdout unchanged, and settles like `flushed`. */
  bytes(bytes: Uint8Array): Promise<void>
  /** For a server: from now on, lines that cannot be written are dropped, and the command goes on. */
  useAsLog(): void
  /** Writes an escape sequence, by default to stdout. A command's `out` and `err` escape them. */
  steer(sequence: string, to?: 'out' | 'err'): void
  /** Resolves with the first line of standard input, or an empty text if there is none. */
  readLine(): Promise<string>
  /** All of standard input. */
  input(): AsyncIterable<Buffer> | Iterable<Buffer>
  /** True if stdout is a terminal, so that a person is reading. */
  readonly isTty: boolean
  /** The same for stderr. */
  readonly isErrTty: boolean
  /** A person can see a question on stderr, and answer it. */
  readonly isInteractive: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** Calls the listener at SIGINT, at SIGTERM and when stdout fails, instead of ending the process. Returns the function that ends that. */
  onSignal(listener: (signal: string) => void): () => void
  /** Ends the process at once. */
  exit(code: number): void
}

/** The parts of the package that commands use. Tests replace them. */
export interface CliServices {
  createNode(options: NodeOptions): Promise<MeshNode>
  control(dataDir: string): ControlClient
}

/** `exit` ends the process. It gets the error of stdout, if there was one. */
export function processIo(exit: (code: number, failure: OutputError | undefined) => void): Io {
  const listeners = new Set<(signal: string) => void>()
  // As with SIGPIPE, a command that listens cleans up first, and any other ends at once.
  const stdout = new StandardOutput(() => {
    if (listeners.size === 0) exit(EXIT.failed, stdout.failure)
    for (const listener of [...listeners]) listener('SIGPIPE')
  })
  const env = { ...process.env }
  // Programs that actors start must not inherit the secret.
  delete process.env['MESH_INVITE']
  return {
    out: (text) => stdout.write(text),
    err: (text) => writeLogLine(process.stderr, text),
    flushed: () => stdout.flushed(),
    synced: () => stdout.synced(),
    bytes(bytes) {
      stdout.write(bytes)
      return stdout.flushed()
    },
    useAsLog: () => stdout.useAsLog(),
    steer: (sequence, to) => (to === 'err' ? writeLogLine(process.stderr, sequence) : stdout.write(sequence)),
    async readLine() {
      const lines = createInterface({ input: process.stdin })
      const { value = '' } = await lines[Symbol.asyncIterator]().next()
      lines.close()
      return value
    },
    input: () => process.stdin,
    isTty: process.stdout.isTTY === true,
    isErrTty: process.stderr.isTTY === true,
    isInteractive: isatty(0) && isatty(2),
    env,
    cwd: process.cwd(),
    onSignal(listener) {
      listeners.add(listener)
      process.on('SIGINT', listener)
      process.on('SIGTERM', listener)
      return () => {
        listeners.delete(listener)
        process.off('SIGINT', listener)
        process.off('SIGTERM', listener)
      }
    },
    exit: (code) => exit(code, stdout.failure),
  }
}

/** Errors quote wrong arguments, and an invite in the wrong place is one. */
const INVITE = /\b(mesh\d+-)[\w-]{64,}/g

/** All output of commands passes here, so none of them can forget to sanitise untrusted text. */
export const guarded = (io: Io): Io => ({
  ...io,
  out: (text) => io.out(printableLines(text)),
  err: (text) => io.err(printableLines(text).replace(INVITE, '$1…')),
})
