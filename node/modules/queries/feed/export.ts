// Reads the states of one type as of one moment, for `mesh export`. The inventories of its shards' segments have the names. The
// owners give the states that they have in memory (states-in-memory.ts), and the others are replayed from their blocks.
//
// - [export-is-one-cut] All states are from the same moment, so each transaction among them is there whole or not at all.
// - [export-cursor-comes-last] Only the last change has the cursor of that moment. The others have the one with which the export
//   began, so an export that was cut short is continued without a gap.
// - [export-lists-its-moment] After a cursor whose reader lacks some actors, the names come from the moment, and not from the feed.
//   A first pass of the feed leaves out an actor that is deleted while it runs, although the moment has that actor.

import { isTombstone } from '../../../../checkpoint/records/records.ts'
import type { StateAndInit } from '../../../../checkpoint/records/replay.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { type ActorKey, actorKey, nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import type { Change } from '../../../api/indexes.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { argumentsIn } from '../../../kernel/call/target.ts'
import { isReserved } from '../../../kernel/type/reserved.ts'
import type { StoredActor, StoredKind } from '../../../kernel/type/stored-kind.ts'
import { lengthOf, type Moment } from '../../past/archive/moment.ts'
import type { Backups } from '../../past/backup/backup.ts'
import { type ActorBlocks, inBatches, namesIn, type PastActors } from '../../past/backup/past-actors.ts'
import type { PastParts } from '../../past/parts.ts'
import type { ActorInBlock, JournalCut } from '../query-requests.ts'
import { checkKnown } from './changes.ts'
import { cursorOf, eraOf, type FeedCursor, NOTHING, offsetOf, textOfCursor } from './cursor.ts'
import { StatesInMemory } from './states-in-memory.ts'

/** The stored work of actors, which their states do not include: the number of items, by the name of their kind. */
export type LeftBehind = Record<string, number>

/** Follows the last change. */
export interface ExportEnd {
  /** Wall-clock milliseconds. */
  readonly at: number
  readonly leftBehind: LeftBehind
  /** For each name in `leftBehind`, what users call one item. A node of 0.7 sends none. */
  readonly nouns?: Readonly<Record<string, string>>
  /** The actors whose records cannot be replayed, each with the reason. */
  readonly unreadable: readonly string[]
  /** Only if states could not be migrated, and were given as they are stored: their number, and the first with its reason. */
  readonly unmigrated?: { readonly count: number; readonly first: string }
}

type ChangedNames = AsyncIterable<{ readonly name: string }>

export interface ExportSince {
  readonly after: string
  /** A finite pass of the change feed, which also names the states that cannot be migrated. */
  readonly changesAfter: (cursor: string) => ChangedNames
}

/** The actors that an export looks at. */
interface ExportScope {
  readonly named: AsyncIterable<ActorBlocks>
  /** Whether the reader may have a state of this deleted actor. */
  readonly mayHave: (actor: ActorKey) => boolean
}

const LOCATED_AT_ONCE = 256

/** With `since`, only the states that have changed. Throws BAD_INPUT. */
export function exportOf(
  backups: Backups,
  type: string,
  since?: ExportSince,
): AsyncIterable<Change | ExportEnd> {
  const resumed = since && { ...since, cursor: cursorOf(since.after) }
  return backups.export(type, (parts, present) => statesIn(parts, type, present, resumed))
}

type ResumedExport = ExportSince & { readonly cursor: FeedCursor }

async function scopeOf(
  present: PastActors,
  type: string,
  since: ResumedExport | undefined,
): Promise<ExportScope> {
  if (since && since.cursor.first === undefined)
    return { named: located(present, type, since.changesAfter(since.after)), mayHave: () => true }
  const changed = new Set<ActorKey>()
  if (since?.cursor.first) {
    const { era, first } = since.cursor
    for await (const { name } of since.changesAfter(textOfCursor({ era, known: first, read: first })))
      changed.add(actorKey(type, name))
  }
  const named = namesIn(present.journalsOf(type), { from: `${type}/`, to: `${type}0` }) // [export-lists-its-moment]
  return { named, mayHave: (actor) => changed.has(actor) }
}

async function* statesIn(
  parts: PastParts,
  type: string,
  present: PastActors,
  since: ResumedExport | undefined,
): AsyncGenerator<Change | ExportEnd> {
  checkKnown(parts, type)
  const { moment } = present
  const era = eraOf(moment.registry, type)
  const cut = cutOf(moment, registryOf(parts.mesh))
  const cursor = since?.after ?? textOfCursor({ era, known: NOTHING, read: NOTHING, first: cut })
  const { named, mayHave } = await scopeOf(present, type, since)
  const counted = parts.kinds.filter(({ on }) => on.export === 'counted')
  const leftBehind: LeftBehind = Object.fromEntries(counted.map(({ name }) => [name, 0]))
  const count = (actor: ActorKey, stored: StoredActor): void => {
    const isOwn = typeOfActor(actor) === type
    for (const { name, items } of counted)
      for (const item of items(actor, stored)) if (isOwn || item.type === type) leftBehind[name]!++
  }
  const unreadable: string[] = []
  let unmigrated: ExportEnd['unmigrated']
  /** A state that this peer cannot migrate stays as it is stored. Its `version` says so, and an import migrates it. */
  const migratedIfPossible = (actor: ActorKey, stored: StateAndInit): Promise<StateAndInit> =>
    migrated(parts, actor, stored).catch((error: unknown) => {
      unmigrated = {
        count: (unmigrated?.count ?? 0) + 1,
        first: unmigrated?.first ?? `${actor}: ${reasonOf(error)}`,
      }
      return stored
    })
  let held: Change | undefined
  const inMemory = new StatesInMemory(parts)
  for await (const batch of inBatches(named, () => present.bytes + inMemory.bytes)) {
    parts.checkOpen()
    const atOwners = await inMemory.of(batch.flatMap((each) => inLastBlock(present, each)))
    const replayed = await present.read(batch.filter(([actor]) => !atOwners.has(actor)))
    for (const [actor] of batch) {
      let stored = atOwners.get(actor)
      if (stored === undefined) {
        const found = replayed.get(actor)
        if (found instanceof Error) unreadable.push(`${actor}: ${found.message}`)
        if (found === undefined || found instanceof Error) continue
        if (!isTombstone(found)) count(actor, found)
        if (found.absence === undefined) stored = found
        else if (!mayHave(actor)) continue
      }
      if (held) yield held
      const { state, version, init, fields = [] } = stored ? await migratedIfPossible(actor, stored) : {}
      held = {
        name: nameOfActor(actor),
        state,
        version,
        args: argumentsIn(init, parts.makeRef),
        fields,
        cursor,
      }
    }
  }
  if (since === undefined) for await (const found of builtInActors(parts, present, counted)) count(...found)
  const last = unreadable.length > 0 ? cursor : textOfCursor({ era, known: cut, read: cut })
  if (held) yield { ...held, cursor: last } // [export-cursor-comes-last]
  const nouns = Object.fromEntries(counted.map(({ name, noun }) => [name, noun]))
  yield { at: moment.at, leftBehind, nouns, unreadable, ...(unmigrated && { unmigrated }) }
}

/**
 * The mesh's own actors that store `kinds` for the app's types, such as the outboxes of the app. Those that cannot be read are left
 * out, because an export may be the way to save the states of a damaged mesh.
 */
async function* builtInActors(
  { logger }: PastParts,
  present: PastActors,
  kinds: readonly StoredKind[],
): AsyncGenerator<readonly [ActorKey, StoredActor]> {
  for (const type of kinds.flatMap(({ places }) => places)) {
    if (typeof type !== 'string' || !isReserved(type)) continue
    try {
      const named = namesIn(present.journalsOf(type), { from: `${type}/`, to: `${type}0` })
      for await (const batch of inBatches(named, () => present.bytes))
        for (const [actor, found] of await present.read(batch))
          if (found !== undefined && !(found instanceof Error) && !isTombstone(found)) yield [actor, found]
    } catch (err) {
      logger.warn({ type, err }, 'an export could not count all the work that it leaves behind')
    }
  }
}

function inLastBlock(present: PastActors, named: ActorBlocks): readonly ActorInBlock[] {
  const last = present.lastBlockOf(named)
  return last ? [[named[0], last.log, last.blockNumber]] : []
}

/** Rejects if the migration fails. */
async function migrated(parts: PastParts, actor: ActorKey, found: StateAndInit): Promise<StateAndInit> {
  const info = parts.types.find(typeOfActor(actor))
  if (info === undefined || found.version > info.version || parts.shapes.fits(info, found)) return found
  return parts.shapes.preview(info, actor, found)
}

async function* located(present: PastActors, type: string, names: ChangedNames): AsyncGenerator<ActorBlocks> {
  const actors: ActorKey[] = []
  for await (const { name } of names)
    if (actors.push(actorKey(type, name)) >= LOCATED_AT_ONCE) yield* await present.locate(actors.splice(0))
  yield* await present.locate(actors)
}

/** The moment as a position in the change feed. `now` has the journals that were empty at the moment, or have grown since. */
function cutOf({ registry: then }: Moment, now: RegistryState): JournalCut {
  const partial = new Map<number, number>()
  for (const journal of then.journals.values()) {
    const status = now.journals.get(journal.key)?.status
    if (status === undefined || status.kind === 'open' || status.length > lengthOf(journal))
      partial.set(journal.ordinal, offsetOf(lengthOf(journal)))
  }
  for (const { key, ordinal } of now.journals.values()) if (!then.journals.has(key)) partial.set(ordinal, 0)
  for (let ordinal = then.nextOrdinal; ordinal < now.nextOrdinal; ordinal++) partial.set(ordinal, 0)
  return [now.nextOrdinal, [...partial].sort(([a], [b]) => a - b)]
}
