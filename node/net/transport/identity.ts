// A peer's identity: one Ed25519 key pair in the data directory. Everybody who has this file can act as the peer.

import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { type PeerId, peerId } from '../../../mesh/ids.ts'
import { readSmallFile } from './checked-file.ts'
import { TransportError } from './errors.ts'
import { writePrivateFile } from './private-file.ts'

export type PeerPrivateKey = PrivateKey

export const createIdentity = async (): Promise<PeerPrivateKey> => await generateKeyPair('Ed25519')

/** The peer ID of an identity, in canonical form. */
export const peerIdOf = (identity: PeerPrivateKey): PeerId => peerId(identity.publicKey.toString())

export const encodeIdentity = (identity: PeerPrivateKey): Uint8Array => privateKeyToProtobuf(identity)

/** Undefined if the bytes are damaged. They have both keys of the pair, and a flipped bit makes these not match. */
export async function decodeIdentity(bytes: Uint8Array): Promise<PeerPrivateKey | undefined> {
  try {
    const identity = privateKeyFromProtobuf(bytes)
    const isPair = await identity.publicKey.verify(bytes, await identity.sign(bytes))
    return isPair && Buffer.from(encodeIdentity(identity)).equals(bytes) ? identity : undefined
  } catch {
    return undefined
  }
}

/** Reads the key file, or creates it. Throws FILE_UNREADABLE if the file is not a key. */
export const loadIdentity = async (path: string, warn?: (text: string) => void): Promise<PeerPrivateKey> => {
  const bytes = await readSmallFile(path, warn)
  const identity = await (bytes ? decodeIdentity(bytes) : createIdentity())
  if (identity === undefined) throw lostIdentity(path, 'damaged')
  if (bytes === undefined) await writePrivateFile(path, encodeIdentity(identity))
  return identity
}

export const lostIdentity = (path: string, how: 'damaged' | 'missing'): TransportError =>
  new TransportError(
    'FILE_UNREADABLE',
    `${path} is ${how}, so no mesh would recognise this peer. Put a copy of the file back. Or begin with an empty data directory: with an invite if other peers have the actors, otherwise with "mesh restore"`,
  )
