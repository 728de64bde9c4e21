// A compact form for the usual call and its result, which are nearly all frames. Every other call or answer travels as
// plain data (frames.ts). docs/protocol/calls.md has the layout.

import { Buffer } from 'node:buffer'
import { isBytes } from '../../../checkpoint/realms.ts'
import { asBuffer } from '../../../checkpoint/records/codec.ts'
import type { ActorKey, CallerId } from '../../../mesh/ids.ts'
import { type CallFrame, type Frame, readFrame } from './frames.ts'

const CALL = 1
const RESULT = 2
/** A call whose earlier host was lost. Thousands of them can come at once. */
const CALL_AGAIN = 3
/** The limit for all texts of a frame together. Frames with longer ones travel as plain data. */
const MOST_CHARACTERS = 2000
/** A character takes three bytes at most. Each text begins with its length, and numbers take at most eight bytes. */
const head = Buffer.alloc(3 * MOST_CHARACTERS + 100)
let end = 0

/** For more bytes, copying costs more than it saves. */
const MOST_BYTES = 64 * 1024

/** Reads a frame as it arrived, packed or not. Undefined if no peer sends such a frame. */
export const readBody = (body: unknown): Frame | undefined => (isBytes(body) ? unpack(body) : readFrame(body))

/** Undefined if the frame is not one of the usual ones. */
export function pack(body: unknown): Uint8Array | undefined {
  const frame = body as Frame
  end = 0
  if (frame.t === 'call') {
    if (!isUsual(frame) || frame.args.length > MOST_BYTES) return undefined
    const { token, id, floors, actor, incarnation, epoch, method, args, leftMs, lost } = frame
    if (token.length + id.caller.length + actor.length + method.length > MOST_CHARACTERS) return undefined
    head[end++] = lost === undefined ? CALL : CALL_AGAIN
    for (const text of [token, id.caller, actor, method]) putText(text)
    for (const count of [id.n, floors.own, floors.all, incarnation, epoch, Math.ceil(leftMs)]) putCount(count)
    if (lost !== undefined) putCount(lost)
    return withHead(args)
  }
  if (frame.t !== 'answer' || frame.answer.kind !== 'result') return undefined
  const { result, receipt } = frame.answer
  if (receipt !== undefined || result.length > MOST_BYTES || frame.token.length > MOST_CHARACTERS)
    return undefined
  head[end++] = RESULT
  putText(frame.token)
  return withHead(result)
}

function withHead(value: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(end + value.length)
  for (let at = 0; at < end; at++) bytes[at] = head[at]!
  bytes.set(value, end)
  return bytes
}

const isUsual = ({ id, chain, series, system, durability, receipt, trace }: CallFrame): boolean =>
  id.path === '' && chain.length === 0 && (series ?? system ?? durability ?? receipt ?? trace) === undefined

function putText(text: string): void {
  const length = head.write(text, end + 2)
  head.writeUInt16BE(length, end)
  end += 2 + length
}

function putCount(count: number): void {
  let rest = count
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) head[end++] = (rest % 0x80) | 0x80
  head[end++] = rest
}

/** A host looks callers and methods up in several tables. That is faster with the same string as before than with an equal one. */
let lastCaller = '' as CallerId
let lastMethod = ''

function unpack(bytes: Uint8Array): Frame | undefined {
  const reader = new Reader(bytes)
  const token = reader.text()
  if (bytes[0] === RESULT) {
    const answer = { kind: 'result', result: reader.rest() } as const
    return reader.isWhole ? { t: 'answer', token, answer } : undefined
  }
  const caller = reader.text(lastCaller) as CallerId
  const actor = reader.text() as ActorKey
  const method = reader.text(lastMethod)
  lastCaller = caller
  lastMethod = method
  const id = { caller, n: reader.count(), path: '' }
  const floors = { own: reader.count(), all: reader.count() }
  const incarnation = reader.count()
  const epoch = reader.count()
  const leftMs = reader.count()
  const lost = bytes[0] === CALL_AGAIN ? reader.count() : undefined
  const args = reader.rest()
  if ((bytes[0] !== CALL && lost === undefined) || !reader.isWhole) return undefined
  const call: CallFrame = {
    t: 'call',
    token,
    id,
    floors,
    chain: [],
    actor,
    incarnation,
    epoch,
    method,
    args,
    leftMs,
  }
  return lost === undefined ? call : { ...call, lost }
}

class Reader {
  readonly #bytes: Buffer
  /** Position after the byte with the kind. */
  #at = 1
  isWhole = true

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes)
  }

  /** Returns `likely` itself if that is the text. */
  text(likely = ''): string {
    const bytes = this.#bytes
    const from = this.#at + 2
    this.#at = from + (((bytes[from - 2] ?? 0) << 8) | (bytes[from - 1] ?? 0))
    if (this.#at > bytes.length) this.isWhole = false
    const text = this.isWhole ? bytes.toString('utf8', from, this.#at) : ''
    return text === likely ? likely : text
  }

  count(): number {
    let count = 0
    for (let unit = 1; ; unit *= 0x80) {
      const byte = this.#bytes[this.#at++]
      if (byte === undefined || unit > Number.MAX_SAFE_INTEGER) break
      count += (byte & 0x7f) * unit
      if (byte < 0x80 && Number.isSafeInteger(count)) return count
    }
    this.isWhole = false
    return 0
  }

  rest(): Uint8Array {
    return this.#bytes.subarray(this.#at)
  }
}
