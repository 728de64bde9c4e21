// Passes what a worker prints on to its peer's output.
//
// A worker does not inherit the peer's descriptors. Node.js would switch a shared pipe to blocking mode, and a slow reader of the
// log would then stop the whole peer.
//
// - [output-is-never-lost] A worker's writes block until the pipe has them (own-process.ts). The peer reads that pipe to its end,
//   also after the worker was killed, and when the peer's process exits.

import { readSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { Writable } from 'node:stream'

/** More than a pipe holds. A worker that still prints while its peer exits cannot hold the exit up. */
const LAST_BYTES = 1024 * 1024

/** The open pipes of workers, each with the peer's stream that gets its text. */
const relays = new Map<Socket, Writable>()

/** Unlike `pipe`, this adds no listeners to `to`, of which Node.js would warn with many workers. */
export function relayOutput(from: Socket, to: Writable): void {
  if (relays.size === 0) process.on('exit', relayRest)
  relays.set(from, to)
  from.on('data', (text: Buffer) => {
    const hasRoom = to.write(text, (error) => {
      // As with `console.log`, an output that nobody reads any more does not end the process.
      if (error && to.listenerCount('error') === 0) to.once('error', () => {})
      from.resume()
    })
    if (!hasRoom) from.pause()
  })
  from.on('close', () => {
    relays.delete(from)
    if (relays.size === 0) process.off('exit', relayRest)
  })
}

/** An app may call `process.exit` as soon as it has a worker's answer, before the event loop has read what that worker printed. */
function relayRest(): void {
  for (const [from, to] of relays) {
    while (from.read() !== null); // Emits what the stream has buffered.
    const rest = Buffer.allocUnsafe(LAST_BYTES)
    try {
      to.write(rest.subarray(0, readSync(Reflect.get(from, '_handle').fd, rest)))
    } catch {
      // The pipe is empty or closed. On Windows it has no descriptor.
    }
  }
}
