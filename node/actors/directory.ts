// Which actors exist, as any peer can find out. The registry knows those with entries of their own. For the members of a
// shard, its home knows for sure. The indexes of its journals know all but the last moment, also while the home is away.

import type { Extent, NameRange, PlacedTrace } from '../../checkpoint/records/archive-index.ts'
import type { Keyring } from '../../checkpoint/records/keyring.ts'
import { reasonOf } from '../../checkpoint/store/errors.ts'
import {
  type ActorKey,
  actorKey,
  type BootId,
  compareIds,
  type LogKey,
  peerOfBoot,
  typeOfActor,
} from '../../mesh/ids.ts'
import { sizeOf } from '../../mesh/registry/actor-table.ts'
import { sameClass } from '../../mesh/registry/class.ts'
import { isReplaced, nextLife } from '../../mesh/registry/life-numbers.ts'
import { livingMember, memberEntry } from '../../mesh/registry/shards.ts'
import type {
  ActorEntry,
  JournalEntry,
  RegistryState,
  ShardMember,
  Source,
} from '../../mesh/registry/types.ts'
import { MeshUnavailableError } from '../api/errors.ts'
import { Fenced, type MeshHandle, SilentPeer } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { Backoff, sleep } from '../timing.ts'
import { asMember } from './activation/shard-members.ts'
import { maybeCreated, noSuchActor } from './call/call-errors.ts'
import { Recent } from './call/cancellation.ts'
import { pagesOfNames } from './host/cleaner.ts'
import type { JournalReader } from './journal/journal-reader.ts'
import { newestFirst, newestOf, traceIn } from './journal/restore.ts'
import { encrypted, type Made } from './messages/encryption.ts'
import { RANGE, type Rows } from './messages/journal-questions.ts'
import { CLAIM, MEMBER } from './messages/member-questions.ts'

/** If a home is lost meanwhile, that is noticed, and its shards are recovered, within this time. */
const TIMEOUT_MS = 30_000
const ANSWER_MS = 3000
/** Who only looks waits no longer for a home or the head, and then reads what there is. */
const GLANCE_MS = 1000
const PAUSE_FIRST_MS = 10
const PAUSE_MOST_MS = 500
/** Names that are read at a time, at least. Many may be those of deleted actors. */
const LEAST_NAMES = 100
/** About as many as the clients of one gateway use at a time. */
const MAX_SEEN = 10_000

export interface DirectoryInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly reader: JournalReader
  readonly cipher: Keyring | undefined
  readonly token: () => string
  readonly checkOpen: () => void
}

export interface Listed {
  readonly actors: readonly ActorEntry[]
  /** Why actors may be missing. */
  readonly unreadable: readonly string[]
}

export interface NewActor extends Made {
  /** The options of its class, if the actors of that live in shards. */
  readonly shardOptions: Made['options'] | undefined
  readonly isCopy: boolean
}

/** An attempt has failed, and the next one may work. */
class NotNow extends Error {}

export class Directory {
  readonly #init: DirectoryInit
  /** The entries of empty shards that were looked at. */
  readonly #checked = new WeakSet<ActorEntry>()
  /** Members that exist. A gateway asks before each call, which must neither cost a round trip nor wait for a host. */
  readonly #seen = new Recent<ShardMember & { readonly losses: number | undefined }>(MAX_SEEN)

  constructor(init: DirectoryInit) {
    this.#init = init
  }

  /** Never misses an actor that was created before. Rejects with MESH_UNAVAILABLE. */
  async has(actor: ActorKey): Promise<boolean> {
    if (this.#isStillThere(actor)) return true
    const found = await this.#patiently(actor, TIMEOUT_MS, () => this.#find(actor, ANSWER_MS))
    if (found?.member && found.member.init === undefined)
      this.#seen.add(actor, { ...found.member, losses: found.entry.losses })
    return found !== undefined
  }

  /** A member ends only by a deletion or with lost records, and the registry shows both. */
  #isStillThere(actor: ActorKey): boolean {
    const { registry } = this.#init.mesh
    const seen = this.#seen.get(actor)
    if (seen === undefined || registry === undefined) return false
    const shard = registry.actors.groupOf(actor)
    if (shard?.epoch !== seen.shardEpoch || shard.losses !== seen.losses) return false
    return seen.asOf > registry.forgotten.floor.incarnation && !isReplaced(registry, actor, seen.incarnation)
  }

  /** For looking at an actor, also at one whose home is away. Rejects with BAD_INPUT or MESH_UNAVAILABLE. */
  async entryOf(actor: ActorKey): Promise<ActorEntry> {
    const found = await this.#find(actor, GLANCE_MS).catch(async (error: unknown) => {
      const {
        actors: [entry],
        unreadable,
      } = await this.#listKnown({ prefix: actor, after: '', limit: 1 })
      if (entry?.key === actor) return { entry }
      throw unavailable(actor, [reasonOf(error), ...unreadable].join('; '))
    })
    if (found === undefined) throw noSuchActor(actor)
    return found.entry
  }

  /** Resolves with the actor's own entry, which it gets if it has none; with undefined if there is no such actor. */
  detached(actor: ActorKey, timeoutMs: number): Promise<ActorEntry | undefined> {
    const { mesh } = this.#init
    return this.#patiently(actor, timeoutMs, async () => {
      const found = await this.#find(actor, ANSWER_MS)
      if (found?.member === undefined) return found?.entry
      await mesh.command({ kind: 'detach', actors: [found.member] }, timeoutMs)
      return mesh.registry!.actors.get(actor) ?? notNow('its shard is moving')
    })
  }

  /** Creates an actor, even if its name was stopped. Resolves with the reason why it cannot be, or an empty text. */
  create(actor: ActorKey, { shardOptions, isCopy, ...plain }: NewActor): Promise<string> {
    const { mesh, cipher, token } = this.#init
    const first = token()
    /** The arguments of the claims that got no answer. */
    const unanswered: Uint8Array[] = []
    const attempt = async (
      made: Made,
    ): Promise<{ readonly why: string; readonly detail: string } | undefined> => {
      if (shardOptions && !mesh.registry?.actors.groupOf(actor))
        await mesh.command({
          kind: 'shard',
          actor,
          options: encrypted(actor, { ...plain, options: shardOptions }, cipher).options,
          home: null,
        })
      const group = mesh.registry?.actors.groupOf(actor)
      const shard = group?.census && group
      const taken = { why: 'name-taken', detail: `${actor} exists` }
      if (shard?.home && made.options.keyId === mesh.registry!.keyId) {
        const claim = {
          actor,
          shardEpoch: shard.epoch,
          ...made,
          token: `${first} ${shard.epoch} ${made.options.keyId}`,
          isCopy,
        }
        const why = await mesh
          .ask(peerOfBoot(shard.home), CLAIM, claim, ANSWER_MS)
          .catch((error: unknown) => {
            if (error instanceof SilentPeer && error.wasAsked) unanswered.push(made.init)
            return notNow(`its host ${reasonOf(error)}`)
          })
        if (why === 'wrong-key') return notNow('the mesh is changing its key')
        return why === 'created' ? undefined : taken
      }
      if (shard?.home === null && (await this.#inSources(shard, actor))) return taken
      const result = await mesh
        .command({
          kind: 'create',
          again: true,
          actor,
          ...made,
          home: null,
          ...(shard && { shardEpoch: shard.epoch }),
        })
        .catch((error: unknown) => Promise.reject(error instanceof Fenced ? maybeCreated(actor) : error))
      return result.ok ? undefined : result
    }
    return this.#patiently(actor, TIMEOUT_MS, async () => {
      const made = encrypted(actor, plain, cipher)
      const refusal = await attempt(made)
      if (refusal?.why === 'name-taken' && unanswered.length > 0) {
        const entry = mesh.registry!.actors.get(actor)
        if (entry && unanswered.some((init) => init.length > 0 && Buffer.compare(init, entry.init) === 0))
          return ''
        throw maybeCreated(actor)
      }
      // The mesh may have changed its key while the command was on its way.
      const hasOldKey = refusal?.why === 'wrong-key' && made.options.keyId !== cipher?.keyId
      return refusal?.why === 'in-shard' || hasOldKey ? notNow(refusal!.detail) : (refusal?.detail ?? '')
    })
  }

  /** In the order of their keys. */
  async list(range: NameRange): Promise<Listed> {
    // This peer's registry may lack shards and journals, above all after a start.
    const behind = await this.#init.mesh.catchUp(GLANCE_MS).then(
      () => [],
      (error: unknown) => [`this peer could not ask the head for the newest registry: ${reasonOf(error)}`],
    )
    const { actors, unreadable } = await this.#listKnown(range)
    return { actors, unreadable: [...behind, ...unreadable] }
  }

  async #listKnown({ prefix, after, limit }: NameRange): Promise<Listed> {
    const actors: ActorEntry[] = []
    const unreadable = new Set<string>()
    for (let from: string | undefined = after; from !== undefined && actors.length < limit; ) {
      const range: NameRange = { prefix, after: from, limit: Math.max(limit, LEAST_NAMES) }
      const before = this.#journals
      let page = await this.#page(range)
      // Records may have moved to another journal while they were read.
      if (before !== this.#journals) page = await this.#page(range)
      actors.push(...page.actors.slice(0, limit - actors.length))
      for (const why of page.unreadable) unreadable.add(why)
      from = page.last
    }
    return { actors, unreadable: [...unreadable] }
  }

  /** A shard without a home has nobody who cleans its sources. If its last member is deleted, the head lets it go. */
  registryChanged(): void {
    const { mesh } = this.#init
    if (mesh.head() !== mesh.self) return
    for (const group of mesh.registry?.actors.unusual() ?? []) {
      if (group.home !== null || sizeOf(group) > 0 || this.#checked.has(group)) continue
      this.#checked.add(group)
      this.#dissolve(group).catch(() => this.#checked.delete(group))
    }
  }

  async #dissolve(shard: ActorEntry): Promise<void> {
    const { mesh, reader } = this.#init
    // Its census may lack the last births.
    for (const source of shard.sources)
      for await (const names of pagesOfNames(reader, source, actorKey(typeOfActor(shard.key), '')))
        for (const name of names)
          if (mesh.registry!.actors.groupOf(name)?.key === shard.key && (await this.#inSources(shard, name)))
            return
    await mesh.command({ kind: 'dissolve', actor: shard.key, epoch: shard.epoch })
  }

  get #journals(): string {
    return [...(this.#init.mesh.registry?.journals.keys() ?? [])].join()
  }

  async #find(
    actor: ActorKey,
    timeoutMs: number,
  ): Promise<{ readonly entry: ActorEntry; readonly member?: ShardMember } | undefined> {
    const { mesh } = this.#init
    const known = mesh.registry?.actors.groupOf(actor)
    if (known === undefined || (known.census && known.home === null))
      await mesh.catchUp(timeoutMs).catch((error: unknown) => notNow(reasonOf(error)))
    const group = mesh.registry?.actors.groupOf(actor)
    if (group?.census === undefined) return group && { entry: group }
    if (group.home === null) {
      const born = await this.#inSources(group, actor)
      const entry =
        born ?? (group.census.known.includes(actor) ? expected(mesh.registry!, group, actor) : undefined)
      return (
        entry && {
          entry,
          member: {
            ...asMember(mesh.registry!, entry, born ? {} : { init: entry.init }),
            shardEpoch: group.epoch,
          },
        }
      )
    }
    const member = await mesh
      .ask(peerOfBoot(group.home), MEMBER, { actor, shardEpoch: group.epoch }, timeoutMs)
      .catch((error: unknown) => notNow(`its host ${reasonOf(error)}`))
    return member === null ? undefined : { entry: memberEntry(group, member), member }
  }

  async #inSources(shard: ActorEntry, actor: ActorKey): Promise<ActorEntry | undefined> {
    const newest = await newestOf(this.#init.reader, actor, shard.sources).catch((error: unknown) =>
      notNow(reasonOf(error)),
    )
    return livingMember(this.#init.mesh.registry!, shard, actor, newest)
  }

  async #patiently<Result>(
    actor: ActorKey,
    timeoutMs: number,
    attempt: () => Promise<Result>,
  ): Promise<Result> {
    const { clock, checkOpen } = this.#init
    const until = clock.now() + timeoutMs
    const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
    for (;;) {
      checkOpen()
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof NotNow)) throw error
        if (clock.now() >= until) throw unavailable(actor, error.message)
      }
      await sleep(clock, pause.next())
    }
  }

  /** All actors from the beginning of the range up to `last`, or to its end. */
  async #page(range: NameRange): Promise<Listed & { readonly last: string | undefined }> {
    const { registry } = this.#init.mesh
    if (registry === undefined) return { actors: [], unreadable: [], last: undefined }
    const groups = new Map(registry.actors)
    const type = range.prefix.split('/')[0]
    const shards = [...groups.values()].filter(
      ({ key, census }) => census && (!type || typeOfActor(key) === type),
    )
    const sources = new Map(
      shards.map((shard) => [shard.key, newestFirst([...openSources(registry, shard), ...shard.sources])]),
    )
    const { traces, unreadable, last } = await this.#read(registry, [...sources.values()].flat(), range)

    const found = new Map([...groups].filter(([, { census }]) => census === undefined))
    for (const [actor, own] of traces) {
      const shard = groups.get(registry.actors.shardOf(actor))
      const newest =
        shard &&
        sources
          .get(shard.key)
          ?.values()
          .map((source) => traceIn(own, source))
          .find(Boolean)
      const entry = shard && livingMember(registry, shard, actor, newest)
      if (entry && !found.has(actor)) found.set(actor, entry)
    }
    for (const shard of shards) {
      const own = sources.get(shard.key)!
      const isKnown =
        shard.home !== null && own.length > 0 && !own.some(({ journal }) => unreadable.has(journal))
      for (const actor of isKnown ? [] : shard.census!.known)
        if (!found.has(actor)) found.set(actor, expected(registry, shard, actor))
    }
    const actors = [...found.values()].filter(
      ({ key }) => key.startsWith(range.prefix) && key > range.after && key <= (last ?? key),
    )
    return {
      actors: actors.sort((a, b) => compareIds(a.key, b.key)),
      unreadable: [...unreadable.values()],
      last,
    }
  }

  async #read(registry: RegistryState, sources: readonly Source[], range: NameRange) {
    const traces = new Map<ActorKey, PlacedTrace[]>()
    const unreadable = new Map<LogKey, string>()
    const read = new Set<number>()
    let last: string | undefined
    const add = async ({ key: journal, order, status, boot }: JournalEntry): Promise<void> => {
      if (read.has(order) || (status.kind !== 'open' && status.length === 0)) return
      try {
        const { orders, rows, doubt } = await this.#rowsOf(
          { journal, order, length: status.kind === 'open' ? 0 : status.length },
          boot,
          range,
        )
        if (doubt) unreadable.set(journal, doubt)
        for (const each of orders) read.add(each)
        for (const [actor, own] of rows) traces.set(actor, [...(traces.get(actor) ?? []), ...own])
        const end = rows[range.limit - 1]?.[0]
        if (end !== undefined && end < (last ?? `${end}\0`)) last = end
      } catch (error) {
        unreadable.set(journal, reasonOf(error))
      }
    }
    const journals = [...new Set(sources.map(({ journal }) => registry.journals.get(journal)!))]
    const recent = Promise.all(journals.filter(({ archive }) => !archive).map(add))
    // One after the other, because a keeper answers for all its archives at once.
    for (const journal of journals) if (journal.archive) await add(journal)
    await recent
    return { traces, unreadable, last }
  }

  /** Only the writer of an open journal is sure to have all that was answered. */
  async #rowsOf(
    extent: Extent,
    writer: BootId,
    range: NameRange,
  ): Promise<Rows & { readonly doubt?: string }> {
    const { mesh, reader } = this.#init
    if (extent.length > 0) return reader.range(extent, range)
    const isThere = mesh.members().some(({ boot, liveness }) => boot === writer && liveness === 'alive')
    const rows =
      isThere &&
      (await mesh.ask(peerOfBoot(writer), RANGE, { ...extent, ...range }, GLANCE_MS).catch(() => undefined))
    if (rows) return rows
    const doubt = `the writer of journal ${extent.journal.slice(0, 8)} does not answer, and a copy may lack its newest actors`
    return { ...(await reader.range(extent, range)), doubt }
  }
}

/** The journals that the home of a shard is writing, as if they had ended. */
const openSources = ({ journals }: RegistryState, { home, epoch, options }: ActorEntry): readonly Source[] =>
  [...journals.values()]
    .filter(
      (journal) =>
        journal.boot === home && journal.status.kind === 'open' && sameClass(journal.class, options.class),
    )
    .map(({ key: journal, order }) => ({ journal, order, epoch, length: Number.POSITIVE_INFINITY }))

/**
 * A member that only the census knows: somebody has called it, and it waits for a home, or its records are out of
 * reach.
 */
function expected(registry: RegistryState, shard: ActorEntry, actor: ActorKey): ActorEntry {
  const { incarnation, epoch } = nextLife(registry, actor)
  return memberEntry(shard, { actor, incarnation, epoch: Math.max(epoch, shard.epoch) })
}

function notNow(why: string): never {
  throw new NotNow(why)
}

const unavailable = (actor: ActorKey, why: string): MeshUnavailableError =>
  new MeshUnavailableError(
    `nobody can say at present whether ${actor} exists: ${why}. "mesh status" says what is missing`,
  )
