// Encodes and decodes messages. A message is encoded when it is sent, so later changes of the object are not sent.
// Only the large byte arrays of service frames are not copied, and must stay as they are.
// Decoding never throws: for any bytes, it returns a value of the declared type, or undefined.

import { Buffer } from 'node:buffer'
import { randomBytes } from 'node:crypto'
import { Encoder } from 'cbor-x/encode'
import { asBuffer, readPlain } from '../../checkpoint/cbor-reader.ts'
import { isBytes } from '../../checkpoint/realms.ts'
import { encodeWith } from '../../checkpoint/records/encode-with.ts'
import { isPlain } from '../../checkpoint/records/exact.ts'
import { tryRead } from '../../checkpoint/shapes.ts'
import type { Fact } from '../../mesh/membership/types.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import type { ServiceFrame } from '../ports.ts'
import { Lane } from './chunks.ts'
import { COPIED_BYTES } from './limits.ts'
import { facts, MAX_SERVICE_NAME, meshMessage, relayedFrame, serviceFrame } from './schemas.ts'

/** Messages and service frames are plain data, which contains users' values as bytes. */
const plain = new Encoder({ useRecords: false, mapsAsObjects: true, tagUint8Array: true })

/** With `large`, the large byte arrays are put there, and {@link STAND_IN} is encoded in their places. */
const encode = (value: unknown, large?: Uint8Array[]): Buffer | undefined => {
  try {
    return encodeWith(plain, large === undefined ? value : withStandIns(value, large))
  } catch {
    return undefined
  }
}

/** A separate object, because undefined is a valid value. */
type Decoded = { readonly ok: true; readonly value: unknown } | { readonly ok: false }
/** Not ok if the bytes are not CBOR, or CBOR that no peer writes. */
export const decodePlain = (bytes: Uint8Array): Decoded => {
  try {
    return { ok: true, value: readPlain(bytes) }
  } catch {
    return { ok: false }
  }
}

/** Undefined if the message contains something that cannot be encoded. */
export const encodeMessage = (message: MeshMessage): Uint8Array | undefined => encode(message)
export const encodeFacts = (list: readonly Fact[]): Uint8Array | undefined => encode(list)
/** Returns the frame in pieces. */
export const encodeService = (frame: ServiceFrame): readonly Uint8Array[] | undefined =>
  isBytes(frame.body) && frame.to === undefined && frame.from === undefined
    ? [bytesFrame(frame.service, frame.body)]
    : inPieces(frame)

/** See {@link readBytesFrame}. */
function bytesFrame(service: string, body: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(1 + service.length + body.length)
  bytes[0] = service.length
  for (let at = 0; at < service.length; at++) bytes[1 + at] = service.charCodeAt(at)
  bytes.set(body, 1 + service.length)
  return bytes
}

/** Takes the place of a large byte array while its frame is encoded. It never leaves this process, so no data has it. */
const STAND_IN = randomBytes(16)
/** The first byte of a byte string in CBOR whose length follows in four bytes. */
const LONG_BYTES = 0x5a

/** Together, the pieces are the CBOR of the frame. Each of its large byte arrays is one of them. */
function inPieces(frame: ServiceFrame): readonly Uint8Array[] | undefined {
  const large: Uint8Array[] = []
  const bytes = encode(frame, large)
  if (bytes === undefined) return undefined
  if (large.length === 0) return [bytes]
  let from = 0
  const pieces = large.flatMap((array) => {
    const at = bytes.indexOf(STAND_IN, from)
    const head = Buffer.of(LONG_BYTES, 0, 0, 0, 0)
    head.writeUInt32BE(array.length, 1)
    const before = bytes.subarray(from, at - 1) // The head of the stand-in is one byte.
    from = at + STAND_IN.length
    return [before, head, array]
  })
  return [...pieces, bytes.subarray(from)]
}

/** Copies objects and lists. `large` gets the arrays that were replaced, in their order. */
function withStandIns(value: unknown, large: Uint8Array[]): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item) => withStandIns(item, large))
  if (isPlain(value))
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withStandIns(item, large)]))
  if (!isBytes(value) || value.length <= COPIED_BYTES) return value
  large.push(value)
  return Buffer.isBuffer(value) ? STAND_IN : new Uint8Array(STAND_IN)
}

/**
 * A body of bytes is sent unchanged, after the name of its service and the length of that name. No CBOR object begins
 * with such a small byte.
 */
export function readBytesFrame(payload: Uint8Array): ServiceFrame | undefined {
  const length = payload[0] ?? 0
  if (length === 0 || length > MAX_SERVICE_NAME || payload.length <= length) return undefined
  let service = ''
  for (let at = 1; at <= length; at++) service += String.fromCharCode(payload[at]!)
  return { service, body: asBuffer(payload, 1 + length) }
}

/**
 * Returns a valid message without unknown fields, or undefined. `refused` gets the reason, with the name of the wrong
 * field.
 */
export const decodeMeshMessage = (value: unknown, refused?: (why: string) => void): MeshMessage | undefined =>
  tryRead(meshMessage, value, refused)
export const decodeFacts = (value: unknown): readonly Fact[] | undefined => tryRead(facts, value)
export const decodeServiceFrame = (value: unknown): ServiceFrame | undefined => tryRead(serviceFrame, value)
export const decodeRelayedFrame = (value: unknown): ServiceFrame | undefined => tryRead(relayedFrame, value)

/**
 * Membership messages come first. Fetched blocks come last, because they answer a numbered request and may be large.
 * All other messages of the protocol keep their order.
 */
export const laneOf = (message: MeshMessage): Lane => {
  switch (message.kind) {
    case 'view':
    case 'ping':
    case 'pong':
    case 'pingReq':
    case 'pingAck':
      return Lane.membership
    case 'fetched':
      return Lane.bulk
    case 'relay':
    case 'relayed':
      return laneOf(message.message)
    default:
      return Lane.protocol
  }
}
