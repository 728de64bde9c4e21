// Lets any peer find out which actors exist. A shard's owner is authoritative. The inventories of its journals may lag
// slightly, but also answer while the owner is away.

import { isTaken } from '../../../checkpoint/records/records.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import {
  type ActorKey,
  type BootId,
  compareIds,
  type LogKey,
  peerOfBoot,
  typeOfActor,
} from '../../../mesh/ids.ts'
import type { JournalEntry, ShardEntry } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import { bootsOn } from '../../driver/presence.ts'
import { checkCaller } from '../../driver/rights.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import { noSuchActor } from '../call/call-errors.ts'
import type { KernelParts } from '../host/kernel-parts.ts'
import { MEMBER, type ShardMember } from '../messages/member-requests.ts'
import { segmentsIn } from '../storage/compaction/uses.ts'
import type { Extent, NameRange, PlacedTrace } from '../storage/inventory/cold-segment-inventory.ts'
import { RANGE, type TraceRows } from '../storage/inventory/journal-requests.ts'
import { newestFirst, newestOf, openSegments, traceIn } from '../storage/read/restore.ts'
import { type ActorEntry, entryIn } from '../type/actor-entry.ts'
import { isCounted, pastReserved } from '../type/reserved.ts'

/** Long enough for the mesh to notice the loss of an owner, and to recover its shards. */
const TIMEOUT_MS = 30_000
const ANSWER_MS = 3000
/** Inspections and listings wait this long for an owner or the head, and then use what may be stale. */
const GLANCE_MS = 1000
const PAUSE_FIRST_MS = 10
const PAUSE_MOST_MS = 500
/** The fewest names that are read at a time. A small limit would need many pages, because many names may be of deleted actors. */
const LEAST_NAMES = 100

export interface FoundActor extends ActorEntry {
  readonly shard: ShardEntry
  /** The actor was deleted, and only its name is kept. */
  readonly isStopped: boolean
  readonly isHalted: boolean
}

export interface ActorListing {
  readonly actors: readonly FoundActor[]
  /** Why actors may be missing. */
  readonly unreadable: readonly string[]
}

export class Directory {
  readonly #init: KernelParts

  constructor(init: KernelParts) {
    this.#init = init
  }

  /** Whether the actor exists. Never misses one whose creation was answered before. Rejects with MESH_UNAVAILABLE. */
  async has(actor: ActorKey): Promise<boolean> {
    const { mesh, clock, checkOpen } = this.#init
    const until = clock.now() + TIMEOUT_MS
    for (const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS); ; await sleep(clock, pause.next())) {
      checkOpen()
      checkCaller(mesh, 'looking for an actor')
      try {
        return (await this.#find(actor, ANSWER_MS)) !== undefined
      } catch (error) {
        if (clock.now() >= until) throw unavailable(actor, reasonOf(error))
      }
    }
  }

  /** The wall-clock time of the deletion, if the name's last record is its tombstone. Undefined too if nobody can say at present. */
  async deletedAt(actor: ActorKey): Promise<number | undefined> {
    const { last } = (await this.#lastRecordOf(actor, ANSWER_MS).catch(() => undefined)) ?? {}
    return last?.absence === 'deleted' || last?.absence === 'stopped' ? last.endedAt : undefined
  }

  /** Finds an actor for an inspection, even if its owner is away. Rejects with NOT_FOUND or MESH_UNAVAILABLE. */
  async entryOf(actor: ActorKey): Promise<FoundActor> {
    const found = await this.#find(actor, GLANCE_MS).catch(async (error: unknown) => {
      const { actors, unreadable } = await this.#listKnown({ prefix: actor, after: '', limit: 1 })
      const [entry] = actors
      if (entry?.key === actor) return entry
      throw unavailable(actor, [reasonOf(error), ...unreadable].join('; '))
    })
    if (found === undefined) throw noSuchActor(actor)
    return found
  }

  /** Lists actors in the order of their keys. Without a prefix, built-in actors are left out. */
  async list(range: NameRange): Promise<ActorListing> {
    checkCaller(this.#init.mesh, 'listing actors')
    // This peer's registry may lack shards and journals, above all after a start.
    const behind = await this.#init.mesh.catchUp(GLANCE_MS).then(
      () => [],
      (error: unknown) => [`this peer could not ask the head for the newest registry: ${reasonOf(error)}`],
    )
    const { actors, unreadable } = await this.#listKnown(range)
    return { actors, unreadable: [...behind, ...unreadable] }
  }

  /** Like {@link list}, but waits until no actor can be missing. Rejects with MESH_UNAVAILABLE, and the caller's `advice`. */
  async listComplete(
    range: NameRange,
    advice = 'Try again when "mesh status" has no warnings',
  ): Promise<ActorListing> {
    const { clock, checkOpen } = this.#init
    const until = clock.now() + TIMEOUT_MS
    for (const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS); ; await sleep(clock, pause.next())) {
      checkOpen()
      const listed = await this.list(range)
      if (listed.unreadable.length === 0) return listed
      if (clock.now() >= until)
        throw new MeshError(
          'MESH_UNAVAILABLE',
          `the list may lack actors: ${listed.unreadable.join('; ')}. ${advice}`,
          { executed: 'no' },
        )
    }
  }

  async #listKnown({ prefix, after, limit }: NameRange): Promise<ActorListing> {
    const actors: FoundActor[] = []
    const unreadable = new Set<string>()
    for (let from: string | undefined = after; from !== undefined && actors.length < limit;) {
      const range: NameRange = {
        prefix,
        after: prefix ? from : pastReserved(from),
        limit: Math.max(limit, LEAST_NAMES),
      }
      const before = this.#journals
      let page = await this.#page(range)
      // If the journals have changed, compaction may have moved records past the read, so read again.
      if (before !== this.#journals) page = await this.#page(range)
      actors.push(...page.actors.slice(0, limit - actors.length))
      for (const why of page.unreadable) unreadable.add(why)
      from = page.last
    }
    return { actors, unreadable: [...unreadable] }
  }

  get #journals(): string {
    return [...(this.#init.mesh.registry?.journals.keys() ?? [])].join()
  }

  async #find(actor: ActorKey, timeoutMs: number): Promise<FoundActor | undefined> {
    const found = await this.#lastRecordOf(actor, timeoutMs)
    return found && foundIn(found.shard, actor, found.last)
  }

  async #lastRecordOf(
    actor: ActorKey,
    timeoutMs: number,
  ): Promise<{ readonly shard: ShardEntry; readonly last: ShardMember | undefined } | undefined> {
    const { mesh, reader } = this.#init
    if (!mesh.registry?.shards.of(actor)?.owner) await mesh.catchUp(timeoutMs)
    const shard = mesh.registry?.shards.of(actor)
    if (shard === undefined) return undefined
    if (shard.owner === null) return { shard, last: await newestOf(reader, actor, shard.segments, shard) }
    const member = await mesh
      .ask(peerOfBoot(shard.owner), MEMBER, { actor, epoch: shard.epoch }, timeoutMs)
      .catch((error: unknown) => Promise.reject(new Error(`its host ${reasonOf(error)}`)))
    return { shard, last: member ?? undefined }
  }

  /** The actors from the start of the range up to the name `last`. If `last` is undefined, the range has no more. */
  async #page(range: NameRange): Promise<ActorListing & { readonly last: string | undefined }> {
    const { registry } = this.#init.mesh
    if (registry === undefined) return { actors: [], unreadable: [], last: undefined }
    const all = new Map(registry.shards)
    const type = range.prefix.split('/')[0]
    const shards = [...all.values()].filter(({ key }) =>
      type ? typeOfActor(key) === type : isCounted({ key }),
    )
    const open = new Map(shards.map((shard) => [shard.key, openSegments(registry, shard)]))
    const written = new Set([...open.values()].flat().map(({ journal }) => journal))
    const journals = [...registry.journals.values()].filter(
      ({ key }) => written.has(key) || registry.shards.isListed(key, type || undefined),
    )
    const { traces, unreadable, last } = await this.#read(journals, range)

    const found: FoundActor[] = []
    for (const [actor, own] of traces) {
      const shard = all.get(registry.shards.keyOf(actor))
      const unclosed = shard && open.get(shard.key)
      if (shard === undefined || unclosed === undefined) continue
      const listed = own.flatMap((trace) => segmentsIn(shard, trace))
      const newest = newestFirst([...unclosed, ...listed])
        .values()
        .map((segment) => traceIn(own, segment))
        .find(Boolean)
      const entry = foundIn(shard, actor, newest)
      if (entry) found.push(entry)
    }
    const actors = found.filter(
      ({ key }) => key.startsWith(range.prefix) && key > range.after && key <= (last ?? key),
    )
    return {
      actors: actors.sort((a, b) => compareIds(a.key, b.key)),
      unreadable: [...unreadable.values()],
      last,
    }
  }

  async #read(journals: readonly JournalEntry[], range: NameRange) {
    const traces = new Map<ActorKey, PlacedTrace[]>()
    const unreadable = new Map<LogKey, string>()
    const read = new Set<number>()
    let last: string | undefined
    const add = async ({ key: journal, ordinal, status, boot }: JournalEntry): Promise<void> => {
      if (read.has(ordinal) || (status.kind !== 'open' && status.length === 0)) return
      try {
        const { ordinals, rows, doubt } = await this.#rowsOf(
          { journal, ordinal, length: status.kind === 'open' ? 0 : status.length },
          boot,
          range,
        )
        if (doubt) unreadable.set(journal, doubt)
        // An answer may cover journals that were read already. Their traces must not count twice.
        for (const [actor, own] of rows)
          traces.set(actor, [
            ...(traces.get(actor) ?? []),
            ...own.filter(({ ordinal }) => !read.has(ordinal)),
          ])
        for (const each of ordinals) read.add(each)
        const end = rows[range.limit - 1]?.[0]
        if (end !== undefined && end < (last ?? `${end}\0`)) last = end
      } catch (error) {
        unreadable.set(journal, reasonOf(error))
      }
    }
    const recent = Promise.all(journals.filter(({ coldSegment }) => !coldSegment).map(add))
    // One after the other, because a replica answers for all its cold segments at once.
    for (const journal of journals) if (journal.coldSegment) await add(journal)
    await recent
    return { traces, unreadable, last }
  }

  /** Asks the writer of an open journal, because a replica may lack acknowledged records. Sets `doubt` if it cannot. */
  async #rowsOf(
    extent: Extent,
    writer: BootId,
    range: NameRange,
  ): Promise<TraceRows & { readonly doubt?: string }> {
    const { mesh, reader } = this.#init
    if (extent.length > 0) return reader.range(extent, range)
    const isThere = bootsOn(mesh.members().filter(({ liveness }) => liveness === 'alive')).includes(writer)
    const rows =
      isThere &&
      (await mesh.ask(peerOfBoot(writer), RANGE, { ...extent, ...range }, GLANCE_MS).catch(() => undefined))
    if (rows) return rows
    const doubt = `the writer of journal ${extent.journal.slice(0, 8)} does not answer, and a replica may lack its newest actors`
    return { ...(await reader.range(extent, range)), doubt }
  }
}

const foundIn = (
  shard: ShardEntry,
  actor: ActorKey,
  last: ShardMember | undefined,
): FoundActor | undefined =>
  last && isTaken(last)
    ? {
        ...entryIn(shard, actor, last.incarnation),
        shard,
        isStopped: last.absence !== undefined,
        isHalted: last.isHalted === true,
      }
    : undefined

const unavailable = (actor: ActorKey, why: string): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `nobody can say at present whether ${actor} exists: ${why}. "mesh status" says what is missing`,
  )
