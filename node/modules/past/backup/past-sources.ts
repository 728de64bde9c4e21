// Finds the two moments that a restore of actors compares, and where their journals are: on the disks of the peers, in the
// archive of the mesh, or in a source that somebody has named.

import { StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { stampAt } from '../../../../mesh/registry/stamps.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import type { Directory } from '../../../kernel/admin/directory.ts'
import { type ArchiveReader, iso, reachOf, Unrestorable } from '../archive/archive-reader.ts'
import { lengthOf, type Moment, MomentGone } from '../archive/moment.ts'
import type { PastParts } from '../parts.ts'
import { PastActors, type PastJournalCopy } from './past-actors.ts'
import { momentOnDisks, patiently, presentMoment } from './present.ts'

/** The clock of the person who names a time may be this far ahead of the mesh's. */
const AHEAD_MS = 10_000
/** A journal ends, or a host is recovered, within this time. */
const PATIENCE_MS = 30_000

/** Where a restore reads the earlier states. */
export interface RestoreSource extends Pick<PastActors, 'bytes' | 'journalsOf' | 'locate' | 'read'> {
  readonly moment: Pick<Moment, 'at'> & Partial<Pick<Moment, 'registry' | 'lacks'>>
}

export class PastSources {
  readonly #parts: PastParts
  readonly #openArchive: (at?: number) => Promise<ArchiveReader | undefined>
  /** The opened archives by wanted time. Each time may need another timeline, because a rescue begins a new one. */
  readonly #archives = new Map<number | undefined, Promise<ArchiveReader | undefined>>()

  constructor(parts: PastParts, openArchive: (at?: number) => Promise<ArchiveReader | undefined>) {
    this.#parts = parts
    this.#openArchive = openArchive
  }

  /** A moment with every call of `type` that was answered so far. All that this peer requests later is beyond that moment. */
  async present(type: string): Promise<PastActors> {
    const moment = await patiently(this.#parts, PATIENCE_MS, (maySkip) =>
      presentMoment(this.#parts, maySkip, type),
    )
    return new PastActors(this.#parts, moment, (journal) => this.#find(journal))
  }

  /** The mesh at that time, for reading actors of that type. Rejects with an error for `userErrorOf`. */
  async at(type: string, time: number, present: Moment): Promise<PastActors> {
    if (time > present.at + AHEAD_MS)
      throw new MeshError(
        'BAD_INPUT',
        `${iso(time)} is in the future: the time of the mesh is ${iso(present.at)}`,
      )
    const stamp = Math.min(present.stamp, stampAt(present.registry.clockSteps, Math.floor(time)))
    const onDisks = async (maySkip: boolean): Promise<Moment> => {
      const moment = await momentOnDisks(this.#parts, stamp, maySkip)
      if (!moment.lacks.some((lack) => lack.type === type)) return moment
      throw new MomentGone(`the disks have lost changes of ${type} from that time`)
    }
    const moment = await patiently(this.#parts, PATIENCE_MS, onDisks).catch(async (error: unknown) => {
      if (!(error instanceof MomentGone || error instanceof StoreUnavailable)) throw error
      const archive = await this.#opened(time)
      const { oldest = Infinity, newest = 0 } = archive ? reachOf(archive.catalog) : {}
      if (oldest <= time && time <= newest) return wholeMomentIn(archive!, time)
      throw error instanceof MomentGone ? await this.#gone(error.message, time) : error
    })
    // Otherwise all actors would count as created since, and `deleteCreated` would delete them.
    if (moment.registry.stamp === 0)
      throw new MeshError('BAD_INPUT', `the mesh did not exist yet at ${iso(time)}`)
    return new PastActors(this.#parts, moment, (journal) => this.#find(journal, time))
  }

  /** One actor after one of its records. The state is read here, so there are no journals to search. */
  atRecord(directory: Directory, actor: ActorKey, record: number): Promise<RestoreSource> {
    const { history, makeRef } = this.#parts
    return patiently(this.#parts, PATIENCE_MS, async () => {
      const entry = await directory.entryOf(actor)
      const then = await history.stateAt(entry, record, makeRef)
      return {
        moment: { at: then.at },
        bytes: 0,
        journalsOf: () => [],
        locate: async () => [],
        read: async () => new Map([[actor, { ...then, entry }]]),
      }
    })
  }

  #opened(time: number | undefined): Promise<ArchiveReader | undefined> {
    if (!this.#archives.has(time)) this.#archives.set(time, this.#openArchive(time))
    return this.#archives.get(time)!
  }

  async #find(journal: JournalEntry, time?: number): Promise<PastJournalCopy> {
    const { mesh, journalCopies, pastLogs } = this.#parts
    const { key, ordinal } = journal
    const length = lengthOf(journal)
    // The replicas may have dropped a journal of whose retirement this peer has yet to learn.
    await mesh.catchUp()
    const live = mesh.registry!.journals.get(key)
    if (live && (live.status.kind === 'open' || live.status.length >= length))
      return journalCopies.live({ journal: key, ordinal, length })
    const retained = await pastLogs.open(key, length).catch((error: Error) => error)
    if (retained !== undefined && !(retained instanceof Error)) return retained
    const archive = await this.#opened(time)
    const archived = archive?.catalog.logs.get(key)
    if (archived && archived.length >= length) return archive!.log(key, length)
    throw retained ?? (await this.#gone(`journal ${key.slice(0, 8)} is gone`, time)) // [missing-log-is-no-absence]
  }

  async #gone(why: string, time: number | undefined): Promise<Unrestorable> {
    const archive = await this.#opened(time)
    const { oldest, newest } = archive ? reachOf(archive.catalog) : {}
    const since = this.#parts.mesh.retained.status?.since
    const reach = [
      since === undefined ? 'This peer retains no logs' : `This peer retains logs since ${iso(since)}`,
      oldest === undefined
        ? archive
          ? 'the archive has no restore point of this mesh yet'
          : 'knows no archive'
        : `the archive reaches from ${iso(oldest)} to ${iso(newest!)}`,
    ]
    const choose = 'Choose another time, or a backup as the source'
    // Only advise it: a person must judge whether a former mesh at this address had the same actors.
    const former =
      (archive?.timeline?.number ?? 0) > 1
        ? `. For the timelines of former meshes, give ${archive!.catalog.store.objects.address} as the source (--source)`
        : ''
    return new Unrestorable(why, `${reach.join(', and ')}. ${choose}${former}`)
  }
}

/** Refuses a time in a gap of the archive, because the last moment before the gap may be much older than anybody wants. */
export async function wholeMomentIn(reader: ArchiveReader, time: number | undefined): Promise<Moment> {
  const { gap, ...moment } = await reader.moment(time)
  if (gap === undefined) return moment
  throw new Unrestorable(
    `the archive has a gap at that time (${gap.why})`,
    `Choose one up to ${iso(gap.from)}, or from ${iso(gap.to)} on`,
  )
}
