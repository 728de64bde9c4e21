// `peer.info`: who this peer is, and where its mesh is. It lies outside the store, so that a peer without its store
// still knows that it is a member, and finds the others. It also has the second copy of the identity. If it is lost
// itself, it is made anew from `identity.key` and the store.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { flag, list, object, optional, text } from '../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import type { PeerEntry, RegistryState } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import {
  DAMAGED,
  readCheckedFile,
  readSmallFile,
  writeCheckedFile,
} from '../../net/transport/checked-file.ts'
import {
  decodeIdentity,
  encodeIdentity,
  loadIdentity,
  type PeerPrivateKey,
  peerIdOf,
} from '../../net/transport/identity.ts'
import { writePrivateFile } from '../../net/transport/private-file.ts'

export const PEER_FILE = 'peer.info'
export const IDENTITY_FILE = 'identity.key'

export interface OwnMesh {
  readonly id: string
  /** Of some other members. Empty if the peer is alone. */
  readonly addresses: readonly string[]
}

export interface PeerRecord {
  /** The content of `identity.key`, in base64. */
  readonly identity: string
  /** Absent while the peer is about to found or join a mesh. */
  readonly mesh?: OwnMesh
  /** Nobody has said yet that this peer keeps copies [replicas-are-declared]. */
  readonly neverKept?: boolean
}

export const peerRecord = object<PeerRecord>({
  identity: text(),
  mesh: optional(object<OwnMesh>({ id: text(), addresses: list(text()) })),
  neverKept: optional(flag),
})

export interface DirectoryHistory {
  readonly record: PeerRecord | undefined
  /** The peer has been in a mesh, whatever its store says. */
  readonly wasMember: boolean
  /** It knows where other members are. */
  readonly hasOthers: boolean
}

/**
 * What the files outside the store say about the peer's past. A founder writes a record without a mesh before anything
 * else. So without a record, the files that only a member has are proof enough.
 */
export async function readMembership(path: string, warn: (text: string) => void): Promise<DirectoryHistory> {
  const has = (name: string): boolean => existsSync(join(path, name))
  const read = await readCheckedFile(join(path, PEER_FILE), peerRecord, warn)
  if (read === DAMAGED) warn(`${join(path, PEER_FILE)} is damaged, and will be made anew. Check the disk`)
  const record = read === DAMAGED ? undefined : read
  const wasMember = record
    ? record.mesh !== undefined
    : has(PEER_FILE) || has('access.info') || (has(IDENTITY_FILE) && has('mesh.secret'))
  return { record, wasMember, hasOthers: (record?.mesh?.addresses.length ?? 0) > 0 }
}

/** Peers whose addresses are stored. One that answers is enough, and the others dial this peer as well. */
const MOST_PEERS = 16

export function meshOf({ meshId, peers }: RegistryState, self: PeerId): OwnMesh {
  const others = [...peers.values()].filter(({ peer }) => peer !== self)
  return { id: meshId, addresses: others.slice(0, MOST_PEERS).flatMap(ownAddresses) }
}

/**
 * Only addresses that pin the peer's ID. With any other, a caller could have a non-member pass for a host
 * [guests-only-without-head].
 */
const ownAddresses = ({ peer, addresses }: PeerEntry): readonly string[] =>
  addresses.filter((address) => address.endsWith(`/p2p/${peer}`))

/** Reads `identity.key`, repairs it from the record of a member, or creates it. Throws if neither is possible. */
export async function identityIn(
  directory: string,
  record: PeerRecord | undefined,
  warn: (text: string) => void,
): Promise<PeerPrivateKey> {
  const path = join(directory, IDENTITY_FILE)
  if (record?.mesh === undefined) return loadIdentity(path, warn)
  const own = Buffer.from(record.identity, 'base64')
  const bytes = await readSmallFile(path, warn)
  const found = bytes && (await decodeIdentity(bytes))
  if (found === undefined) {
    warn(`${path} was ${bytes ? 'damaged' : 'missing'}, and is restored from ${PEER_FILE}. Check the disk`)
    await writePrivateFile(path, own)
    return loadIdentity(path)
  }
  if (own.equals(encodeIdentity(found))) return found
  throw new MeshError(
    'DATA_DIR_UNREADABLE',
    `${path} is the key of another peer (${peerIdOf(found)}) than the rest of the directory. Move it away: the peer then restores its own`,
  )
}

export class PeerFile {
  readonly #path: string
  readonly #identity: string
  readonly #neverKept: () => boolean
  #wanted: string | undefined
  #writing = Promise.resolve()

  constructor(
    directory: string,
    identity: PeerPrivateKey,
    stored: PeerRecord | undefined,
    neverKept = () => false,
  ) {
    this.#neverKept = neverKept
    this.#path = join(directory, PEER_FILE)
    this.#identity = Buffer.from(encodeIdentity(identity)).toString('base64')
    this.#wanted = JSON.stringify(stored)
  }

  /** Resolves when the file has this content. If the disk refuses that, it rejects, and the next call tries again. */
  save(mesh: OwnMesh | undefined): Promise<void> {
    const record: PeerRecord = {
      identity: this.#identity,
      ...(mesh && { mesh }),
      ...(this.#neverKept() && { neverKept: true }),
    }
    const wanted = JSON.stringify(record)
    if (wanted === this.#wanted) return this.#writing
    this.#wanted = wanted
    this.#writing = this.idle()
      .then(() => writeCheckedFile(this.#path, record))
      .catch((error: unknown) => {
        this.#wanted = undefined
        throw error
      })
    return this.#writing
  }

  /** Resolves when nothing is being written. */
  idle(): Promise<void> {
    return this.#writing.catch(() => {})
  }
}
