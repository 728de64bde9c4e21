// Copies shards without an owner out of a journal that an erasure has condemned. Say that a class was removed from the app,
// and its actors sleep beside a deleted customer. No host can own their shards, but copying a record needs no class.
//
// So this peer borrows an epoch of the shards, and writes snapshots under that epoch into its own journal. The snapshots have the
// same states as before, and count only once the registry lists them [lent-epoch-has-one-writer]. If a host with the class
// appears meanwhile, it gets the shards at once, and the registry refuses the remaining copies.

import { fragmentsOf } from '../../../checkpoint/records/fragments.ts'
import { isFreed } from '../../../checkpoint/records/records.ts'
import type { ActorKey, LogKey } from '../../../mesh/ids.ts'
import type { JournalClass } from '../../../mesh/log-types.ts'
import { hasLabels } from '../../../mesh/placement/candidates.ts'
import { mayKeep } from '../../../mesh/placement/replicas.ts'
import { classKey } from '../../../mesh/registry/class.ts'
import { keepsTombstones } from '../../../mesh/registry/rekeying.ts'
import type { Command, ShardEntry, ShardEpoch } from '../../../mesh/registry/types.ts'
import type { OpenJournal } from '../../driver/mesh-handle.ts'
import { ActivationLog } from '../../kernel/activation/log/activation-log.ts'
import type { HostInit } from '../../kernel/host/residents.ts'
import { countActors, SHARDS_PER_COMMAND } from '../../kernel/storage/compaction/compactor.ts'
import { Forgetting } from '../../kernel/storage/compaction/forgetting.ts'
import { pagesOfNames } from '../../kernel/storage/compaction/names.ts'
import { type JournalUse, useOf } from '../../kernel/storage/compaction/uses.ts'
import { isExpired } from '../../kernel/storage/read/passive.ts'
import { hasRecords, newestOf } from '../../kernel/storage/read/restore.ts'
import { entryIn } from '../../kernel/type/actor-entry.ts'
import { within } from '../../ports/timing.ts'

/** How often a waiting write checks whether its journal was rolled, because then no acknowledgement may ever come. */
const CHECK_MS = 100
/** The number of actors that are copied together doubles while their states are smaller than this. */
const PORTION_BYTES = 1024 * 1024
/** Few tries are enough: after a roll, only one actor is copied at a time, and a journal makes room for one state. */
const MOST_TRIES = 8

/**
 * Copies the shards without an owner out of the journal `from`. This peer's disk gets a copy, so shards are skipped if this peer
 * lacks their key or labels. Rejects if the copying was interrupted.
 */
export async function evacuate(init: HostInit, from: LogKey): Promise<void> {
  const { shards, journals, peers } = init.mesh.registry!
  const [self, journal] = [peers.get(init.mesh.self)!, journals.get(from)]
  const mayCopy = ({ owner, options }: ShardEntry): boolean =>
    owner === null &&
    hasLabels(self.labels, options.labels) &&
    mayKeep({ ...self, canKeep: true }, options.class)
  const use = journal && useOf(journal, shards.unusual().filter(mayCopy))
  if (use === undefined) return
  for (const alike of Map.groupBy(use.shards.values(), ({ options }) => classKey(options.class)).values())
    for (let first = 0; first < alike.length; first += SHARDS_PER_COMMAND)
      await new Evacuation(init, use, alike.slice(first, first + SHARDS_PER_COMMAND)).run().catch((error) => {
        init.warn(alike[first]!, 'an erasure could not copy shards without a host', error)
        throw error
      })
}

/** Copies some shards of one journal class. */
class Evacuation {
  readonly #init: HostInit
  readonly #from: JournalUse
  readonly #shards: ReadonlyMap<ActorKey, ShardEntry>
  readonly #class: JournalClass
  readonly #forgetting: Forgetting
  /** Each destination journal gets an epoch of its own, so that what a failed copy has left in the last one never counts. */
  #lentEpochs = 0
  #to: OpenJournal | undefined

  constructor(init: HostInit, from: JournalUse, shards: readonly ShardEntry[]) {
    this.#init = init
    this.#from = from
    this.#forgetting = new Forgetting(init)
    this.#shards = new Map(shards.map((shard) => [shard.key, shard]))
    this.#class = shards[0]!.options.class
  }

  async run(): Promise<void> {
    const { mesh, reader, boot } = this.#init
    const { extent } = this.#from
    let [size, tries] = [1, 0]
    for await (const page of extent.length > 0 ? pagesOfNames(reader, extent) : []) {
      const names = page.filter((name) => this.#shards.has(mesh.registry!.shards.keyOf(name)))
      while (names.length > 0) {
        if (++tries > MOST_TRIES) throw new Error('no journal took the copies')
        const bytes = await this.#copy(names.slice(0, size))
        if (bytes !== undefined) {
          names.splice(0, size)
          tries = 0
        }
        size = bytes !== undefined && bytes < PORTION_BYTES ? Math.min(2 * size, page.length) : 1
      }
    }
    if (extent.length > 0) await countActors(this.#init, extent, [...this.#shards.values()]) // [count-before-drop]
    const shards = this.#epochs().map((each) => ({ ...each, upTo: each.epoch }))
    await this.#command({
      kind: 'trim',
      journal: extent.journal,
      boot,
      shards,
      forgotten: await this.#forgetting.deletions(),
    })
  }

  /**
   * Resolves with the bytes of the actors' states once the registry lists the copies, or with undefined if the journal was
   * rolled.
   */
  async #copy(names: readonly ActorKey[]): Promise<number | undefined> {
    const { mesh, journals, clock, boot } = this.#init
    const to = await this.#destination()
    const logs: ActivationLog[] = []
    try {
      await Promise.all(names.map((name) => this.#choose(name, logs)))
      await Promise.all(logs.map((log) => log.loadIfReadable()))
      const written = Promise.all(logs.map((log) => this.#write(log)))
      while (!(await within(clock, written, CHECK_MS, undefined)) && !to.rolled)
        if (mesh.boot !== boot) throw new Error('this boot is over')
    } finally {
      for (const log of logs) log.fail(new Error('its copy is over'))
    }
    if (to.rolled) return undefined

    const touched = new Set(logs.map(({ entry }) => mesh.registry!.shards.keyOf(entry.key)))
    const shards = this.#epochs().filter(({ shard }) => touched.has(shard))
    if (shards.length > 0)
      await this.#command({ kind: 'copied', journal: to.key, length: journals.acknowledged(to.key)!, shards }) // [copied-means-acked]
    const bytes = logs.reduce((sum, { now }) => sum + now!.bytes, 0)
    await mesh.background.spend('compaction', names.length, bytes)
    return bytes
  }

  async #destination(): Promise<OpenJournal> {
    if (this.#to?.rolled === false) return this.#to
    await this.#command({ kind: 'lend', shards: this.#epochs() })
    this.#lentEpochs++
    this.#to = await this.#init.journals.current(this.#class)
    return this.#to
  }

  /** Adds the actor's log to `logs` if its newest state has a record in the condemned journal. */
  async #choose(name: ActorKey, logs: ActivationLog[]): Promise<void> {
    const { mesh, reader, clock } = this.#init
    const from = this.#from.journal.key
    const shard = this.#shards.get(mesh.registry!.shards.keyOf(name))!
    const newest = await newestOf(reader, name, shard.segments, shard)
    if (newest === undefined) return
    const entry = entryIn({ ...shard, epoch: shard.epoch + this.#lentEpochs - 1 }, name, newest.incarnation)
    if (!fragmentsOf(newest).some(({ journal }) => journal === from)) return
    if (isFreed(newest) && isExpired(newest, clock.wall()) && !keepsTombstones(mesh.registry!, name)) {
      const others = shard.segments.filter(({ journal }) => journal !== from) // [tombstone-outlives-records]
      if (!(await hasRecords(reader, name, others))) return this.#forgetting.add(name, newest)
    }
    const log: ActivationLog = new ActivationLog(entry, {
      services: this.#init,
      find: async () => newest,
      pending: { report: () => {}, waiting: [] },
      staysAwake: true, // Only the class could tell that an actor without a due time may sleep.
      owner: { fail: (error) => log.fail(error) },
    })
    logs.push(log)
  }

  #write(log: ActivationLog): Promise<void> {
    log.eraseAnswers()
    return log.now!.writeSnapshot()
  }

  /** The epochs that the registry has for the shards, unless another peer has owned or borrowed them meanwhile. */
  #epochs(): readonly ShardEpoch[] {
    return Array.from(this.#shards.values(), ({ key, epoch }) => ({
      shard: key,
      epoch: epoch + this.#lentEpochs,
    }))
  }

  async #command(command: Command): Promise<void> {
    const result = await this.#init.mesh.command(command)
    if (!result.ok) throw new Error(result.detail)
  }
}
