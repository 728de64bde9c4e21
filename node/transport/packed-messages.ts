// A compact form for the two messages that each block of a log causes: the usual `append`, and its `ack`.
// docs/internals/protocol/wire.md has the layout.

import { FieldReader, packFields } from '../../checkpoint/packing.ts'
import type { LogKey, StoreId } from '../../mesh/ids.ts'
import type { LogClass } from '../../mesh/log-types.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import { MAX_ID } from './schemas.ts'

/** No CBOR object begins with such a small byte. */
const APP = 1
const ACK = 2
const CLASSES: readonly LogClass[] = ['registry', 'replicated', 'synced']

/** Undefined if the message is not one of the usual ones. */
export function packMessage(message: MeshMessage): Uint8Array | undefined {
  if (message.kind !== 'append' && message.kind !== 'ack') return undefined
  const { log, store, length } = message
  if (!isId(log) || !isId(store)) return undefined
  if (message.kind === 'ack')
    return message.copied ? undefined : packFields(ACK, [log, store], [length, message.synced])
  const { proofs, pointer, sync, order, from, commit } = message
  const [proof] = proofs
  if (proof === undefined || proofs.length > 1 || pointer || sync) return undefined
  return packFields(APP, [log, store], [length, CLASSES.indexOf(message.class), order, from, commit], proof)
}

export const isPacked = (bytes: Uint8Array): boolean => bytes[0] === APP || bytes[0] === ACK

/** Undefined if no peer sends such bytes. */
export function unpackMessage(bytes: Uint8Array): MeshMessage | undefined {
  const reader = new FieldReader(bytes)
  const log = reader.name() as LogKey
  const store = reader.name() as StoreId
  const length = reader.count()
  if (!isId(log) || !isId(store)) return undefined
  if (bytes[0] === ACK) {
    const synced = reader.count()
    const isExact = reader.isWhole && reader.rest().length === 0
    return isExact ? { kind: 'ack', log, store, length, synced } : undefined
  }
  const logClass = CLASSES[reader.count()]
  const order = reader.count()
  const from = reader.count()
  const commit = reader.count()
  if (logClass === undefined || !reader.isWhole) return undefined
  return { kind: 'append', log, store, class: logClass, order, from, proofs: [reader.rest()], length, commit }
}

const isId = ({ length }: string): boolean => length > 0 && length <= MAX_ID
