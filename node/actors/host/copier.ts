// Keeps old journals short-lived. If an actor's state is in older journals (of a lost boot, or of a journal that this
// boot has rolled), the copier loads the actor in the background, writes it into the present journal, and reports that
// with `trim`. Then the old journals can be retired. It works through the registry's `sources`, so it continues after
// any interruption.
//
//  T1 The old journals may have been on disk for long. So the copy is on the disks of a majority before `trim`,
//     whatever the class asks for new records. Otherwise a power failure could destroy data that would have survived
//     without the copy.
//  T2 An actor that has waited for its turn is copied as the registry has it by then. Otherwise an earlier life of the
//     name could take its place.
//  T3 A log in memory is copied whether or not it has an object, because its start may fail for a long time.
//  T4 A crowd of calls for such actors comes first, for a few seconds at most. These calls write the states anyway.

import type { Position } from '../../../checkpoint/records/actor-log.ts'
import type { ActorKey, BootId, LogKey } from '../../../mesh/ids.ts'
import type { JournalClass } from '../../../mesh/log-types.ts'
import type { ActorEntry, RegistryState } from '../../../mesh/registry/types.ts'
import type { Clock } from '../../ports.ts'
import { Debounce, within } from '../../timing.ts'
import type { Activation } from '../activation/activation.ts'
import { Batches } from '../activation/command-batches.ts'
import type { HomeServices } from '../activation/services.ts'
import type { KeptHistory } from '../type/kept-history.ts'
import { carryHistories, newKeyFor, olderAreClosed, type Promised } from './history-carrier.ts'

/** Actors that are loaded at a time: enough to overlap their round trips, few enough to leave room for calls. */
const MAX_COPYING = 8
/**
 * A state that is in memory counts by its size, and at most as much as one that has to be loaded. So many small ones fill
 * a block together.
 */
const LOADING_BYTES = 32 * 1024
const LEAST_BYTES = 1024
/** If an actor cannot be restored within this time, the next one has its turn. The first one continues to try. */
const PATIENCE_MS = 5000
const RETRY_MS = 1000
/** Calls are a crowd while this many of their starts begin or end in each round (T4). */
const CROWD = 16
const ROUND_MS = 250
/** Calls that have waited for a recovery arrive within this time after it. */
const ARRIVAL_MS = 30
/** Actors that nobody calls wait meanwhile, with their alarms and sends. */
const MOST_ROUNDS = 20

interface Copied {
  readonly actor: ActorKey
  readonly epoch: number
  readonly class: JournalClass
  readonly index: number
}

interface CarriedHistory extends Promised {
  /** The last block with the actor's data. */
  last: number
}

export interface CopierInit extends HomeServices {
  readonly boot: BootId
  readonly clock: Clock
  readonly activationOf: (entry: ActorEntry) => Activation
}

export class Copier {
  readonly #init: CopierInit
  readonly #wanted = new Set<ActorKey>()
  /** Actors that are tried again after a pause, so that nothing runs in a tight loop. */
  readonly #later = new Set<ActorKey>()
  /** Actors that are being copied, from the first step to the report. */
  readonly #copying = new Set<ActorKey>()
  /** What is being loaded or written; see {@link LOADING_BYTES}. */
  #busyBytes = 0
  readonly #trims: Batches<LogKey, Copied>
  readonly #histories: Batches<LogKey, CarriedHistory>
  /** The last report for each actor, so that a trim without effect is not repeated for ever. */
  readonly #reported = new Map<ActorKey, string>()
  readonly #again: Debounce
  /** Starts for calls that have begun or ended in this round, and the rounds in a row with a crowd. */
  #called = 0
  #crowdedRounds = 0
  /** Actors of this boot at the last change of the registry. */
  #load = 0
  readonly #round: Debounce
  #stopped = false

  constructor(init: CopierInit) {
    this.#init = init
    this.#again = new Debounce(init.clock, RETRY_MS, () => {
      for (const key of this.#later) if (!this.#copying.has(key)) this.#wanted.add(key)
      this.#later.clear()
      this.#work()
    })
    this.#round = new Debounce(init.clock, ROUND_MS, () => this.#endRound())
    this.#trims = new Batches(init.clock, (journal, copied) => this.#trim(journal, copied))
    this.#histories = new Batches(init.clock, (journal, histories) => this.#carryAll(journal, histories))
  }

  /** Checks a running actor of this boot in the committed registry. */
  consider(
    entry: ActorEntry,
    position: Pick<Position, 'journal'> | undefined,
    registry: RegistryState,
  ): void {
    if (this.#wanted.has(entry.key)) return
    const stale = position !== undefined && registry.journals.get(position.journal)?.status.kind !== 'open'
    if (entry.sources.length === 0) this.#reported.delete(entry.key)
    if (entry.sources.length === 0 && !stale) return
    if (position !== undefined && this.#reported.get(entry.key) === reportOf(entry, position.journal)) return
    if (!this.#copying.has(entry.key)) this.#wanted.add(entry.key)
    this.#work()
  }

  /** If many actors have come at once, their calls may be on the way (T4). */
  registryChanged(): void {
    const load = this.#init.mesh.registry?.actors.at(this.#init.boot).load ?? 0
    if (load - this.#load >= MAX_COPYING && !this.#stopped) {
      this.#crowdedRounds ||= 1
      this.#round.ask(ARRIVAL_MS)
    }
    this.#load = load
  }

  /** A call loads an actor that has to be copied (T4). */
  giveWay(start: Promise<unknown>): void {
    this.#count()
    start.then(this.#count, this.#count)
  }

  readonly #count = (): void => {
    this.#called++
    if (!this.#stopped) this.#round.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#wanted.clear()
    this.#again.stop()
    this.#round.stop()
    this.#trims.stop()
    this.#histories.stop()
  }

  #endRound(): void {
    this.#crowdedRounds = this.#called >= CROWD ? this.#crowdedRounds + 1 : 0
    this.#called = 0
    if (this.#crowdedRounds > 0) this.#round.ask()
    this.#work()
  }

  /** T4 */
  get #givesWay(): boolean {
    return (this.#called >= CROWD || this.#crowdedRounds > 0) && this.#crowdedRounds < MOST_ROUNDS
  }

  #work(): void {
    if (this.#givesWay) return
    for (const key of this.#wanted) {
      if (this.#stopped || this.#busyBytes >= MAX_COPYING * LOADING_BYTES) return
      this.#wanted.delete(key)
      const entry = this.#init.mesh.registry?.actors.get(key)
      if (entry?.home !== this.#init.boot || entry.status.kind !== 'running') continue // T2
      this.#copying.add(key)
      void this.#copy(entry).finally(() => {
        this.#copying.delete(key)
        this.#work()
      })
    }
  }

  async #copy(entry: ActorEntry): Promise<void> {
    const { activationOf, mesh, clock } = this.#init
    const actor = activationOf(entry)
    const bytes = Math.min(LOADING_BYTES, LEAST_BYTES + (actor.log.now?.bytes ?? LOADING_BYTES))
    const copied = actor.copy(({ journal }) => mesh.registry?.journals.get(journal)?.status.kind !== 'open')
    try {
      this.#busyBytes += bytes
      const position = await within(clock, copied, PATIENCE_MS, undefined).finally(() => this.#copied(bytes))
      if (this.#stopped) return
      if (this.#givesWay) return void this.#wanted.add(entry.key)
      if (position !== undefined) {
        const { key, epoch, options } = entry
        const kept = actor.info?.history
        const index = kept ? await this.#carry(entry, kept, position) : position.index
        await this.#trims.add(position.journal, { actor: key, epoch, class: options.class, index })
        this.#reported.set(entry.key, reportOf(entry, position.journal))
        return
      }
    } catch {
      // The actor ended or was released, or there was no head. The registry still says what has to be done.
    }
    this.#retry(entry)
  }

  /** Copies the promised history into the journal of the state. Resolves with the last block that must be durable there. */
  async #carry(entry: ActorEntry, kept: KeptHistory, { journal, index }: Position): Promise<number> {
    const { registry } = this.#init.mesh
    const now = registry?.actors.get(entry.key)
    if (now?.epoch !== entry.epoch || !olderAreClosed(now, journal, registry!))
      throw new Error('an older journal is not closed yet') // history-carrier C1
    const history: CarriedHistory = { entry: now, kept, last: -1 }
    await this.#histories.add(journal, history)
    return Math.max(index, history.last)
  }

  async #carryAll(to: LogKey, histories: readonly CarriedHistory[]): Promise<void> {
    const { reader, journals, mesh, cipher, slicing } = this.#init
    const side = journals.side(histories[0]!.entry.options.class)
    const newKey = cipher && newKeyFor(to, mesh.registry!, { keys: cipher, pause: slicing.pause })
    const last = await carryHistories(reader, histories, { side, to, newKey })
    if (last === undefined) throw new Error(`${to} was rolled`)
    for (const history of histories) history.last = last
  }

  #copied(bytes: number): void {
    this.#busyBytes -= bytes
    this.#work()
  }

  async #trim(journal: LogKey, copied: readonly Copied[]): Promise<void> {
    const { journals, mesh, clock, boot } = this.#init
    const index = Math.max(...copied.map((each) => each.index))
    const synced = journals.side(copied[0]!.class).sync({ journal, index })
    if (!(await within(clock, synced, PATIENCE_MS, false)))
      throw new Error(`syncing journal ${journal.slice(0, 8)} failed`) // T1
    const actors = copied.map(({ actor, epoch }) => ({ actor, epoch }))
    await mesh.command({ kind: 'trim', journal, boot, actors })
  }

  #retry(entry: ActorEntry): void {
    const now = this.#init.mesh.registry?.actors.get(entry.key)
    const same =
      now?.epoch === entry.epoch && now.incarnation === entry.incarnation && now.home === this.#init.boot
    if (this.#stopped || !same || now.status.kind !== 'running' || now.sources.length === 0) return
    this.#later.add(entry.key)
    this.#again.ask()
  }
}

const reportOf = (entry: ActorEntry, journal: LogKey): string =>
  [entry.epoch, journal, ...entry.sources.map((source) => source.journal)].join(' ')
