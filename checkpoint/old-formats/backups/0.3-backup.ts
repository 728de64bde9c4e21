// Turns a backup of 0.1, 0.2 or 0.3 into a moment of today: a new registry, and journals with one snapshot of each actor. So
// nothing else has to know those releases. Their histories are left behind.
//
// It reads the file three times. The first pass checks it, and finds each actor's records (0.3-records.ts). The second one
// looks for signs of half-done work (0.3-work.ts), and the third one writes the snapshots. One state is in memory at a time.
//
// - [old-actors-keep-their-numbers] An actor keeps its incarnation, its task numbers and its table of calls, so a send that its
//   target has applied is not applied again. All new epochs are above the old ones, and so are the incarnations made from them.

import { hash } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import type { ClassOptions } from '../../../mesh/capabilities.ts'
import {
  type ActorKey,
  compareIds,
  isBoot,
  isHashed,
  type LogKey,
  logKey,
  typeOfActor,
} from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { emptyRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import type { JournalEntry, ShardEntry } from '../../../mesh/registry/types.ts'
import { VERSION_OF_OLD_FORMATS } from '../../format.ts'
import { CallTable } from '../../records/call-table.ts'
import { encode } from '../../records/codec.ts'
import { KeyTable } from '../../records/key-table.ts'
import { encodeLarge } from '../../records/large-snapshot.ts'
import { PIECE_BYTES } from '../../records/pieces.ts'
import {
  type Absence,
  cut,
  type EncodedRecord,
  encodeBlock,
  encodeSnapshot,
  isCounted,
  isEnding,
  isTombstone,
  NEVER,
  PART_BYTES,
  type RecordPart,
  type Tags,
  wakeTimeOf,
} from '../../records/records.ts'
import { inSlices, type Sliced } from '../../records/slices.ts'
import type { TaskQueueData } from '../../records/task-queue.ts'
import { reasonOf } from '../../store/errors.ts'
import { OLD_KEY_FILE, whyKeysAreMissing } from '../0.4-encryption.ts'
import { presentKvShard, presentValue } from './0.1-values.ts'
import {
  needsKey,
  notEncrypted,
  OldBackupFile,
  type OldCipher,
  type OldHead,
  UnreadableOldBackup,
} from './0.3-backup-file.ts'
import { decrypted, type OldChain, OldChains, type OldTables, replayingOld } from './0.3-records.ts'
import { type OldGroup, OldRegistry, optionsOf } from './0.3-registry.ts'
import { OldTasks } from './0.3-tasks.ts'
import { DEAD_LETTERS, type NextTime, OldWork } from './0.3-work.ts'

/** Of the old records for one new journal. About what a mesh writes into one, so that compaction can take them one by one. */
const JOURNAL_BYTES = 16 * 1024 * 1024
/** A running peer may read the backup, so other work gets a turn after this time. */
const SLICE_MS = 10
/** A warning names this many actors or types. */
const MOST_NAMED = 5

export interface ConvertedBackup {
  /** The time of the backup, in wall-clock milliseconds. It is the stamp of the registry and of all blocks, too. */
  readonly at: number
  /** Complete only when the blocks of all its journals were read. */
  readonly registry: RegistryTable
  /** Call it once for each journal. Rejects with {@link UnreadableOldBackup}. */
  blocksOf(journal: JournalEntry): AsyncGenerator<readonly Uint8Array[]>
  /** One sentence or two for each removed feature that the old mesh has used. */
  readonly warnings: readonly string[]
}

/** Undefined if the file is no backup of these releases. Rejects with {@link UnreadableOldBackup}. */
export async function convertOldBackup(
  handle: FileHandle,
  key: OldCipher | undefined,
  nextTime: NextTime,
): Promise<ConvertedBackup | undefined> {
  const file = await OldBackupFile.of(handle)
  if (file === undefined) return undefined
  const head = await file.head(key)
  return failingAs('it is damaged', async () => {
    const old = new OldRegistry(head)
    checkKey(old, head, key)
    const chains = new OldChains(old)
    for await (const block of file.blocks(head)) chains.add(block)
    const conversion = new Conversion({ file, key, old, chains, at: Math.floor(head.at), nextTime })
    await conversion.survey()
    return conversion
  })
}

/** A checksum shows only that the bytes are as somebody wrote them, so any decoder may throw. */
async function failingAs<Result>(why: string, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work()
  } catch (error) {
    throw error instanceof UnreadableOldBackup
      ? error
      : new UnreadableOldBackup(`${why} (${reasonOf(error)})`)
  }
}

function checkKey({ release, table }: OldRegistry, { hasTags }: OldHead, key: OldCipher | undefined): void {
  if (table.keyId !== undefined && table.keyId !== key?.keyId) throw needsKey(table.keyId)
  if (key !== undefined && !(release === '0.1' ? table.keyId !== undefined : hasTags)) throw notEncrypted()
  const why = table.keyChange && whyKeysAreMissing([table.keyChange.from])
  if (why !== undefined)
    throw new UnreadableOldBackup(
      `actor-mesh ${release} has made it during a change of the encryption key, and ${why}`,
      `Set ${OLD_KEY_FILE} to a file with the previous key`,
    )
}

interface OldActor {
  readonly actor: ActorKey
  readonly incarnation: number
  readonly group: OldGroup
  /** Undefined for a stopped actor of 0.1 or 0.2, of which only the registry knows. */
  readonly chain: OldChain | undefined
}

interface ConversionInit {
  readonly file: OldBackupFile
  readonly key: OldCipher | undefined
  readonly old: OldRegistry
  readonly chains: OldChains
  readonly at: number
  readonly nextTime: NextTime
}

const bytesOf = ({ chain }: OldActor): number =>
  (chain?.records ?? []).flatMap(({ parts }) => parts).reduce((sum, [, length]) => sum + length, 0)

class Conversion implements ConvertedBackup {
  readonly at: number
  readonly registry: RegistryTable
  readonly warnings: readonly string[]
  readonly #init: ConversionInit
  readonly #work: OldWork
  /** The epoch of all new records [old-actors-keep-their-numbers]. */
  readonly #epoch: number
  readonly #actorsIn = new Map<LogKey, OldActor[]>()
  #pausedAt = performance.now()

  constructor(init: ConversionInit) {
    const { old, chains, at, nextTime } = init
    this.#init = init
    this.at = at
    this.#work = new OldWork(old, at, nextTime)
    const lastEpoch = Math.max(chains.lastEpoch, old.of03?.droppedEpoch ?? 0)
    this.#epoch = old.groups.values().reduce((last, { epoch }) => Math.max(last, epoch), lastEpoch) + 1
    const { digests = [], dropped = 0 } = old.of03?.endedSenders ?? {}
    this.registry = {
      ...emptyRegistry(old.table.meshId, old.of03?.shardsPerType),
      version: VERSION_OF_OLD_FORMATS,
      nextVersion: VERSION_OF_OLD_FORMATS,
      stamp: at,
      droppedEpoch: this.#epoch,
      nextOrdinal: old.table.nextOrder,
      lostOrdinals: [...old.table.lostOrders],
      endedSenders: { digests: new Set(digests), dropped },
    }
    const { actors, unstarted } = actorsIn(old, chains)
    for (const [type, its] of Map.groupBy(actors, ({ actor }) => typeOfActor(actor))) this.#addType(type, its)
    this.#addJournals(actors)
    this.warnings = warningsFor(init, unstarted)
  }

  /** The first host with the class brings its options. Only the layout cannot change later [shard-never-changes]. */
  #addType(type: string, actors: readonly OldActor[]): void {
    const hasResources = actors.some(({ group }) => group.options.placement?.resources !== undefined)
    const layout = hasResources || type.startsWith('mesh:') ? 'dedicated' : 'hashed'
    this.registry.shards.types.set(type, { layout, options: optionsOf(must(actors[0], 'an actor').group) })
  }

  #optionsOf(actor: ActorKey): ClassOptions {
    return must(this.registry.shards.types.get(typeOfActor(actor)), 'the type of an actor').options
  }

  /** The actors of a shard lie together, so that it has few segments. A journal has one class of replicas. */
  #addJournals(actors: readonly OldActor[]): void {
    const { registry } = this
    const byShard = [...Map.groupBy(actors, ({ actor }) => registry.shards.keyOf(actor))]
    const sorted = byShard.sort(([a], [b]) => compareIds(a, b)).flatMap(([, its]) => its)
    const byClass = Map.groupBy(sorted, ({ actor }) => JSON.stringify(this.#optionsOf(actor).class))
    for (const alike of byClass.values()) {
      let members: OldActor[] = []
      let bytes = JOURNAL_BYTES
      for (const each of alike) {
        if (bytes >= JOURNAL_BYTES) {
          members = []
          bytes = 0
          this.#actorsIn.set(this.#addJournal(this.#optionsOf(each.actor)), members)
        }
        members.push(each)
        bytes += bytesOf(each)
      }
    }
  }

  #addJournal(options: ClassOptions): LogKey {
    const { registry } = this
    const { boot } = must(this.#init.old.table.boots[0], 'a boot of the old mesh')
    const ordinal = registry.nextOrdinal++
    const key = logKey(hash('sha256', `${registry.meshId} ${ordinal}`))
    const status = { kind: 'sealed', length: 0, hash: '' } as const
    registry.boots.set(boot, { boot, store: null, status: 'dead' })
    registry.journals.set(key, { key, boot, class: options.class, replicas: [], ordinal, status })
    return key
  }

  async survey(): Promise<void> {
    for (const each of [...this.#actorsIn.values()].flat()) {
      const { calls, unrecorded = [], tasks } = await this.#run(each, this.#replaying(each))
      this.#work.survey(each.actor, [...calls.toData(), ...unrecorded], tasks)
    }
  }

  async *blocksOf(journal: JournalEntry): AsyncGenerator<readonly Uint8Array[]> {
    const { key, ordinal } = journal
    const shards = new Set<ActorKey>()
    let length = 0
    let parts: RecordPart[] = []
    let bytes = 0
    const block = (): Uint8Array => {
      const full = parts
      parts = []
      bytes = 0
      length++
      return encodeBlock(full, this.at)
    }
    for (const each of must(this.#actorsIn.get(key), 'the actors of a journal')) {
      const { version, ...record } = await this.#run(each, this.#converting(each))
      shards.add(this.#count(each.actor, version, record.tags))
      for (const part of cut(record)) {
        if (bytes >= PART_BYTES) yield [block()]
        parts.push(part)
        bytes += part.bytes.length + part.actor.length
      }
    }
    yield [block()]
    this.registry.journals.set(key, { ...journal, status: { kind: 'sealed', length, hash: '' } })
    const segment = { journal: key, length, epoch: this.#epoch, ordinal }
    for (const shard of shards
      .values()
      .map((each) => must(this.registry.shards.get(each), 'a counted shard')))
      this.registry.shards.set(shard.key, { ...shard, segments: [segment, ...shard.segments] })
  }

  /** Adds the actor to its shard's entry, and returns the key of that. */
  #count(actor: ActorKey, version: number, tags: Tags): ActorKey {
    const { shards } = this.registry
    const key = shards.keyOf(actor)
    const fresh = { key, options: this.#optionsOf(actor), epoch: this.#epoch + 1, owner: null, restarts: 0 }
    const shard: ShardEntry = shards.get(key) ?? { ...fresh, segments: [], status: { kind: 'running' } }
    const count = (shard.census?.count ?? 0) + Number(isCounted(tags))
    shards.set(key, {
      ...shard,
      ...(version > (shard.version ?? 0) && { version }), // [owner-can-read-state]
      ...(isHashed(key) ? { census: { count, tallies: [] } } : isTombstone(tags) && { vacancy: 'vacant' }),
    })
    return key
  }

  #run<Result>({ actor }: OldActor, work: Sliced<Result>): Promise<Result> {
    const pause = async (): Promise<void> => {
      if (performance.now() - this.#pausedAt < SLICE_MS) return
      await setImmediate()
      this.#pausedAt = performance.now()
    }
    return failingAs(`the records of ${actor} cannot be read`, () =>
      pause().then(() => inSlices(work, pause)),
    )
  }

  #keyFor({ options }: OldGroup): OldCipher | undefined {
    const { key, old } = this.#init
    if (options.keyId !== undefined && key === undefined) throw needsKey(options.keyId)
    return old.release === '0.1' && options.keyId === undefined ? undefined : key // 0.1 decided for each actor.
  }

  *#replaying({ chain, group }: OldActor): Sliced<OldTables & { readonly state: object }> {
    const { file, old } = this.#init
    const { release } = old
    if (chain !== undefined) return yield* replayingOld(chain, { file, release, key: this.#keyFor(group) })
    const tables = { calls: new CallTable(), keys: new KeyTable(), tasks: new OldTasks(release, undefined) }
    return {
      ...tables,
      state: {},
      unrecorded: undefined,
      version: 0,
      fields: [],
      init: undefined,
      sequence: 1,
    }
  }

  *#converting(each: OldActor): Sliced<EncodedRecord & { readonly tags: Tags; readonly version: number }> {
    const { actor, incarnation } = each
    const { release } = this.#init.old
    const replayed = yield* this.#replaying(each)
    const { state, calls, keys, tasks, version, sequence } = replayed
    if (actor === DEAD_LETTERS && 'letters' in state) this.#work.convertLetters(state)
    if (release === '0.1' && typeOfActor(actor) === 'mesh:kv') presentKvShard(state)
    const absence = release === '0.3' ? each.chain?.tags.absence : absenceOf(each, tasks)
    const worker = { actor, incarnation, version, sequence, tasks, keys, isEnding: isEnding({ absence }) }
    const taskQueue = this.#work.taskQueueOf(worker)
    calls.forget(isBoot) // No boot outlives a restore.
    const snapshot = {
      calls: calls.toData(),
      unrecorded: replayed.unrecorded?.filter(([caller]) => !isBoot(caller)),
      taskQueue,
      version,
      fields: release === '0.3' ? replayed.fields : deletedFields(replayed.fields, state),
      keys: keys.toData(),
      init: replayed.init ?? this.#initInRegistry(each),
    }
    const body =
      bytesOf(each) > PIECE_BYTES
        ? yield* encodeLarge({ ...snapshot, state })
        : encodeSnapshot({ ...snapshot, state: encode(state) })
    const head = { actor, incarnation, epoch: this.#epoch, sequence, kind: 'snapshot' } as const
    return { head, body, version, tags: this.#tagsOf(each, absence, taskQueue) }
  }

  /** Up to 0.2, the entry of an actor had the arguments of its constructor. */
  #initInRegistry({ actor, group }: OldActor): Uint8Array | undefined {
    if (group.key !== actor || !group.init?.length) return undefined
    const key = this.#keyFor(group)
    const init = key ? decrypted(key, ['init', actor], group.init) : group.init
    return this.#init.old.release === '0.1' ? presentValue(init) : init
  }

  /** An actor that was awake, or has more to do than alarms, is due at once. Its owner then finds out for how long it can sleep. */
  #tagsOf({ chain }: OldActor, absence: Absence | undefined, taskQueue: TaskQueueData | undefined): Tags {
    const { wakeAt, endedAt, isHalted } = chain?.tags ?? {}
    const changes = taskQueue?.[1] ?? []
    const has = (wanted: string): boolean => changes.some(([kind]) => kind === wanted)
    if (isTombstone({ absence })) return { wakeAt: NEVER, absence, endedAt: endedAt ?? this.at }
    const isDue = wakeAt === undefined || absence !== undefined || has('send') || has('section')
    const firstAlarm = changes.reduce(
      (at, change) => (change[0] === 'set' ? Math.min(at, change[2]) : at),
      NEVER,
    )
    return {
      wakeAt: isDue ? 0 : wakeTimeOf(firstAlarm),
      absence,
      endedAt,
      isHalted,
      ...(has('section') && { hasWaitingWork: true }),
    }
  }
}

/** `unstarted`: up to 0.2, the registry had an actor before any host had made its object. */
function actorsIn(old: OldRegistry, { byActor }: OldChains): { actors: OldActor[]; unstarted: ActorKey[] } {
  const found = { actors: [] as OldActor[], unstarted: [] as ActorKey[] }
  const hasEntry = (actor: ActorKey): boolean => old.release !== '0.3' && old.groups.has(actor)
  for (const chain of byActor.values()) {
    const { actor, incarnation, records } = chain
    if (hasEntry(actor) || records[0]?.kind === 'tombstone' || old.hasEnded(actor, incarnation)) continue
    found.actors.push({ actor, incarnation, chain, group: must(old.groupOf(actor), 'the group of a record') })
  }
  for (const group of old.groups.values()) {
    const { key: actor, incarnation = 0, status } = group
    if (isHashed(actor) || !hasEntry(actor)) continue
    const chain = byActor.get(actor)
    const isLiving = status.kind === 'running' || status.kind === 'moving'
    const hasState = chain?.incarnation === incarnation && chain.records[0]?.kind !== 'tombstone'
    if (hasState && (isLiving || status.kind === 'stopping'))
      found.actors.push({ actor, incarnation, group, chain })
    else if (isLiving) found.unstarted.push(actor)
    else if (!status.deleted) found.actors.push({ actor, incarnation, group, chain: undefined })
  }
  return found
}

/** Up to 0.2, the registry said that an actor ends. A `dead` one has kept its name, like a stopped one. */
function absenceOf({ chain, group: { status } }: OldActor, tasks: OldTasks): Absence | undefined {
  if (chain === undefined) return 'stopped'
  if (status.deleted || tasks.isDeleted) return 'deleting'
  return status.kind === 'stopping' ? 'stopping' : undefined
}

/**
 * 0.2 remembered only which top-level fields a state had been given. Listing one that the state has would make its inner fields
 * count as new, and bring back those that a method has deleted.
 */
const deletedFields = (names: readonly string[], state: object): readonly string[] =>
  names.flatMap((name) =>
    Object.hasOwn(state, name) ? [] : `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`,
  )

function warningsFor(
  { old, chains, key }: ConversionInit,
  unstarted: readonly ActorKey[],
): readonly string[] {
  const byType = [...Map.groupBy(old.groups.values(), (group) => typeOfActor(group.key))]
  const typesWith = (test: (groups: readonly OldGroup[]) => boolean): readonly string[] =>
    byType.flatMap(([type, groups]) => (test(groups) ? type : []))
  const daemons = old.of03?.types.flatMap(([type, { layout }]) => (layout === 'daemon' ? type : []))
  const pinned = daemons ?? typesWith((groups) => groups.some(({ options }) => options.placement?.peer))
  const optionsIn = ({ options: { keyId: _, placement, ...rest } }: OldGroup): string =>
    JSON.stringify([rest, placement?.resources])
  const mixed = old.of03 ? [] : typesWith((groups) => new Set(groups.map(optionsIn)).size > 1)
  const lost = unstarted.filter((actor) => !actor.startsWith('mesh:'))
  return [
    key !== undefined &&
      'The old mesh has encrypted its records, which actor-mesh no longer does. Keep the new data directories on encrypted disks, and give backups and archives a key',
    pinned.length > 0 &&
      `Actors are no longer tied to a peer. Those of ${named(pinned)} keep their names and states, but may run anywhere, and none is made for a new peer. Give the class labels, or create them from your app`,
    mixed.length > 0 &&
      `Actors no longer have options of their own, so all actors of ${named(mixed)} get those of their class. Make a subclass for others`,
    chains.hasPromisedHistory &&
      `The histories that classes have promised begin anew. To read the earlier records, restore the backup with actor-mesh ${old.release}`,
    lost.length > 0 &&
      `${named(lost)} had been created, but had never started, so the backup has no state to restore. Create them again, with their arguments`,
  ].filter((warning) => warning !== false)
}

function named(names: readonly string[]): string {
  const more = names.length - MOST_NAMED
  return names.slice(0, MOST_NAMED).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
