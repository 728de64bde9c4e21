// The mesh secret: 32 random bytes that only members have. Every value that others must not guess is derived from it
// here. Each use has its own label, so that one derived value reveals nothing about another.

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { DAMAGED, readSmallFile } from './checked-file.ts'
import { TransportError } from './errors.ts'
import { writePrivateFile } from './private-file.ts'

export const SECRET_BYTES = 32

export const createSecret = (): Uint8Array => new Uint8Array(randomBytes(SECRET_BYTES))

export const formatSecret = (secret: Uint8Array): string => Buffer.from(secret).toString('base64url')

/** Accepts what `formatSecret` writes, or 64 hex digits. Throws BAD_SECRET. */
export const parseSecret = (text: string): Uint8Array => {
  const trimmed = text.trim()
  const bytes = /^[0-9a-fA-F]{64}$/.test(trimmed)
    ? Buffer.from(trimmed, 'hex')
    : /^[A-Za-z0-9_-]{43}$/.test(trimmed)
      ? Buffer.from(trimmed, 'base64url')
      : undefined
  if (bytes === undefined) {
    throw new TransportError(
      'BAD_SECRET',
      'a mesh secret is 32 bytes, written as 43 base64url characters or 64 hex digits; copy it whole, or use an invite',
    )
  }
  return new Uint8Array(bytes)
}

/** Undefined if the directory has no secret yet. Throws FILE_UNREADABLE. */
export const readSecretFile = async (
  path: string,
  warn?: (text: string) => void,
): Promise<Uint8Array | typeof DAMAGED | undefined> => {
  const bytes = await readSmallFile(path, warn)
  try {
    return bytes && parseSecret(bytes.toString())
  } catch {
    return DAMAGED
  }
}

export const writeSecretFile = (path: string, secret: Uint8Array): Promise<void> =>
  writePrivateFile(path, Buffer.from(`${formatSecret(secret)}\n`))

const derive = (secret: Uint8Array, label: string): Buffer =>
  createHmac('sha256', secret).update(`actor-mesh/1 ${label}`).digest()

export const handshakeKey = (secret: Uint8Array): Uint8Array => derive(secret, 'handshake')

/** Names a secret, and reveals nothing of it. */
export const idOfSecret = (secret: Uint8Array): string => derive(secret, 'id').toString('hex').slice(0, 32)

/** The secret of an invite. Every member can compute it, so the registry needs only the ID. */
export const secretOfInvite = (secret: Uint8Array, id: string): Uint8Array =>
  new Uint8Array(derive(secret, `invite ${id}`))

export interface MeshKeys {
  readonly gossip: Uint8Array
  /** Name of the gossip topic. */
  readonly topic: string
  /** mDNS service name: meshes with different secrets do not even see each other. */
  readonly serviceTag: string
}

export const deriveKeys = (secret: Uint8Array): MeshKeys => {
  if (secret.length !== SECRET_BYTES)
    throw new TransportError('BAD_SECRET', `a mesh secret is ${SECRET_BYTES} bytes, not ${secret.length}`)
  return {
    gossip: derive(secret, 'gossip'),
    topic: `actor-mesh/1/${derive(secret, 'topic').toString('hex').slice(0, 32)}`,
    serviceTag: `_am-${derive(secret, 'mdns').toString('hex').slice(0, 20)}._udp.local`,
  }
}

/** HMAC-SHA256 over the parts. Each begins with its length, so that different lists of parts never look the same. */
export const mac = (key: Uint8Array, ...parts: readonly (string | Uint8Array)[]): Uint8Array => {
  const hmac = createHmac('sha256', key)
  for (const part of parts) {
    const bytes = typeof part === 'string' ? Buffer.from(part) : part
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.length)
    hmac.update(length).update(bytes)
  }
  return hmac.digest()
}

export const sameBytes = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && timingSafeEqual(a, b)
