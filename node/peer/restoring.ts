// Makes a data directory from a backup. A backup of a mesh gives the first peer of a new mesh, in which every actor
// continues from the consistent cut of the backup. The new mesh has a new secret and new identities, so it never mixes
// with the old one. A backup of a peer gives the same peer with an empty disk, which gets its replicas from the others.

import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import {
  type BackupHead,
  BackupUnreadable,
  type PeerHead,
  readBackup,
} from '../../checkpoint/records/backup-file.ts'
import type { Cipher } from '../../checkpoint/records/cipher.ts'
import { openHypercoreStore } from '../../checkpoint/store/hypercore-store.ts'
import type { ImportedLog, LogStore } from '../../checkpoint/store/port.ts'
import type { LogKey, PeerId } from '../../mesh/ids.ts'
import { keysInUse } from '../../mesh/registry/keys.ts'
import { decodeRegistry } from '../../mesh/registry/state.ts'
import { foundRestoredMesh, type NewLogs } from '../actors/backup/restored-store.ts'
import { BadInputError, DataDirectoryError } from '../api/errors.ts'
import type { NodeOptions, RestoreOutcome } from '../api/node.ts'
import { writeCheckedFile } from '../net/transport/checked-file.ts'
import { createSecret, loadIdentity, peerIdOf, writeSecretFile } from '../net/transport/index.ts'
import { writePrivateFile } from '../net/transport/private-file.ts'
import { ciphersOf } from '../net/trust/encryption-key.ts'
import { realRandom } from '../ports/real-world.ts'
import { STRAYS, storeIn } from './directory/own-store.ts'

/** Apps call it through on-demand.ts, which describes it. */
export async function restoreBackup(
  backup: string,
  dataDir: string,
  { encryption }: Pick<NodeOptions, 'encryption'> = {},
): Promise<RestoreOutcome> {
  const keys = ciphersOf(encryption)
  const path = resolve(dataDir)
  await checkEmpty(path)
  const made = ['store.restoring', 'identity.key', 'mesh.secret', 'key.id'].map((name) => join(path, name))
  const [begun, identity, secret, keyId] = made as [string, string, string, string]
  try {
    const store = await openHypercoreStore({ directory: begun, random: realRandom.id })
    const { head, peer, logs } = await read(store, backup, keys).catch(async (error: unknown) => {
      await store.close()
      throw error
    })
    if (peer) await writePrivateFile(identity, peer.identity)
    if (peer?.keyId !== undefined) await writeCheckedFile(keyId, { ids: [peer.keyId] })
    const self = peerIdOf(await loadIdentity(identity))
    const restored = await (peer
      ? comeBack(store, self, peer)
      : foundRestoredMesh(store, self, head!, logs, realRandom.id())
    ).finally(() => store.close())
    const own = peer ? peer.secret : createSecret()
    if (own) await writeSecretFile(secret, own)
    await rename(begun, storeIn(path)) // Before that there is nothing that a peer would start with.
    return restored
  } catch (cause) {
    for (const each of made) await rm(each, { recursive: true, force: true })
    if (!(cause instanceof BackupUnreadable)) throw cause
    throw new BadInputError(cause.message, { cause })
  }
}

async function checkEmpty(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 })
  const found = (await readdir(path)).find((name) => !STRAYS.has(name))
  if (found !== undefined)
    throw new DataDirectoryError(
      'DATA_DIR_IN_USE',
      `${path} is not empty (it has ${found}), and a backup needs a new directory. Choose one with --data-dir`,
    )
}

/** Reads the whole file, which must be complete, and puts the blocks into the store. */
async function read(
  store: LogStore,
  backup: string,
  keys: readonly Cipher[],
): Promise<{ readonly head?: BackupHead; readonly peer?: PeerHead; readonly logs: NewLogs }> {
  const logs = new Map<LogKey, LogKey>()
  const found: { head?: BackupHead; peer?: PeerHead } = {}
  const imports = new Map<LogKey, Import>()
  let ends = new Map<LogKey, number>()
  await readBackup(
    backup,
    {
      head: (value) => {
        found.head = value
        ends = new Map(value.logs)
      },
      peer: (value) => {
        found.peer = value
      },
      piece: async ({ log, blocks }) => {
        const end = ends.get(log) ?? 0
        const own = imports.get(log) ?? new Import(store, end)
        imports.set(log, own)
        if (own.length + blocks.length > end)
          throw new BackupUnreadable(backup, 'it has blocks that it does not list')
        if (blocks.length > 0) await own.add(blocks)
        if (own.length === end && blocks.length > 0) logs.set(log, await own.finish())
      },
    },
    keys,
  )
  if (!found.head && !found.peer) throw new BackupUnreadable(backup, 'a part of it is missing')
  // Otherwise it would become an encrypted mesh that no key has vouched for.
  const isEncrypted =
    found.peer?.keyId !== undefined ||
    (found.head && keysInUse(decodeRegistry(found.head.registry)).length > 0)
  if (isEncrypted && keys.length === 0)
    throw new BackupUnreadable(backup, 'it names an encryption key, but was not made with that key')
  for (const [log] of found.head?.logs ?? [])
    if (!logs.has(log)) throw new BackupUnreadable(backup, 'a part of it is missing')
  return { ...found, logs }
}

/** The file hands its blocks over, whereas the store asks for them. */
class Import {
  length = 0
  readonly #writer: WritableStreamDefaultWriter<readonly Uint8Array[]>
  readonly #done: Promise<ImportedLog>

  constructor(store: LogStore, end: number) {
    const { readable, writable } = new TransformStream<readonly Uint8Array[], readonly Uint8Array[]>()
    this.#writer = writable.getWriter()
    this.#done = store.importLog(end, readable)
    this.#done.catch(() => {}) // The next call reports it.
  }

  async add(blocks: readonly Uint8Array[]): Promise<void> {
    this.length += blocks.length
    await Promise.race([this.#done, this.#writer.write(blocks).catch(() => this.#done)])
  }

  async finish(): Promise<LogKey> {
    const [{ key }] = await Promise.all([this.#done, this.#writer.close().catch(() => {})])
    return key
  }
}

async function comeBack(
  store: LogStore,
  self: PeerId,
  { at, pointer, ancestors, peers }: PeerHead,
): Promise<RestoreOutcome> {
  await store.persist({ pointer, ancestors, peers })
  return { kind: 'peer', peerId: self, meshId: pointer.meshId, at, actors: 0 }
}
