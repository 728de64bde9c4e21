// The exports that need libp2p or hypercore. They load them at their first call, so that a module which only defines
// actors is imported at once.

import type { ActorClasses } from './api/actor.ts'
import type { RestoreOptions, RestoreOutcome, VerifyOptions } from './api/admin.ts'
import type { ArchiveAddress, ArchiveVerified } from './api/archive.ts'
import type { WithCheckedClasses } from './api/class-checks.ts'
import type { MeshNode, NodeOptions } from './api/node.ts'
import { codeOfClass } from './loader/known-code.ts'
import { importNative } from './peer/platform/native.ts'

/**
 * Starts a peer, or attaches to the process that runs the peer of this directory (docs/operating/one-machine.md).
 * Resolves when the peer takes part in the mesh: a founder when its mesh exists, a joiner when it is
 * admitted, and a returning peer at once (its mesh may still be starting). A joiner also waits up to two seconds for the
 * replicas that let the mesh survive a lost peer. A returning peer with classes that need dedicated shards waits up to five
 * seconds for the head to accept them; a later refusal closes the node. Rejects with DATA_DIR_IN_USE,
 * DATA_DIR_COPIED, DATA_DIR_UNREADABLE, DATA_DIR_OTHER_MESH, DATA_DIR_OTHER_FORMAT, WRONG_SECRET, PORT_IN_USE,
 * JOIN_FAILED, UNSUPPORTED_PLATFORM or BAD_INPUT. A founder rejects with DATA_DIR_EMPTY if its `archive` has a mesh, and with
 * MESH_UNAVAILABLE if it cannot read that. With `restore`, it rejects like {@link restoreMesh} instead of the former.
 */
export async function createNode<Actors extends ActorClasses>(
  options: WithCheckedClasses<NodeOptions, Actors>,
): Promise<MeshNode> {
  // A start may wait for long, and a file that changes meanwhile is not the one that the classes came from.
  for (const type of Object.values((options as NodeOptions | undefined)?.actors ?? {}))
    if (typeof type === 'function') codeOfClass(type)
  const loaded = await importNative(() => import('./attach/process-node.ts'))
  return loaded.createNode(options as NodeOptions)
}

/**
 * Makes the data directory `dataDir`, from an archive or a backup file. Then start a node with it. It must be empty or new,
 * or have only what a refused start or an interrupted restore has left.
 * It is the first peer of a new mesh with a new secret, or that of the refused start, to which you can invite others.
 * Rejects with BAD_INPUT if something that the restore point needs is damaged or missing,
 * with MESH_UNAVAILABLE if the bucket is away, and with DATA_DIR_IN_USE if the directory is not empty.
 * Nothing is changed then. What was written with a key needs `{ url, key }`, also a file. With a key, nothing else is taken.
 */
export async function restoreMesh(
  source: string | ArchiveAddress,
  dataDir: string,
  options?: RestoreOptions,
): Promise<RestoreOutcome> {
  return (await importNative(() => import('./peer/restoring.ts'))).restoreMesh(source, dataDir, options)
}

/**
 * Reads a whole archive or backup file, without a mesh, and names each object that is missing, damaged or forged. Rejects with
 * BAD_INPUT if there is none or it needs another `key`, and with MESH_UNAVAILABLE if the bucket is away.
 */
export async function verifyArchive(
  source: string | ArchiveAddress,
  options?: VerifyOptions,
): Promise<ArchiveVerified> {
  return (await importNative(() => import('./peer/restoring.ts'))).verifyArchive(source, options)
}
