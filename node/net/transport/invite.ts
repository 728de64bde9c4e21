// An invite: everything a machine needs to join, as one string to paste. It has a secret of its own, with which a
// peer asks for membership.
// `mesh2-<ID>-` + base64url(CBOR payload + first 4 bytes of its SHA-256), so that a lost character is noticed before
// anything is dialled.

import { createHash } from 'node:crypto'
import { NoValue, readPlain } from '../../../checkpoint/cbor-reader.ts'
import { writePlain } from '../../../checkpoint/cbor-writer.ts'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { isBytes } from '../../../checkpoint/realms.ts'
import { list, object, optional, text, WrongShape, where } from '../../../checkpoint/shapes.ts'
import { publicKey } from '../../driver/registry-shapes.ts'
import { parseAddress } from './addresses.ts'
import { messageOf, TransportError } from './errors.ts'
import { MAX_ADDRESSES, MAX_INVITE_ID, MAX_TEXT } from './limits.ts'
import { SECRET_BYTES } from './secret.ts'

export interface Invite {
  readonly meshId: string
  /** The public key of the mesh's secret, by which the new peer recognises members. */
  readonly meshKey: string
  /** Eight hex digits: its name in the registry. */
  readonly id: string
  readonly secret: Uint8Array
  /** Addresses of hosts. The new peer trusts any peer that answers there [guests-only-without-head]. */
  readonly addresses: readonly string[]
  /** Addresses of callers and replicas, which it trusts only if it reaches no host. */
  readonly spare?: readonly string[]
}

const PREFIX = 'mesh2-'
const CHECK_BYTES = 4
/** An invite fits into a line or two of a terminal. A longer text is no invite. */
const MAX_INVITE_CHARS = 16_384

const payload = object<{
  readonly m: string
  readonly k: string
  readonly i: string
  readonly s: Uint8Array
  readonly a: readonly string[]
  readonly b?: readonly string[]
}>({
  m: text(MAX_TEXT, 1),
  k: publicKey,
  i: text(MAX_INVITE_ID, 1),
  s: where((value) => isBytes(value) && value.length === SECRET_BYTES, 'a secret'),
  a: list(text(MAX_TEXT), MAX_ADDRESSES),
  b: optional(list(text(MAX_TEXT), MAX_ADDRESSES)),
})

const checksum = (bytes: Uint8Array): Buffer =>
  createHash('sha256').update(bytes).digest().subarray(0, CHECK_BYTES)

export const encodeInvite = ({ meshId, meshKey, id, secret, addresses, spare }: Invite): string => {
  const body = writePlain({
    m: meshId,
    k: meshKey,
    i: id,
    s: secret,
    a: addresses,
    ...(spare && { b: spare }),
  })
  return `${PREFIX}${id}-${Buffer.concat([body, checksum(body)]).toString('base64url')}`
}

/** The ID that an invite shows, so that people can tell which one they have. */
export const idOfInvite = (text: string): string | undefined => /^\s*mesh2-([0-9a-f]{8})-/.exec(text)?.[1]

const bad = (why: string): TransportError =>
  new TransportError(
    'BAD_INVITE',
    `this is not a usable invite: ${why}; run "mesh members invite" on an admin of the mesh and copy all of it`,
  )

/** Throws only BAD_INVITE, which says what is wrong. Ignores spaces and line breaks from copying. */
export const decodeInvite = (pasted: string): Invite => {
  if (pasted.length > MAX_INVITE_CHARS) throw bad('it is far too long')
  const compact = pasted.replace(/\s+/g, '')
  if (!compact.startsWith(PREFIX)) {
    throw bad(
      /^mesh\d+-/.test(compact)
        ? 'it was made by another version of actor-mesh'
        : `it does not start with "${PREFIX}"`,
    )
  }
  const id = idOfInvite(compact)
  if (id === undefined) throw bad('its ID is missing or mistyped')
  const encoded = compact.slice(`${PREFIX}${id}-`.length)
  if (!/^[A-Za-z0-9_-]*$/.test(encoded)) throw bad('it contains characters that no invite has')
  const bytes = Buffer.from(encoded, 'base64url')
  const body = bytes.subarray(0, -CHECK_BYTES)
  if (bytes.length <= CHECK_BYTES || !checksum(body).equals(bytes.subarray(-CHECK_BYTES)))
    throw bad('its checksum is wrong, so part of it is missing or mistyped')
  try {
    const { m, k, i, s, a, b } = payload(readPlain(body))
    if (i !== id) throw new RangeError('its ID is mistyped')
    for (const address of [...a, ...(b ?? [])]) parseAddress(address)
    return { meshId: m, meshKey: k, id, secret: new Uint8Array(s), addresses: a, ...(b && { spare: b }) }
  } catch (error) {
    rethrowUnless(error, NoValue, WrongShape, RangeError, TransportError)
    throw bad(`its content is malformed (${messageOf(error)})`)
  }
}
