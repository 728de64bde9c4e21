// The secret of a mesh, or of an invite: 32 random bytes, which are an Ed25519 key. Members know only its public key, so
// they can verify that a peer has the secret, but cannot forge that proof.

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { keyBytesOf } from '../../../checkpoint/key-text.ts'
import { NotText, textOf } from '../../../checkpoint/text.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import { DAMAGED, readSmallFile } from './checked-file.ts'
import { TransportError } from './errors.ts'
import { writePrivateFile } from './private-file.ts'

export const SECRET_BYTES = 32

export const createSecret = (): Uint8Array => new Uint8Array(randomBytes(SECRET_BYTES))

export const formatSecret = (secret: Uint8Array): string => Buffer.from(secret).toString('base64url')

/** Throws BAD_SECRET. */
export const parseSecret = (text: string): Uint8Array => {
  const bytes = keyBytesOf(text)
  if (bytes === undefined) {
    throw new TransportError(
      'BAD_SECRET',
      'a mesh secret is 32 bytes, written as 64 hex digits or in base64; copy it whole, or use an invite',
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
    return bytes && parseSecret(textOf(bytes))
  } catch (error) {
    rethrowUnless(error, NotText, TransportError)
    return DAMAGED
  }
}

export const writeSecretFile = (path: string, secret: Uint8Array): Promise<void> =>
  writePrivateFile(path, Buffer.from(`${formatSecret(secret)}\n`))

/** What comes before an Ed25519 key in PKCS #8. */
const PKCS8 = Buffer.from('302e020100300506032b657004220420', 'hex')

const labelled = (text: string): Buffer => Buffer.from(`actor-mesh/1 ${text}`)

export class SigningKey {
  readonly secret: Uint8Array
  /** 43 characters of base64url. */
  readonly publicKey: string
  readonly #key: KeyObject

  constructor(secret: Uint8Array) {
    this.secret = secret
    this.#key = createPrivateKey({ key: Buffer.concat([PKCS8, secret]), format: 'der', type: 'pkcs8' })
    this.publicKey = this.#key.export({ format: 'jwk' }).x!
  }

  sign(text: string): string {
    return sign(null, labelled(text), this.#key).toString('base64url')
  }

  /** Shows that the peer has this secret. It is of no use to any other. */
  proofFor(peer: PeerId): string {
    return this.sign(`admits ${peer}`)
  }
}

/** False also for a malformed key. */
export function isSigned(signature: string, publicKey: string, text: string): boolean {
  try {
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: publicKey }, format: 'jwk' })
    return verify(null, labelled(text), key, Buffer.from(signature, 'base64url'))
  } catch {
    return false
  }
}

export const isProof = (proof: string, publicKey: string, peer: PeerId): boolean =>
  isSigned(proof, publicKey, `admits ${peer}`)

const derive = (meshKey: string, label: string): string =>
  createHmac('sha256', meshKey).update(labelled(label)).digest('hex').slice(0, 32)

/** Shows that a peer knows the mesh's public key, which outsiders do not. Former members do, so it admits nobody. */
export const markOf = (meshKey: string, from: PeerId, to: PeerId): string =>
  derive(meshKey, `mark ${from} ${to}`)

/** The name for mDNS: meshes with different secrets do not even see each other. */
export const serviceTagOf = (meshKey: string): string =>
  `_am-${derive(meshKey, 'mdns').slice(0, 20)}._udp.local`
