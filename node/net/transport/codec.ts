// Encodes and decodes messages. A message is encoded when it is sent, so later changes of the object are not sent.
// Decoding never throws: for any bytes, it returns a value of the declared type, or undefined.

import { Buffer } from 'node:buffer'
import { asBuffer, readPlain } from '../../../checkpoint/cbor-reader.ts'
import { writePlain, writePlainInPieces } from '../../../checkpoint/cbor-writer.ts'
import { oldRulesOf } from '../../../checkpoint/old-formats/0.4-registry.ts'
import { assertNotFreed } from '../../../checkpoint/owned-bytes.ts'
import { isBytes } from '../../../checkpoint/realms.ts'
import { decode as decodeRecord, encode as encodeRecord } from '../../../checkpoint/records/codec.ts'
import { livesIn } from '../../../checkpoint/records/journal-inventory.ts'
import { tryRead } from '../../../checkpoint/shapes.ts'
import type { Codec } from '../../../mesh/env.ts'
import type { Fact } from '../../../mesh/membership/types.ts'
import type { MeshMessage } from '../../../mesh/messages.ts'
import { willSend } from '../../driver/proof-buffers.ts'
import type { Flow, ServiceFrame } from '../../ports/ports.ts'
import { Lane, type OutgoingFrame } from './chunks.ts'
import { COPIED_BYTES } from './limits.ts'
import {
  facts,
  issued as issuedCommand,
  MAX_SERVICE_NAME,
  meshMessage,
  relayedFrame,
  serviceFrame,
} from './schemas.ts'

/** Messages and service frames are plain data, which contains users' values as bytes. */
const encode = (value: unknown): Uint8Array | undefined => {
  try {
    return writePlain(value)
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

/** Like {@link encodeMessage}, but large proofs are not copied. Takes those over (driver/proof-buffers.ts). */
export function frameOf(message: MeshMessage): OutgoingFrame | undefined {
  if (message.kind !== 'append' && message.kind !== 'fetched') return encode(message)
  for (const proof of message.proofs) assertNotFreed(proof) // `encode` would swallow the engine's error.
  if (message.proofs.every(({ length }) => length < COPIED_BYTES)) return encode(message)
  const { proofs, ...fields } = message
  const pieces = writePlainInPieces({ ...fields, proofs }, COPIED_BYTES) // Fields behind the proofs would need a chunk of their own.
  for (const proof of proofs) willSend(proof)
  return { length: pieces.reduce((sum, { length }) => sum + length, 0), pieces }
}

export const encodeFacts = (list: readonly Fact[]): Uint8Array | undefined => encode(list)
export const encodeService = (frame: ServiceFrame): Uint8Array | undefined =>
  isBytes(frame.body) && frame.to === undefined && frame.from === undefined
    ? bytesFrame(frame, frame.body)
    : encode(frame)

/** Like {@link encodeService} for a frame with `valuesAt` that is not passed on, but its large byte arrays are not copied. */
export function serviceInPieces({ valuesAt, ...frame }: ServiceFrame): readonly Uint8Array[] {
  const { body } = frame
  if (!isBytes(body)) return writePlainInPieces(frame, COPIED_BYTES)
  return [bytesFrame(frame, body.subarray(0, valuesAt)), body.subarray(valuesAt)]
}

const STAMP_BYTES = 6

/** See {@link readBytesFrame}. */
function bytesFrame({ service, stamp = 0 }: ServiceFrame, body: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(1 + service.length + STAMP_BYTES + body.length)
  bytes[0] = service.length
  for (let at = 0; at < service.length; at++) bytes[1 + at] = service.charCodeAt(at)
  bytes.set(body, bytes.writeUIntBE(stamp, 1 + service.length, STAMP_BYTES))
  return bytes
}

/**
 * A body of bytes is sent unchanged, after the length of its service's name, that name, and the stamp. No CBOR object
 * begins with such a small byte.
 */
export function readBytesFrame(payload: Uint8Array): ServiceFrame | undefined {
  const length = payload[0] ?? 0
  if (length === 0 || length > MAX_SERVICE_NAME || payload.length <= length + STAMP_BYTES) return undefined
  let service = ''
  for (let at = 1; at <= length; at++) service += String.fromCharCode(payload[at]!)
  let stamp = 0
  for (let at = 1; at <= STAMP_BYTES; at++) stamp = stamp * 256 + payload[length + at]!
  const body = asBuffer(payload, 1 + length + STAMP_BYTES)
  return stamp === 0 ? { service, body } : { service, body, stamp }
}

/**
 * Returns a valid message without unknown fields, or undefined. `refused` gets the reason, with the name of the wrong
 * field.
 */
export const decodeMeshMessage = (value: unknown, refused?: (why: string) => void): MeshMessage | undefined =>
  tryRead(meshMessage, value, refused)
/** The blocks of the registry have only commands that this file would decode [append-only-valid-commands]. */
export const registryCodec: Codec = {
  encode: encodeRecord,
  decode: decodeRecord,
  livesIn,
  oldRulesOf,
  whyUnreadable(issued) {
    let why: string | undefined
    tryRead(issuedCommand, issued, (reason) => {
      why = reason
    })
    return why
  },
}

export const decodeFacts = (value: unknown): readonly Fact[] | undefined => tryRead(facts, value)
export const decodeServiceFrame = (value: unknown): ServiceFrame | undefined => tryRead(serviceFrame, value)
export const decodeRelayedFrame = (value: unknown): ServiceFrame | undefined => tryRead(relayedFrame, value)

/**
 * Membership messages come first. Fetched blocks come last, because they answer a numbered request and may be large.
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

/** The blocks of a log keep their order. Any other message may overtake a large one. */
export const flowOf = (message: MeshMessage): Flow | undefined =>
  message.kind === 'append' || (message.kind === 'records' && message.blocks.length > 0)
    ? message.log
    : undefined

const HEARTBEATS_AND_VOTES: ReadonlySet<MeshMessage['kind']> = new Set([
  'confirm',
  'confirmed',
  'campaigning',
  'seal',
  'sealed',
  'accept',
  'accepted',
  'nack',
  'busy',
  'vote',
] as const)

/** Pings, heartbeats and votes: if they are late, a peer is taken for lost, or a head is replaced. */
export const isUrgent = (message: MeshMessage): boolean =>
  message.kind === 'records'
    ? message.blocks.length === 0
    : HEARTBEATS_AND_VOTES.has(message.kind) || laneOf(message) === Lane.membership
