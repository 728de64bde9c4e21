// Copies live data from older journals into the current one: states and tombstones. compactor.ts says when. A passivated
// actor is copied without being started. Of a chain whose snapshot stays, only deltas are copied.
//
// - [copied-means-acked] A name counts as copied only when its copy is acknowledged, because the old journals are
//   deleted afterwards.
// - [copy-latest-incarnation] A name is looked up right before it is copied. Otherwise an earlier incarnation could
//   overwrite the current one.
// - [copy-without-object] A log is copied whether or not it has an object, because its start may fail for a long time.
// - [tombstone-outlives-records] A tombstone stays while it answers repeats or keeps its name, and as long as an older
//   segment has a record of its name.

import { NO_PATCH } from '../../../../checkpoint/records/codec.ts'
import { type ChainFragment, fragmentsOf } from '../../../../checkpoint/records/fragments.ts'
import {
  type EncodedRecord,
  encodeDelta,
  isFreed,
  upkeepNote,
} from '../../../../checkpoint/records/records.ts'
import { type ActorKey, isHashed, type LogKey } from '../../../../mesh/ids.ts'
import { must } from '../../../../mesh/invariant.ts'
import type { JournalClass } from '../../../../mesh/log-types.ts'
import { keepsTombstones } from '../../../../mesh/registry/rekeying.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { within } from '../../../ports/timing.ts'
import { lastBlockOf } from '../inventory/cold-segment-inventory.ts'
import { isExpired } from '../read/passive.ts'
import { deltasAfter, hasRecords } from '../read/restore.ts'
import { Forgetting } from './forgetting.ts'
import type { CompactionParts, RewrittenActor, StoredName } from './parts.ts'

/** Compaction goes on without an actor whose copy takes longer. That copy keeps running. */
const PATIENCE_MS = 5000

export class CompactionWriter {
  readonly forgetting: Forgetting
  readonly #init: CompactionParts
  readonly #copied: (name: StoredName) => void
  #isStopped = false

  constructor(init: CompactionParts, copied: (name: StoredName) => void) {
    this.#copied = copied
    this.#init = init
    this.forgetting = new Forgetting(init)
  }

  /** Copies the actors out of the journal `from`, and resolves with the names that failed. Rejects if this boot is over. */
  async copy(wanted: JournalClass, names: readonly ActorKey[], from: LogKey): Promise<ReadonlySet<ActorKey>> {
    const { journals, residents, mesh, clock } = this.#init
    const { key: to } = await journals.current(wanted)
    const open = new Set(names)
    const copy = async (key: ActorKey): Promise<void> => {
      await residents.with(key, (resident) => this.#copyOne(resident, from, to)) // [copy-latest-incarnation]
      open.delete(key) // [copied-means-acked]
    }
    const copies: Promise<void>[] = []
    for (const key of names) {
      const turn = mesh.background.spend('compaction', 1)
      if (turn) await turn // Await only a real pause, so that the names share their lookups and blocks.
      copies.push(copy(key).catch(() => {}))
    }
    await within(clock, Promise.all(copies), PATIENCE_MS, undefined)
    return new Set(open) // A copy, because late results still change `open`.
  }

  /** A closing host waits only for the actors that are awake by now. A later copy would look like a change that it has lost. */
  stop(): void {
    this.#isStopped = true
  }

  /** Whether the name's last record in `journal` must be kept [tombstone-outlives-records]. Throws SegmentUnreachable. */
  async needsTombstone({ key, shard, last }: StoredName, journal: LogKey): Promise<boolean> {
    const { journals, reader, clock, mesh } = this.#init
    if (last === undefined || !isFreed(last) || !isExpired(last, clock.wall()) || !isHashed(shard.key))
      return true
    if (keepsTombstones(registryOf(mesh), key)) return true
    if (!journals.olderAreClosed(journal)) return true // An open journal may have records, and is no segment yet.
    const others = shard.segments.filter((segment) => segment.journal !== journal)
    return hasRecords(reader, key, others)
  }

  async #copyOne(resident: StoredName, from: LogKey, to: LogKey): Promise<void> {
    const { mesh, residents } = this.#init
    const { key, shard, last, activation, journal: at, written } = resident
    if (last === undefined) return
    // If an erasure covers answers, copy an awake actor in any case. Or its next snapshot would write those in memory again.
    const erases = activation !== undefined && registryOf(mesh).erasure.answers === true
    const mustGo = ({ journal, epoch }: ChainFragment): boolean =>
      // A shard that has returned to its owner has the current journal as a segment, so `from` can be `to`.
      (journal !== to || epoch < shard.epoch) && journal === from
    const oldest = fragmentsOf(written).find(mustGo) // [copy-before-drop]
    if (oldest === undefined && !erases && activation?.log.now?.isClearOf(mustGo) !== false) return
    if (activation === undefined && at === from && isExpired(last, this.#init.clock.wall()))
      return (await this.needsTombstone(resident, from))
        ? residents.with(key, (now) => this.#write(now, mustGo))
        : this.forgetting.add(key, must(written, 'the chain of a tombstone'))
    const base = activation === undefined && shard.status.kind === 'running' ? oldest?.before : undefined
    if (base === undefined) await this.#write(resident, mustGo)
    else if (!(await residents.rewrite(resident, () => restateSleeper(this.#init, resident, base))))
      await residents.with(key, (now) => this.#write(now, mustGo))
    this.#copied(resident)
  }

  async #write(resident: StoredName, mustGo: (fragment: ChainFragment) => boolean): Promise<void> {
    if (resident.shard.status.kind !== 'running') throw new Error(`${resident.key} is leaving`)
    if (this.#isStopped) throw new Error('its host is closing')
    const activation = this.#init.residents.activationOf(resident)
    const wasLoaded = activation.log.now !== undefined
    const isRewriting = activation.log.now?.isRewriting
    await activation.vacate(mustGo) // [copy-without-object]
    if (isRewriting) return // The actor's own change has replaced the old records.
    const { bytes, written } = activation.log.now ?? {}
    if (wasLoaded && written?.before !== undefined) return // Only deltas were copied, which costs little.
    void this.#init.mesh.background.spend('compaction', 0, bytes) // The next names wait until these bytes are paid for.
  }
}

/**
 * Takes the deltas of a sleeping actor out of an old journal without reading its snapshot: one delta restates all that follows
 * the fragment `kept` (checkpoint/records/fragments.ts). A journal can have a short message for each of thousands of large actors, and
 * loading them would read gigabytes. Resolves with undefined if the journal was rolled meanwhile, or the actor has to be loaded
 * after all. The caller has locked the name.
 */
async function restateSleeper(
  parts: CompactionParts,
  name: StoredName,
  kept: ChainFragment,
): Promise<RewrittenActor | undefined> {
  const { journals, mesh } = parts
  const { key: actor, shard } = name
  const { incarnation } = must(name.last, 'the last record of a sleeper')
  const written = must(name.written, 'the chain of a sleeper')
  const side = journals.side(shard.options.class)
  if (side.baseOf(actor, kept) === undefined) return undefined
  const place = [
    must(journals.ordinalOf(written.journal), 'the journal of a fragment'),
    lastBlockOf(written),
  ] as const
  const read = await deltasAfter(parts, { actor, incarnation }, written, kept)
  if (!read?.tags?.wakeAt) return undefined // It may have a prepared transaction, so load it [pause-splits-no-transaction].
  const { tally: _, changedAt = place, ...tags } = read.tags
  const life = { incarnation, epoch: shard.epoch, sequence: written.sequence + 1 }
  const head = { actor, ...life, kind: 'delta' } as const
  const body = encodeDelta({ patches: NO_PATCH, calls: [], taskQueue: [], restated: read.deltas })
  void mesh.background.spend('compaction', 0, body.length) // The next names wait until these bytes are paid for.

  const fragment = await side.writeOnce((): EncodedRecord | undefined => {
    const base = side.baseOf(actor, kept)
    return base && { head, body, note: upkeepNote('snapshot'), tags: { ...tags, changedAt, base } }
  })
  const { wakeAt, absence, endedAt, isHalted, hasWaitingWork } = read.tags
  return (
    fragment && { ...life, ...fragment, before: kept, wakeAt, absence, endedAt, isHalted, hasWaitingWork }
  )
}
