// Everything that commands use of their process, so that tests can replace it.

import { createInterface } from 'node:readline'
import { isatty } from 'node:tty'
import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import type { ControlClient } from '../../node/ops/control/client.ts'
import { printableLines } from '../../node/ops/observe/printable.ts'
import { exitNow } from '../../node/peer/platform/exit.ts'

/** The terminal and the process. */
export interface Io {
  out(text: string): void
  err(text: string): void
  /** Resolves when stdout has taken all output. A slow pipe would fill the memory, and lose the rest at the exit. */
  flushed(): Promise<void>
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
  /** Calls the listener at SIGINT and SIGTERM instead of the default action. Returns the function that ends that. */
  onSignal(listener: (signal: string) => void): () => void
  /** Ends the process at once. */
  exit(code: number): void
}

/** The parts of the package that commands use. Tests replace them. */
export interface CliServices {
  createNode(options: NodeOptions): Promise<MeshNode>
  control(dataDir: string): ControlClient
}

export function processIo(): Io {
  const env = { ...process.env }
  // Programs that actors start must not inherit the secret.
  delete process.env['MESH_INVITE']
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    flushed: () => new Promise((resolve) => process.stdout.write('', () => resolve())),
    steer: (sequence, to) => void (to === 'err' ? process.stderr : process.stdout).write(sequence),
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
      process.on('SIGINT', listener)
      process.on('SIGTERM', listener)
      return () => {
        process.off('SIGINT', listener)
        process.off('SIGTERM', listener)
      }
    },
    exit: exitNow,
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
