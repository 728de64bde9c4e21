// Standard output of a command, whose exit code 0 has to mean that every byte has arrived.

import { fstatSync, fsyncSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'

/** A server keeps this much for a reader that has stalled, and drops further lines. */
const MOST_WAITING_BYTES = 16 * 1024 * 1024

const STDOUT = 1

export class OutputError extends Error {
  readonly code: 'OUTPUT_CLOSED' | 'OUTPUT_FAILED'

  constructor(cause: NodeJS.ErrnoException) {
    super(`the output is incomplete, because writing it has failed: ${cause.message}`, { cause })
    this.code = cause.code === 'EPIPE' ? 'OUTPUT_CLOSED' : 'OUTPUT_FAILED'
  }
}

/** A line that does not fit is dropped. bin/mesh.mjs ignores the errors of stderr. */
export function writeLogLine(to: NodeJS.WriteStream, line: string | Uint8Array): void {
  if (to.writableLength < MOST_WAITING_BYTES) to.write(line)
}

export class StandardOutput {
  /** The first error of a command's output. Nothing is written after it, so that the output has no hole. */
  failure: OutputError | undefined
  readonly #onFailure: () => void
  #isLog = false
  #written = Promise.resolve()

  constructor(onFailure: () => void) {
    this.#onFailure = onFailure
    process.stdout.on('error', this.#fail) // Also for what an app's module prints.
  }

  /** From now on, what cannot be written is dropped. */
  useAsLog(): void {
    this.#isLog = true
  }

  write(data: string | Uint8Array): void {
    const { stdout } = process
    if (this.failure !== undefined || data.length === 0) return
    if (this.#isLog) {
      writeLogLine(stdout, data)
    } else if (stdout instanceof Socket) {
      this.#written = new Promise((resolve) => stdout.write(data, (error) => resolve(this.#fail(error))))
    } else {
      // The stream that Node.js has for a file takes a partial write, as on a disk that fills up, for a whole one.
      this.#attempt(() => writeFileSync(STDOUT, data))
    }
  }

  /** Rejects with the `failure`. */
  async flushed(): Promise<void> {
    await this.#written
    if (this.failure !== undefined) throw this.failure
  }

  /** The same, and syncs a file to which the output was redirected. */
  synced(): Promise<void> {
    this.#attempt(() => fstatSync(STDOUT).isFile() && fsyncSync(STDOUT))
    return this.flushed()
  }

  #attempt(write: () => unknown): void {
    try {
      write()
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  readonly #fail = (error: Error | null | undefined): void => {
    if (!error || this.#isLog || this.failure !== undefined) return
    this.failure = new OutputError(error)
    setImmediate(this.#onFailure)
  }
}
