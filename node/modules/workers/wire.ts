// Messages as bytes, for the pipes between a peer and its worker.
//
// A frame is: the number of parts · the length of each part (4 bytes each) · the parts. The first part is the message, serialized
// by V8. The others are its large byte arrays, which are written without a copy. Each array arrives in a buffer of its own.
//
// - [one-message-at-a-time] The promises that one message settles run before the next message is heard. Otherwise the answer of a
//   short read could wait behind a long computation that has come in the same batch.

import { readSync, writeSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import type { Readable, Writable } from 'node:stream'
import { setImmediate } from 'node:timers'
import { DefaultDeserializer, DefaultSerializer } from 'node:v8'
import { assertNotFreed, free } from '../../../checkpoint/owned-bytes.ts'
import { hold, letGo } from '../../../checkpoint/shared-buffers.ts'
import { afterMicrotasks } from '../../scheduling/after-microtasks.ts'
import { Fifo } from '../../scheduling/fifo.ts'

/** A smaller array costs less to copy than to write by itself. */
const LARGE_BYTES = 16 * 1024
const WORD_BYTES = 4
const NOTHING = new Uint8Array()
/** After hearing messages for this long, a process lets its timers and its other sockets run. */
const SLICE_MS = 5

class MessageWriter extends DefaultSerializer {
  readonly large: Uint8Array[] = []

  /** V8 calls this method for each typed array. */
  _writeHostObject(bytes: object): void {
    if (!(bytes instanceof Uint8Array)) throw new TypeError('only plain data can go to or from a worker')
    assertNotFreed(bytes)
    this.writeUint32(bytes.length)
    if (bytes.length < LARGE_BYTES) this.writeRawBytes(bytes)
    else this.large.push(bytes)
  }
}

class MessageReader extends DefaultDeserializer {
  readonly large = new Fifo<Uint8Array>()

  _readHostObject(): Uint8Array | undefined {
    const length = this.readUint32()
    return length < LARGE_BYTES ? new Uint8Array(this.readRawBytes(length)) : this.large.shift()
  }
}

/** The bytes of a frame, in order. All but the first are the large arrays of `message` themselves. */
export function frameOf(message: unknown): Uint8Array[] {
  const writer = new MessageWriter()
  writer.writeHeader()
  writer.writeValue(message)
  const body = writer.releaseBuffer()
  const words = [1 + writer.large.length, body.length, ...writer.large.map(({ length }) => length)]
  const first = Buffer.allocUnsafe(words.length * WORD_BYTES + body.length)
  for (const [at, word] of words.entries()) first.writeUInt32LE(word, at * WORD_BYTES)
  first.set(body, words.length * WORD_BYTES)
  return [first, ...writer.large]
}

/** Yields each array that has to be filled with the next bytes of a frame, and returns the message. */
function* parsing(): Generator<Uint8Array, unknown> {
  const count = Buffer.allocUnsafe(WORD_BYTES)
  yield count
  const lengths = Buffer.allocUnsafe(count.readUInt32LE() * WORD_BYTES)
  yield lengths
  const body = Buffer.allocUnsafe(lengths.readUInt32LE())
  yield body
  const reader = new MessageReader(body)
  for (let at = WORD_BYTES; at < lengths.length; at += WORD_BYTES) {
    const part = new Uint8Array(Buffer.allocUnsafeSlow(lengths.readUInt32LE(at)).buffer)
    reader.large.push(part)
    yield part
  }
  reader.readHeader()
  return reader.readValue()
}

/** Finds the messages in a stream of frames, however that is cut into chunks. */
export class FrameReader<Message> {
  #parser = parsing()
  #wanted = this.#parser.next().value as Uint8Array
  #filled = 0

  /** The messages that end in `chunk`. They keep no view of it. */
  read(chunk: Uint8Array): Message[] {
    const messages: Message[] = []
    for (let at = 0; at < chunk.length;) {
      const taken = chunk.subarray(at, at + this.#wanted.length - this.#filled)
      this.#wanted.set(taken, this.#filled)
      this.#filled += taken.length
      at += taken.length
      if (this.#filled < this.#wanted.length) break
      let next = this.#parser.next()
      if (next.done) {
        messages.push(next.value as Message)
        this.#parser = parsing()
        next = this.#parser.next()
      }
      this.#wanted = next.value as Uint8Array
      this.#filled = 0
    }
    return messages
  }
}

/** Gives the messages of `pipe` to `hear` [one-message-at-a-time]. Resolves when the pipe is closed, and all are heard. */
export function listen<Message>(pipe: Readable, hear: (message: Message) => void): Promise<void> {
  const frames = new FrameReader<Message>()
  const inbox = new Fifo<Message>()
  const allHeard = Promise.withResolvers<void>()
  let isHearing = false
  const hearNext = (sliceEnd = performance.now() + SLICE_MS): void => {
    if (performance.now() > sliceEnd) return void setImmediate(hearNext)
    const message = inbox.shift()
    isHearing = inbox.size > 0
    if (isHearing) afterMicrotasks(() => hearNext(sliceEnd))
    else if (pipe.closed) allHeard.resolve()
    if (message !== undefined) hear(message)
  }
  pipe.on('data', (chunk: Buffer) => {
    for (const message of frames.read(chunk)) inbox.push(message)
    free(chunk)
    if (!isHearing) hearNext()
  })
  pipe.on('close', () => isHearing || allHeard.resolve())
  return allHeard.promise
}

/**
 * The large arrays of `message` must stay as they are until `written` is called, which also happens if the pipe breaks. Those in
 * shared buffers are held until then [held-bytes-stay].
 */
export function write(pipe: Writable, message: unknown, written?: () => void): void {
  const [first, ...large] = frameOf(message)
  if (large.length === 0) return void pipe.write(first, written)
  pipe.write(first)
  for (const part of large) {
    hold(part)
    pipe.write(part, () => letGo(part))
  }
  if (written !== undefined) pipe.write(NOTHING, written)
}

/** Like {@link write}, but all messages of one turn of the event loop leave together, and wake the other process once. */
export function writeInBatch(pipe: Writable, message: unknown, written?: () => void): void {
  if (pipe.writableCorked === 0) {
    pipe.cork()
    setImmediate(() => pipe.uncork())
  }
  write(pipe, message, written)
}

/** Blocks until the whole message is in the pipe, so that the message arrives even if this process then computes for an hour. */
export function writeNow(fd: number, message: unknown): void {
  for (const part of frameOf(message))
    for (let at = 0; at < part.length;) at += despiteSignals(() => writeSync(fd, part, at))
}

/** Blocks until a message has come. Undefined at the end of the pipe. */
export function readNow(fd: number): unknown {
  for (const parser = parsing(); ;) {
    const { done, value } = parser.next()
    if (done) return value
    for (let at = 0; at < value.length;) {
      const count = despiteSignals(() => readSync(fd, value, at, value.length - at, null))
      if (count === 0) return undefined
      at += count
    }
  }
}

function despiteSignals(systemCall: () => number): number {
  for (;;)
    try {
      return systemCall()
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EINTR') throw error
    }
}
