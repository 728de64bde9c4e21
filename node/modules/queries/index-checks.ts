// Checks a change against the indexes of its type, between its method and its record (ADR 0062).
//
// - [change-fits-indexes] A change is refused if an index function fails on its state. But an actor can always be started,
//   deleted, and repaired one index at a time.
// - [claim-added-keys] A change claims exactly the unique keys that its actor did not have. A new actor had none.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decodePatch } from '../../../checkpoint/records/codec.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { nameOfActor } from '../../../mesh/ids.ts'
import type { Origin } from '../../api/running-call.ts'
import type { ActorParts } from '../../kernel/activation/live-actor-init.ts'
import type { AddedKeys, Claimant, EndClaim } from '../../kernel/activation/services.ts'
import { Footprint } from '../../kernel/draft/footprint.ts'
import { encodeEntries, entriesIn, stateAfter } from './index-entries.ts'
import type { Entries, IndexInfo } from './indexes.ts'
import { expectEntries, type KeptEntries, MANY_ENTRIES, sparedBy } from './kept-entries.ts'

/** About what three replicas take to fetch and store rows. They do that in batches, where no clock can tell changes apart. */
const ROW_MS_PER_BYTE = 0.00004

/** Undefined if the change needs no claim. Otherwise it may be recorded once this resolves, in the same turn of its actor. */
export type Claiming = Promise<EndClaim> | undefined

export interface ProposedChange extends Claimant {
  /** Only the record of a call creates a provisional actor. */
  readonly by: 'call' | 'hook' | 'workflow'
  /** What is blamed if an index function ends the host [culprit-ends-one-host]. */
  readonly work: Omit<Origin, 'actor'>
  readonly patches: Uint8Array | undefined
  readonly taskQueue: readonly TaskQueueChange[]
  /** Gets the milliseconds that the rows of the change are going to cost. */
  readonly onCost?: ((ms: number) => void) | undefined
}

type Parts = Pick<ActorParts, 'entry' | 'info' | 'services'>

/** Throws BadInputError. */
export function checkChange(parts: ActorParts, change: ProposedChange): Claiming {
  const { info, log, services } = parts
  const { by, patches, taskQueue } = change
  if (info.indexes.length === 0 || taskQueue.some(([kind]) => kind === 'deleted')) return undefined
  const creates = log.absence === 'provisional' && by === 'call'
  if (!creates && (log.absence !== undefined || patches === undefined)) return undefined
  const patch = patches && decodePatch(patches, services.makeRef)
  const kept: KeptEntries = creates ? new Map() : sparedBy(log, patch)
  const comparison = { work: change.work, mayStayUnfit: by === 'hook', kept, onCost: change.onCost }
  const claiming = check(
    parts,
    creates ? undefined : log.state,
    stateAfter(log.state, patch),
    change,
    comparison,
  )
  if (patches !== undefined) expectEntries(log, patches, kept)
  return claiming
}

/** The same for the restore of an actor without an object. `restored` has the shape of its class, but the log may not. */
export function checkRestore(
  parts: Parts,
  log: ActorLog | undefined,
  restored: object,
  claimant: Claimant,
  work: ProposedChange['work'],
): Claiming {
  const { info } = parts
  if (info.indexes.length === 0) return undefined
  const before = log?.version === info.version ? log.state : 'unreadable'
  return check(parts, log && !log.absence ? before : undefined, restored, claimant, { work })
}

function check(
  parts: Parts,
  before: object | 'unreadable' | undefined,
  after: object,
  claimant: Claimant,
  comparison: Comparison,
): Claiming {
  const added = addedIn(keysOf(parts, before, after, comparison))
  return added.length === 0 ? undefined : parts.services.indexing.claim(parts.entry.key, added, claimant)
}

/** The sortable keys of an actor in an index, after a change. */
export interface IndexKeys {
  readonly index: IndexInfo
  readonly all: readonly string[]
  readonly added: readonly string[]
  readonly isChanged: boolean
  readonly wasUnfit: boolean
}

export const addedIn = (keys: readonly IndexKeys[]): readonly AddedKeys[] =>
  keys.flatMap(({ index, added, wasUnfit }) =>
    added.length === 0 || !index.isUnique ? [] : { index, keys: added, isRepair: wasUnfit },
  )

interface Comparison {
  readonly work: ProposedChange['work']
  readonly onCost?: ProposedChange['onCost']
  readonly mayStayUnfit?: boolean
  /** The indexes in it are known not to change, and are left out. The others are added to it if they have many entries. */
  readonly kept?: KeptEntries
}

/** Indexes that are not unique may be left out. An undefined state: the actor does not exist. Throws BadInputError. */
export function keysOf(
  { info, entry, services }: Parts,
  before: object | 'unreadable' | undefined,
  after: object | undefined,
  { work, onCost, mayStayUnfit, kept }: Comparison,
): readonly IndexKeys[] {
  const name = nameOfActor(entry.key)
  const origin = { actor: entry.key, method: work.method, args: work.args }
  const strayed = (error: unknown) => services.strayed(entry, error)
  const entriesOf = (index: IndexInfo, state: object | undefined, reads?: Footprint): Entries | Error =>
    state ? entriesIn(index, state, name, { origin, strayed }, reads) : new Map()
  const make = (index: IndexInfo) => {
    const reads = kept && new Footprint()
    const has = entriesOf(index, after, reads)
    if (!(has instanceof Error)) onCost?.((has.bytes ?? 0) * ROW_MS_PER_BYTE)
    if (reads && has instanceof Map && has.size >= MANY_ENTRIES)
      kept.set(index, { encoded: encodeEntries(has), reads })
    return { index, has }
  }
  const made = info.indexes.filter((index) => !kept?.has(index)).map(make)
  const isFit = made.every(({ has }) => has instanceof Map)
  const compared = made
    .filter(({ index }) => index.isUnique || !isFit)
    .map(({ index, has }) => {
      const had = before === 'unreadable' ? before : entriesOf(index, before)
      return { index, has, had, wasUnfit: !(had instanceof Map) }
    })
  const isLenient = mayStayUnfit || compared.some(({ has, wasUnfit }) => wasUnfit && has instanceof Map)
  return compared.flatMap(({ index, has, had, wasUnfit }) => {
    if (has instanceof Error && !(wasUnfit && isLenient)) throw has // [change-fits-indexes]
    if (has instanceof Error) return []
    const all = [...has.keys()]
    const added = all.filter((key) => !(had instanceof Map && had.has(key))) // [claim-added-keys]
    const isChanged = added.length > 0 || !(had instanceof Map && had.size === all.length)
    return { index, all, added, isChanged, wasUnfit }
  })
}
