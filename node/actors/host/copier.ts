// Writes what some actors have in older journals into the present one: their states, the history that their types promise,
// and tombstones. cleaner.ts says when. An actor that sleeps gets no object for that.
//
//  T1 A name counts as copied only when its copy is acknowledged, because the old journals are deleted afterwards.
//  T2 A name is copied as it is known in its turn. Otherwise an earlier life of it could take the place of the present
//     one.
//  T3 A log is copied whether or not it has an object, because its start may fail for a long time.
//  T4 A tombstone stays as long as an older source has a record of its name.

import { type ActorKey, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import type { JournalClass } from '../../../mesh/log-types.ts'
import { isOnDisks } from '../../../mesh/registry/archived.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { within } from '../../timing.ts'
import type { Activation } from '../activation/activation.ts'
import { newestFirst, newestOf } from '../journal/restore.ts'
import { carryHistories, newKeyFor, type Promised } from './history-carrier.ts'
import type { HostParts, Resident } from './residents.ts'
import { needsRevisit, type Revisits } from './revisits.ts'

/** If an actor cannot be copied within this time, the others go on without it. It continues to try. */
const PATIENCE_MS = 5000
/** Each roll in between makes the next journal larger, so few tries are enough. */
const MOST_TRIES = 8
const NO_BODY = new Uint8Array()

/** Resolves once nothing of the name depends on some journals. */
type Move = (resident: Resident) => Promise<void>

export interface Copied {
  /** The present journal, which has it all. */
  readonly journal: LogKey
  readonly failed: ReadonlySet<ActorKey>
}

export class Copier {
  readonly #init: HostParts
  readonly #revisits: Revisits

  constructor(init: HostParts, revisits: Revisits) {
    this.#revisits = revisits
    this.#init = init
  }

  /**
   * Afterwards these actors need nothing in that journal; without one, in any but the present. Rejects if none can be
   * copied.
   */
  copy(wanted: JournalClass, names: readonly ActorKey[], from: LogKey | undefined): Promise<Copied> {
    const { types, reader, journals, mesh, cipher, slicing } = this.#init
    const room = { bytes: 0 }
    return this.#inOneJournal(wanted, names, (to) => {
      const promised: Promised[] = []
      const newKey = cipher && newKeyFor(to, mesh.registry!, { keys: cipher, pause: slicing.pause })
      return {
        move: (resident) => {
          const { key, entry, group } = resident
          const kept = types.find(typeOfActor(key))?.history
          if (entry && kept) promised.push({ entry: { ...entry, sources: group.sources }, kept })
          return entry ? this.#copyState(resident, entry, from, to) : this.#keepTombstone(resident, from, to)
        },
        finish: () =>
          carryHistories(reader, promised, { side: journals.side(wanted), from, to, newKey, room }),
      }
    })
  }

  /** Afterwards the log of their shards says that the actors with these names and incarnations are deleted (shards S3). */
  bury(wanted: JournalClass, deleted: ReadonlyMap<ActorKey, number>): Promise<Copied> {
    return this.#inOneJournal(wanted, [...deleted.keys()], (to) => ({
      move: async (resident) => {
        const { key, entry, group, passive } = resident
        // An index on disk has only the last of two equal tombstones, which may be beyond the shard's release.
        if (passive?.isTombstone && passive.journal === to && passive.incarnation === deleted.get(key)) return
        if (entry === undefined) return this.#entomb(resident, deleted.get(key)!, to)
        if (group.key === key) return // shards S1: its own entry hides the shard's records
        return this.#copyState(resident, entry, undefined, to) // a record of the next life says it, too
      },
      finish: async () => true,
    }))
  }

  /** T4. Throws SourceUnreachable. */
  async needsTombstone(key: ActorKey, { sources }: ActorEntry, journal: LogKey): Promise<boolean> {
    if (!this.#init.journals.olderAreClosed(journal)) return true // they are no sources yet
    const sorted = newestFirst(sources)
    const older = sorted
      .slice(sorted.findIndex((source) => source.journal === journal))
      .filter((source) => source.journal !== journal)
    return (await newestOf(this.#init.reader, key, older)) !== undefined
  }

  /**
   * Begins again if the journal is rolled, so that one journal has it all. `finish` is like
   * {@link carryHistories}.
   */
  async #inOneJournal(
    wanted: JournalClass,
    names: readonly ActorKey[],
    plan: (to: LogKey) => { readonly move: Move; readonly finish: () => Promise<boolean> },
  ): Promise<Copied> {
    const { journals, residents, clock } = this.#init
    for (let tries = 0; tries < MOST_TRIES; tries++) {
      const journal = await journals.current(wanted)
      const { move, finish } = plan(journal.key)
      const open = new Set(names)
      const moves = names.map(async (key) => {
        await residents.with(key, (resident) => move(staying(resident))) // T2
        open.delete(key) // T1
      })
      await within(clock, Promise.allSettled(moves), PATIENCE_MS, undefined)
      const failed = new Set(open)
      const isCarried = !journal.rolled && (await finish())
      if (isCarried && !journal.rolled) return { journal: journal.key, failed }
    }
    throw new Error('no journal took the copies')
  }

  async #copyState(
    resident: Resident,
    entry: ActorEntry,
    from: LogKey | undefined,
    to: LogKey,
  ): Promise<void> {
    const { activation, passive, newest } = resident
    if (passive?.journal === to) return
    if (activation === undefined) {
      const at = passive?.journal ?? newest?.source.journal
      if (at === undefined) return
      const journal = this.#init.mesh.registry?.journals.get(at)
      if (at !== (from ?? at) && journal !== undefined && isOnDisks(journal)) return
    }
    const { residents, members } = this.#init
    const position = await residents.activationOf(entry, newest).copy(({ journal }) => journal !== to)
    if (needsRevisit(resident)) this.#revisits.addActor(entry.key)
    if (position === undefined && members.shardOf(entry)) await this.#firstRecord(activation!, to)
  }

  /**
   * If the first start of a member never ends, only a tombstone would keep a former life of its name away. An entry
   * does that, too.
   */
  async #firstRecord(activation: Activation, to: LogKey): Promise<void> {
    const { entry, log } = activation
    await within(this.#init.clock, activation.activate(), PATIENCE_MS / 2, undefined)
    if (log.now !== undefined) await activation.copy(({ journal }) => journal !== to)
    else await this.#init.members.detach(entry, log.details)
  }

  async #keepTombstone(resident: Resident, from: LogKey | undefined, to: LogKey): Promise<void> {
    const { key, group, passive, newest } = resident
    const record = passive ?? newest
    const at = passive?.journal ?? newest?.source.journal
    if (at === to && passive) return
    if (!record?.isTombstone) return // the registry remembers the deletion (shards S3)
    return this.#entomb(
      resident,
      record.incarnation,
      to,
      at === from && this.needsTombstone(key, group, from!),
    )
  }

  #entomb(
    { key: actor, group }: Resident,
    incarnation: number,
    to: LogKey,
    isNeeded: boolean | Promise<boolean> = true,
  ): Promise<void> {
    const { journals, residents } = this.#init
    const write = async (): Promise<void> => {
      if (!(await isNeeded)) return
      const life = { incarnation, epoch: group.epoch, sequence: 0 }
      const index = await journals
        .side(group.options.class)
        .carry(to, [{ head: { actor, ...life, kind: 'tombstone' }, body: NO_BODY }])
      if (index === undefined) throw new Error(`${to} was rolled`)
      residents.entombed(actor, { ...life, journal: to, index, bytes: 0, isTombstone: true })
    }
    return residents.hold(actor, write()) // the first record of a next life must come after it
  }
}

/** Nothing more may come into memory for a group that is being released. */
function staying(resident: Resident): Resident {
  if (resident.group.status.kind === 'running') return resident
  throw new Error(`${resident.key} is leaving`)
}
