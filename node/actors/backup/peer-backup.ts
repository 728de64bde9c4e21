// The backup of one peer has its identity, and none of its data. It is a backup file with a single object.

import { BackupFile } from '../../../checkpoint/archive/backup-file.ts'
import type { Cipher } from '../../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../../checkpoint/archive/object-store.ts'
import { PartStore } from '../../../checkpoint/archive/parts.ts'
import { bytes, number, object, optional, type Reader } from '../../../checkpoint/shapes.ts'
import type { Ancestor, Pointer, StoreHardState } from '../../../mesh/log-types.ts'

const OBJECT = 'peer'

export interface PeerBackup {
  readonly at: number
  /** The content of the files in the data directory. */
  readonly identity: Uint8Array
  readonly secret?: Uint8Array | undefined
  readonly pointer: Pointer
  /** All those of the pointer [store-knows-all-ancestors]. */
  readonly ancestors: readonly Ancestor[]
  readonly peers: StoreHardState['peers']
}

const files = object<Pick<PeerBackup, 'at' | 'identity' | 'secret'>>({
  at: number,
  identity: bytes,
  secret: optional(bytes),
})
/** The store checks the rest, as it does all hard state. */
const peerBackup: Reader<PeerBackup> = (value) => ({ ...(value as PeerBackup), ...files(value) })

export const writePeerBackup = (file: string, peer: PeerBackup, key: Cipher | undefined): Promise<number> =>
  BackupFile.write(file, (objects) => new PartStore(objects, '', key).putValue(OBJECT, peer))

export const isPeerBackup = async (objects: ObjectStore): Promise<boolean> =>
  objects instanceof BackupFile && (await objects.list(OBJECT)).length > 0

/** Rejects with BadObject. */
export const readPeerBackup = async (objects: ObjectStore, key: Cipher | undefined): Promise<PeerBackup> =>
  (await new PartStore(objects, '', key).getValue(OBJECT, peerBackup)).value
