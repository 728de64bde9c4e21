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

import { type Link, linksOf } from '../../../../checkpoint/records/links.ts'
import { isFreed } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, isHashed, type LogKey } from '../../../../mesh/ids.ts'
import type { JournalClass } from '../../../../mesh/log-types.ts'
import { within } from '../../../ports/timing.ts'
import { isExpired } from '../read/passive.ts'
import { hasRecords } from '../read/restore.ts'
import { Forgetting } from './forgetting.ts'
import type { CompactionParts, StoredName } from './parts.ts'
import { restateSleeper } from './sleeper-copy.ts'

/** Compaction goes on without an actor whose copy takes longer. That copy keeps running. */
const PATIENCE_MS = 5000

export class CompactionWriter {
  readonly forgetting: Forgetting
  readonly #init: CompactionParts
  readonly #copied: (name: StoredName) => void

  constructor(init: CompactionParts, copied: (name: StoredName) => void) {
    this.#copied = copied
    this.#init = init
    this.forgetting = new Forgetting(init)
  }

  /** Copies the names out of `from`, and resolves with those that failed. Rejects if this boot may not write any more. */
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
      if (turn) await turn // Without a pause, the names share their lookups and blocks.
      copies.push(copy(key).catch(() => {}))
    }
    await within(clock, Promise.all(copies), PATIENCE_MS, undefined)
    return new Set(open) // Copies that are late go on changing `open`.
  }

  /** [tombstone-outlives-records]. Throws SegmentUnreachable. */
  async needsTombstone({ key, shard, last }: StoredName, journal: LogKey): Promise<boolean> {
    const { journals, reader, clock } = this.#init
    if (last === undefined || !isFreed(last) || !isExpired(last, clock.wall()) || !isHashed(shard.key))
      return true
    if (!journals.olderAreClosed(journal)) return true // open journals are not yet listed as segments
    const others = shard.segments.filter((segment) => segment.journal !== journal)
    return hasRecords(reader, key, others)
  }

  async #copyOne(resident: StoredName, from: LogKey, to: LogKey): Promise<void> {
    const { mesh, residents } = this.#init
    const { key, shard, last, activation, journal: at, written } = resident
    if (last === undefined) return
    // A copy also erases the answers in memory, which the next snapshot would write again.
    const erases = activation !== undefined && mesh.registry!.erasure.answers === true
    const goes = ({ journal, epoch }: Link): boolean =>
      // A shard that has returned to its owner has the current journal as a segment, so `from` can be `to`.
      (journal !== to || epoch < shard.epoch) && journal === from
    const oldest = linksOf(written).find(goes) // [copy-before-drop]
    if (oldest === undefined && !erases && activation?.log.now?.isSettled !== false) return
    if (activation === undefined && at === from && isExpired(last, this.#init.clock.wall()))
      return (await this.needsTombstone(resident, from))
        ? residents.with(key, (now) => this.#write(now, goes))
        : this.forgetting.add(key, written!)
    const base = activation === undefined && shard.status.kind === 'running' ? oldest?.before : undefined
    if (base === undefined) await this.#write(resident, goes)
    else if (!(await residents.rewrite(resident, () => restateSleeper(this.#init, resident, base))))
      await residents.with(key, (now) => this.#write(now, goes))
    this.#copied(resident)
  }

  async #write(resident: StoredName, goes: (link: Link) => boolean): Promise<void> {
    if (resident.shard.status.kind !== 'running') throw new Error(`${resident.key} is leaving`)
    const activation = this.#init.residents.activationOf(resident)
    const wasLoaded = activation.log.now !== undefined
    await activation.vacate(goes) // [copy-without-object]
    const { bytes, written } = activation.log.now ?? {}
    if (wasLoaded && written?.before !== undefined) return // Its state was neither read nor written.
    void this.#init.mesh.background.spend('compaction', 0, bytes) // The next names wait for it.
  }
}
