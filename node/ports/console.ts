// What the library prints inside an app. Node.js ends a process whose `console` cannot write, as after the end of the log's
// reader, or on a full disk. A line of the library is dropped instead. The app's own lines are the app's concern.

import type { Writable } from 'node:stream'

const ignore = (): void => {}

/** For each stream, the number of writes whose errors may still come. */
const pending = new Map<Writable, number>()

/** Runs `write`, and ignores the errors of `stream` until that has taken or refused the text. */
function ignoringErrors(stream: Writable, write: () => void): void {
  const before = pending.get(stream) ?? 0
  if (before === 0) stream.on('error', ignore)
  pending.set(stream, before + 1)
  const release = (): void => {
    const left = pending.get(stream)! - 1
    pending.set(stream, left)
    if (left === 0) stream.off('error', ignore)
  }
  try {
    write()
  } finally {
    stream.write('', () => setImmediate(release)) // The event `error` follows the callback.
  }
}

export const printInfo = (text: string): void =>
  ignoringErrors(process.stdout, () => void process.stdout.write(`${text}\n`))

export const printError = (...values: unknown[]): void =>
  ignoringErrors(process.stderr, () => console.error(...values))
