// Checks the rules of the protocol, as far as they are visible from outside. Every message is checked when it is sent,
// against the current content of the disks, and a failure names its rule. assignments.ts checks owners and reports,
// history.ts the answers to calls, oracle.ts single blocks, and swarm/run-seed.ts the end of a run. Nothing here can see
// [safe-without-clocks] or [fixed-replica-set].
//
// These rules hold for the mesh as a whole, so no single file enforces them:
//
// - [one-actor-history] The acknowledged calls and the read results of an actor form one history, without duplicates.
// - [one-registry-history] The committed blocks of the registry form one history.
// - [ack-matches-disk] No replica acknowledges a log that its disk says is sealed, nor more blocks than it has.
// - [one-owner-at-a-time] An actor gets an owner only when every earlier owner is dead or has handed it over.
// - [pointer-never-goes-back] A store's pointer never moves back.
// - [answers-or-reported] When all faults are over, each actor answers, or a report says why not.

import type { MemoryDisk } from '../checkpoint/store/memory-disk.ts'
import { isAttached, type LogKey, type PeerId, peerOfBoot, type StoreId } from '../mesh/ids.ts'
import type { Ballot, LogHardState, Pointer, Replica } from '../mesh/log-types.ts'
import { compareBallots } from '../mesh/logs/ballot.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { comparePointers } from '../mesh/pointer.ts'
import { majority, meetsEveryMajority } from '../mesh/quorum.ts'
import type { RegistryState } from '../mesh/registry/types.ts'
import type { SimMesh, SimPeer } from '../testnet/in-process/mesh.ts'
import { Assignments } from './assignments.ts'

export class Invariants {
  readonly broken: string[] = []
  readonly #mesh: SimMesh
  readonly #successors = new Map<LogKey, LogKey>()
  readonly #blocks = new Map<LogKey, Uint8Array[]>()
  readonly #committed = new Map<LogKey, number>()
  readonly #pointers = new Map<StoreId, Pointer>()
  readonly #ended = new Set<LogKey>()
  readonly #assignments = new Assignments((text) => this.#fail(text))
  /** Acknowledged lengths by store and log. For a log that was abandoned gracefully: its length at that time. */
  readonly #acknowledged = new Map<StoreId, Map<LogKey, number>>()
  readonly #lost = new Map<
    StoreId,
    { readonly lengths: ReadonlyMap<LogKey, number>; readonly pointer: Pointer | undefined }
  >()

  constructor(mesh: SimMesh) {
    this.#mesh = mesh
    mesh.network.trace = (from, to, message) => this.sent(from, to, message)
  }

  watch(peer: SimPeer): void {
    const watch = this.#assignments.watcher(peer.id)
    peer.driver.onRegistry((state) => {
      this.#registry(peer, state)
      watch(state)
    })
  }

  /** [commit-by-majority]: a majority has all blocks that the writer considers acknowledged. */
  acknowledged({ id, driver }: SimPeer, journal: LogKey, length: number): void {
    const entry = driver.registry?.journals.get(journal)
    if (!entry) return
    const { replicas } = entry
    const holding = replicas.filter((replica) => this.#holds(replica, entry, length))
    if (holding.length < majority(replicas.length))
      this.#fail(
        `${id}: [commit-by-majority] ${length} of ${journal.slice(0, 6)} acknowledged, held by ${holding.length}`,
      )
  }

  /** Number of blocks of that registry log that any peer has reported as committed. */
  committed(log: LogKey): number {
    return this.#committed.get(log) ?? 0
  }

  /** The disk is about to lose data. What it reported until now was true. */
  remember(disk: MemoryDisk): void {
    if (!disk.storeId) return
    const lengths = new Map(this.#lost.get(disk.storeId)?.lengths)
    for (const [log, blocks] of disk.writtenLogs)
      lengths.set(log, Math.max(blocks.length, lengths.get(log) ?? 0))
    this.#lost.set(disk.storeId, { lengths, pointer: disk.durablePointer })
  }

  /** An older state of that disk was put back, so its data is older on purpose. */
  wentBack(store: StoreId): void {
    this.#pointers.delete(store)
  }

  sent(from: PeerId, to: PeerId, message: MeshMessage): void {
    // The original sender is checked. A peer that passes a message on is not responsible for its content.
    if (message.kind === 'relay') return this.sent(from, to, message.message)
    const disk = this.#mesh.disks.get(from)
    const store = disk?.storeId
    if (!disk || !store || !this.#mesh.peers.has(from)) return
    const pointer = disk.durablePointer
    this.#pointerOnDisk(from, store, pointer)
    if (message.kind === 'pointer') this.#pointer(from, message.pointer, pointer)
    else if (message.kind === 'records') this.#records(from, message, pointer)
    else if ('store' in message && 'log' in message && message.store === store)
      this.#answer(from, disk, message, disk.durableLog(message.log))
  }

  #fail(text: string): void {
    if (this.broken.length < 20) this.broken.push(`${this.#mesh.clock.now.toFixed(1)} ${text}`)
  }

  #answer(
    from: PeerId,
    disk: MemoryDisk,
    message: MeshMessage & { log: LogKey },
    hardState: LogHardState | undefined,
  ): void {
    const written = disk.writtenLogs.get(message.log)?.length ?? 0
    const held = disk.durableLength(message.log)
    const fail = (text: string) =>
      this.#fail(`${from}: ${message.kind} of ${message.log.slice(0, 6)}: ${text}`)
    if (message.kind === 'ack') {
      if (!hardState) fail('[ack-matches-disk] its class is not on disk')
      if (hardState?.seal) fail('[ack-matches-disk] it is sealed')
      if (held < message.length) fail(`[ack-matches-disk] ${message.length} acknowledged, ${held} on disk`)
      const lengths = this.#acknowledged.get(message.store) ?? new Map<LogKey, number>()
      this.#acknowledged.set(message.store, lengths)
      lengths.set(message.log, Math.max(message.length, lengths.get(message.log) ?? 0))
    } else if (message.kind === 'confirmed' || message.kind === 'peeked') {
      if (hardState?.seal) fail('[ack-matches-disk] it is sealed')
    } else if (message.kind === 'held') {
      if (held < message.length) fail(`[end-covers-acked] ${message.length} claimed, ${held} on disk`)
    } else if (message.kind === 'sealed') {
      if (hardState?.seal?.length !== (message.owed ?? message.length))
        fail('[sync-before-reply] the seal is not on disk')
      if (!atLeast(hardState?.promised, message.ballot))
        fail('[sync-before-reply] the promise is not on disk')
      if (message.accepted && !atLeast(hardState?.accepted?.ballot, message.accepted.ballot))
        fail('[sync-before-reply] the acceptance it tells of is not on disk')
      const acknowledged = this.#acknowledged.get(message.store)?.get(message.log) ?? 0
      if (hardState?.owed !== undefined && (message.owed ?? message.length) < acknowledged)
        fail(`[seal-counts-owed-blocks] its damaged copy had ${acknowledged} acknowledged`)
      if (written < message.length) fail(`[end-covers-acked] sealed at ${message.length}, ${written} on disk`)
      const filled = message.filled?.length ?? 0
      if (disk.durableLength(message.log) < filled)
        fail(`[seal-reply-is-stable] repaired to ${filled}, which is not on disk`)
    } else if (message.kind === 'accepted') {
      if (!atLeast(hardState?.accepted?.ballot, message.ballot))
        fail('[sync-before-reply] the acceptance is not on disk')
    }
  }

  #pointerOnDisk(from: PeerId, store: StoreId, pointer: Pointer | undefined): void {
    if (!pointer) return
    const before = this.#pointers.get(store)
    if (before && comparePointers(pointer, before) < 0)
      this.#fail(`${from}: [pointer-never-goes-back] its pointer moved back`)
    this.#pointers.set(store, pointer)
  }

  #pointer(from: PeerId, pointer: Pointer, stored: Pointer | undefined): void {
    this.#assignments.pointer(from, pointer)
    this.#onMachines(from, [peerOfBoot(pointer.writer), ...pointer.replicas.map(({ peer }) => peer)])
    // A peer sends its pointer to a diverged peer. Only a rescue or lost hard state can cause a fork.
    for (const why of this.#mesh.peers.get(from)!.driver.diverged().values())
      this.#fail(`${from}: [follow-own-history] ${why}`)
    if (comparePointers(pointer, stored) > 0)
      this.#fail(`${from}: [sync-before-reply] it told a pointer it has not stored`)
    if (!pointer.parent) return
    const known = this.#successors.get(pointer.parent.key)
    if (known === undefined) {
      this.#successors.set(pointer.parent.key, pointer.key)
      const of = { key: pointer.key, ordinal: pointer.term }
      const holding = pointer.replicas.filter(
        (replica) => !this.#diskOf(replica) || this.#holds(replica, of, 1),
      )
      if (holding.length < majority(pointer.replicas.length))
        this.#fail(
          `[snapshot-before-proposal] only ${holding.length} replicas of term ${pointer.term} have its snapshot`,
        )
    } else if (known !== pointer.key) this.#fail(`[one-successor] two successors of ${pointer.parent.key}`)
  }

  #records(from: PeerId, message: MeshMessage & { kind: 'records' }, pointer: Pointer | undefined): void {
    const known = this.#blocks.get(message.log) ?? []
    if (message.blocks.length > 0) this.#blocks.set(message.log, known)
    for (const [offset, block] of message.blocks.entries()) {
      const place = message.from + offset
      const before = known[place]
      if (before === block) continue
      if (before && Buffer.compare(before, block) !== 0)
        this.#fail(`${from}: [one-registry-history] two blocks at ${message.log}#${place}`)
      known[place] = block
    }
    if (message.commit <= (this.#committed.get(message.log) ?? 0) || pointer?.key !== message.log) return
    this.#committed.set(message.log, message.commit)
    const of = { key: message.log, ordinal: pointer.term }
    const holding = pointer.replicas.filter(
      (replica) => this.#knows(replica, pointer) && this.#holds(replica, of, message.commit),
    )
    if (holding.length < majority(pointer.replicas.length))
      this.#fail(
        `${from}: [apply-only-committed], [head-acts-after-commit] ${message.commit} blocks of term ${pointer.term} told as committed, ${holding.length} of ${pointer.replicas.length} replicas have them and the pointer`,
      )
  }

  #onMachines(seenBy: PeerId, keepers: readonly PeerId[]): void {
    for (const keeper of keepers)
      if (isAttached(keeper)) this.#fail(`${seenBy}: [one-copy-per-machine] ${keeper} keeps a log`)
  }

  #registry(peer: SimPeer, state: RegistryState): void {
    for (const { key, replicas, ordinal, status, coldSegment } of state.journals.values()) {
      this.#onMachines(
        peer.id,
        [...replicas, ...(coldSegment?.wanted ?? [])].map((replica) => replica.peer),
      )
      if (status.kind === 'open' || this.#ended.has(key)) continue
      this.#ended.add(key)
      if (this.#isRetired(key, ordinal)) continue
      const holding = replicas.filter((replica) => this.#holds(replica, { key, ordinal }, status.length))
      if (holding.length < (status.kind === 'sealed' ? meetsEveryMajority : majority)(replicas.length))
        this.#fail(
          `${peer.id}: [end-covers-acked] journal ${key.slice(0, 6)} ended at ${status.length}, held by ${holding.length} of ${replicas.length}`,
        )
    }
    for (const actor of state.shards.values())
      for (const segment of actor.segments)
        if (!state.journals.has(segment.journal))
          this.#fail(`${peer.id}: [retire-only-unneeded] a segment of ${actor.key} was retired`)
  }

  #holds(
    replica: Replica,
    { key: log, ordinal }: { readonly key: LogKey; readonly ordinal: number },
    length: number,
  ): boolean {
    const disk = this.#diskOf(replica)
    const held = disk?.durableLength(log)
    const lost = this.#lost.get(replica.store)?.lengths.get(log)
    const hardState = disk?.durableLog(log)
    const gone = hardState ? hardState.retired : ordinal < (disk?.durableJournalLowWaterMark ?? 0)
    const retired = gone && this.#acknowledged.get(replica.store)?.get(log)
    return Math.max(held ?? 0, lost ?? 0, hardState?.owed ?? 0, retired || 0) >= length
  }

  #knows(replica: Replica, pointer: Pointer): boolean {
    const stored = [this.#diskOf(replica)?.durablePointer, this.#lost.get(replica.store)?.pointer]
    return stored.some((each) => each !== undefined && comparePointers(each, pointer) >= 0)
  }

  /** Peers whose registry is behind may still mention a journal that was retired. */
  #isRetired(key: LogKey, ordinal: number): boolean {
    return [...this.#mesh.peers.values()].some(
      ({ driver: { registry } }) => registry && registry.nextOrdinal > ordinal && !registry.journals.has(key),
    )
  }

  #diskOf({ peer, store }: Replica): MemoryDisk | undefined {
    const disk = this.#mesh.disks.get(peer)
    return disk?.storeId === store ? disk : undefined
  }

  /** Logs on disks that neither the registry nor its chain needs any more, and ended processes that a registry still has. */
  leaks(): string[] {
    const leaks: string[] = []
    for (const { id, disk, driver } of this.#mesh.peers.values()) {
      const { pointer, registry } = driver
      const hardState = disk.durableHardState
      if (!pointer || !registry || !hardState) continue
      // The registry keeps a bounded number of dead boots, against their late messages.
      const boots = registry.boots.values().filter(({ status }) => status !== 'dead')
      for (const peer of new Set([...registry.peers.keys(), ...boots.map(({ boot }) => peerOfBoot(boot))]))
        if (isAttached(peer) && !this.#mesh.peers.has(peer)) leaks.push(`${id} remembers the process ${peer}`)
      for (const { peer } of [...registry.access.members, ...driver.members()])
        if (isAttached(peer)) leaks.push(`${id} takes the process ${peer} for a member`)
      const needed = (key: LogKey) =>
        registry.journals.has(key) || key === pointer.key || key === pointer.parent?.key
      for (const log of Object.values(hardState.logs))
        if (!log.retired && !needed(log.key) && !isRecent(log, pointer))
          leaks.push(`${id} keeps ${log.class} ${log.key.slice(0, 6)} ordinal ${log.ordinal}`)
      for (const [key, blocks] of disk.writtenLogs)
        if (!needed(key) && (!hardState.logs[key] || hardState.logs[key].retired))
          leaks.push(`${id} has ${blocks.length} blocks of ${key.slice(0, 6)} that nobody knows of`)
    }
    return leaks
  }
}

/**
 * Recent logs are no leaks: registry logs of this term and the last one, and logs first known from a seal of this term,
 * which the next term removes.
 */
const isRecent = ({ class: of, ordinal, promised }: LogHardState, { term }: Pointer): boolean =>
  of === 'registry' ? ordinal >= term - 1 : ordinal < 0 && (promised?.n ?? -1) >= term

const atLeast = (stored: Ballot | undefined, told: Ballot): boolean =>
  stored !== undefined && compareBallots(stored, told) >= 0
