// Checks durability by counting machines. The other checks trust a log's current replica set, so they cannot see that it
// is too small. This one reads replica sets only to learn that the mesh is whole (fully replicated).
//
// - [answered-on-two-disks] Once a mesh has been whole with three copies, every answered change is synced on two disks;
//   with five, on three. The check searches the disks for the bytes of the change. A lost disk counts with what it had,
//   until the mesh is whole again.
// - [serves-without-minority] From then on it serves without a person while one machine is missing; with five copies,
//   two. A machine that has lost its disk counts as missing until the mesh is whole again. sequences/run.ts,
//   swarm/run-seed.ts and availability.ts check that.

import { decode, encode } from '../checkpoint/records/codec.ts'
import { readHeader } from '../checkpoint/records/records.ts'
import { tryRead } from '../checkpoint/shapes.ts'
import type { DiskImage, MemoryBlock, MemoryDisk } from '../checkpoint/store/memory-disk.ts'
import { isAttached, type PeerId } from '../mesh/ids.ts'
import type { Pointer, Replica } from '../mesh/log-types.ts'
import { majority } from '../mesh/quorum.ts'
import type { RegistryBlock } from '../mesh/registry/blocks.ts'
import type { SimMesh } from '../testnet/in-process/mesh.ts'
import type { Invariants } from './invariants.ts'

interface KeptSet {
  readonly replicas: readonly Replica[]
}

const LOOK_EVERY_MS = 100

/** Whether a block of the log has `bytes`, or a record of which it has all parts: a cut between two may go through them. */
function isIn(blocks: readonly { readonly block: Uint8Array }[], bytes: Uint8Array): boolean {
  if (blocks.findLast(({ block }) => includes(block, bytes))) return true
  const begun = new Map<string, Uint8Array[]>()
  for (const { block } of blocks)
    for (const { actor, part, parts, offset, length } of tryRead(() => readHeader(block), block) ?? []) {
      const found = part === 0 ? [] : (begun.get(actor) ?? [])
      found.push(block.subarray(offset, offset + length))
      begun.set(actor, found)
      if (found.length === parts && includes(Buffer.concat(found), bytes)) return true
    }
  return false
}

export class Machines {
  readonly broken: string[] = []
  readonly #mesh: SimMesh
  readonly #invariants: Invariants
  readonly #copies: number
  /** The contents of the disks that were lost since the mesh was last whole. */
  readonly #lost = new Map<PeerId, readonly DiskImage[]>()
  /** What each disk had when its files were last truncated. */
  readonly #uncut = new Map<PeerId, DiskImage>()
  #wasWhole = false

  constructor(mesh: SimMesh, invariants: Invariants, copies: number) {
    this.#mesh = mesh
    this.#invariants = invariants
    this.#copies = copies
    const look = (): void => {
      if ((!this.#wasWhole || this.#lost.size > 0) && this.isWhole()) {
        this.#wasWhole = true
        this.#lost.clear()
      }
      mesh.clock.set(LOOK_EVERY_MS, look)
    }
    look()
  }

  /** Whether the mesh must serve without these machines [serves-without-minority]. */
  canSpare(missing: readonly PeerId[]): boolean {
    const { size } = new Set([...missing, ...this.#lost.keys()])
    return this.#wasWhole && size <= this.#copies - majority(this.#copies)
  }

  /** The machine is about to lose its disk. */
  loses(id: PeerId): void {
    this.#lost.set(id, [...(this.#lost.get(id) ?? []), this.#mesh.disks.get(id)!.image()])
  }

  /** Files of the machine are about to be truncated. An answer that rests on their synced blocks may be on its way. */
  cuts(id: PeerId): void {
    this.#uncut.set(id, this.#mesh.disks.get(id)!.image())
  }

  /** A person has removed so many peers that nothing is promised until the mesh is whole again. */
  shrunk(): void {
    this.#wasWhole = false
  }

  /** A call that stored this text has been answered, now or earlier [answered-on-two-disks]. */
  answered(text: string): void {
    if (!this.#wasWhole) return
    const bytes = encode(text)
    const holders = [...this.#mesh.disks].flatMap(([id, disk]) => {
      if (isAttached(id)) return [] // Its scratch folder ends with it.
      const images = [...(this.#lost.get(id) ?? []), this.#uncut.get(id)]
      const former = images.flatMap((image) => [...(image?.durable.values() ?? [])])
      const logs = [...syncedLogs(disk), ...former]
      return logs.some((blocks) => isIn(blocks, bytes)) ? [id] : []
    })
    if (holders.length >= majority(this.#copies) || this.broken.length >= 20) return
    const at = this.#mesh.clock.now.toFixed(1)
    this.broken.push(
      `${at} [answered-on-two-disks] ${text} was answered, and is only on the disks of [${holders}]`,
    )
  }

  /** Every member runs, and every log that exists or is decided has all its copies on their disks. */
  isWhole(): boolean {
    const { peers } = this.#mesh
    const drivers = [...peers.values()].flatMap(({ id, driver }) => (isAttached(id) ? [] : driver))
    const { pointer, registry } = drivers.find(({ isHead }) => isHead) ?? {}
    if (!pointer || !registry) return false
    const isThere = ({ peer, store }: Replica): boolean => peers.get(peer)?.disk.storeId === store
    const isKept = ({ replicas }: KeptSet): boolean =>
      replicas.length >= this.#copies && replicas.every(isThere)
    return (
      drivers.every((driver) => driver.admitted && driver.pointer?.key === pointer.key) &&
      [...registry.peers.values()].every(
        (entry) => isAttached(entry.peer) || (isThere(entry) && !entry.removed),
      ) &&
      [pointer, ...registry.journals.values()].every(isKept) &&
      decidedSets(this.#mesh, pointer, this.#invariants.committed(pointer.key)).every(isKept)
    )
  }
}

/**
 * Sets of replicas that are on some disk, or on their way there, and may still be committed: journals opened in
 * blocks from `committed` on, and accepted successors.
 */
function decidedSets({ peers }: SimMesh, { key: log }: Pointer, committed: number): KeptSet[] {
  const sets: KeptSet[] = []
  for (const { disk } of peers.values()) {
    const successor = disk.durableLog(log)?.accepted?.successor
    if (successor) sets.push(successor)
    const written = disk.writtenLogs.get(log)?.slice(committed) ?? []
    for (const { block } of [...written, ...disk.blocksInFlight(log)]) {
      const content = decode(block) as RegistryBlock
      if (content.kind !== 'commands') continue
      for (const { command } of content.commands) if (command.kind === 'open') sets.push(command)
    }
  }
  return sets
}

const syncedLogs = (disk: MemoryDisk): (readonly MemoryBlock[])[] =>
  [...disk.writtenLogs].map(([log, blocks]) => blocks.slice(0, disk.durableLength(log))).reverse()

const includes = (block: Uint8Array, bytes: Uint8Array): boolean =>
  Buffer.from(block.buffer, block.byteOffset, block.length).indexOf(bytes) >= 0
