// Everything that commands use of their process, so that tests can replace it.

import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import type { ControlClient } from '../../node/control/client.ts'

/** The terminal and the process. */
export interface Io {
  out(text: string): void
  err(text: string): void
  /** True if stdout is a terminal, so that a person is reading. */
  readonly isTty: boolean
  /** The same for stderr. */
  readonly isErrTty: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** Calls the listener at SIGINT and SIGTERM instead of the default action. Returns the function that ends that. */
  onSignal(listener: (signal: string) => void): () => void
  /** Ends the process at once. */
  exit(code: number): void
}

/** The parts of the package that commands use. Tests replace them. */
export interface Services {
  createNode(options: NodeOptions): Promise<MeshNode>
  control(dataDir: string): ControlClient
}

export function processIo(): Io {
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    isTty: process.stdout.isTTY === true,
    isErrTty: process.stderr.isTTY === true,
    env: process.env,
    cwd: process.cwd(),
    onSignal(listener) {
      process.on('SIGINT', listener)
      process.on('SIGTERM', listener)
      return () => {
        process.off('SIGINT', listener)
        process.off('SIGTERM', listener)
      }
    },
    exit: (code) => process.exit(code),
  }
}
