// The guard that checks a change against the indexes of its type, between its method and its record (ADR 0061).
//
// - [change-fits-indexes] A change is refused if an index function fails on its state. But an actor can always be started,
//   deleted, and repaired one index at a time.
// - [claim-added-keys] A change claims exactly the unique keys that its actor did not have. A new actor had none.

import { encode } from '../../../../checkpoint/records/codec.ts'
import { type ActorKey, nameOfActor } from '../../../../mesh/ids.ts'
import { snapshot } from '../../../api/snapshot.ts'
import type {
  ChangeGuard,
  Claimant,
  EndClaim,
  ProposedChange,
} from '../../../kernel/activation/shared/guards.ts'
import { Footprint } from '../../../kernel/draft/footprint.ts'
import { encodeEntries, entriesIn } from '../rows/index-entries.ts'
import type { Entries, IndexInfo } from '../rows/indexes.ts'
import { expectEntries, type KeptEntries, keepEntries, MANY_ENTRIES, sparedBy } from '../rows/kept-entries.ts'

/** The cost that is charged for three replicas to receive and store rows. An estimate, because they work in batches. */
const ROW_MS_PER_BYTE = 0.00004

/** The sortable keys that a change adds to a unique index. */
export interface AddedKeys {
  readonly index: IndexInfo
  readonly keys: readonly string[]
  /** The function fails for the state before the change, or that state is unfit. */
  readonly isRepair: boolean
  /** The encoded state after the change, if hosts with another function are to judge it, too. */
  readonly state?: Uint8Array | undefined
}

/** See `UniqueValues.claim`. */
type ClaimKeys = (actor: ActorKey, added: readonly AddedKeys[], claimant: Claimant) => Promise<EndClaim>

/** The guard for a type with these indexes. Its `check` throws BAD_INPUT if an index function fails. */
export const indexGuard = (
  indexes: readonly IndexInfo[],
  claim: ClaimKeys,
  needsState: (index: IndexInfo) => boolean,
): ChangeGuard => ({
  check(change) {
    const { actor, before, after, next } = change
    const kept: KeptEntries | undefined = next && (before ? sparedBy(next.log, next.patch) : new Map())
    const unique = keysOf(indexes, change, kept).filter(({ index }) => index.isUnique)
    if (next && kept) expectEntries(next.log, next.patches, kept)
    if (unique.length === 0) return undefined
    const added = unique.flatMap(({ index, added, wasUnfit }) => {
      if (added.length === 0) return []
      const state = needsState(index) ? encode(snapshot(after)) : undefined
      return { index, keys: added, isRepair: wasUnfit, state }
    })
    return {
      isChanged: unique.some(({ isChanged }) => isChanged),
      keys: () => unique.flatMap(({ index, all }) => all.map((key) => `${index.title} ${key}`)),
      take: (claimant) => (added.length === 0 ? undefined : claim(actor, added, claimant)),
    }
  },
  recorded: keepEntries,
})

/** The sortable keys of an actor in an index, after a change. */
interface IndexKeys {
  readonly index: IndexInfo
  readonly all: readonly string[]
  readonly added: readonly string[]
  readonly isChanged: boolean
  readonly wasUnfit: boolean
}

/**
 * Leaves out the indexes in `kept`, which are known not to change, and adds the entries of the others to `kept`. Indexes
 * that are not unique may be left out, too.
 */
function keysOf(
  indexes: readonly IndexInfo[],
  { actor, before, after, attribution, onCost, isOfHook }: ProposedChange,
  kept: KeptEntries | undefined,
): readonly IndexKeys[] {
  const name = nameOfActor(actor)
  const entriesOf = (index: IndexInfo, state: object | undefined, reads?: Footprint): Entries | Error =>
    state ? entriesIn(index, state, name, attribution, reads) : new Map()
  const make = (index: IndexInfo) => {
    const reads = kept && new Footprint()
    const has = entriesOf(index, after, reads)
    if (!(has instanceof Error)) onCost?.((has.bytes ?? 0) * ROW_MS_PER_BYTE)
    if (reads && has instanceof Map)
      kept.set(index, { encoded: encodeEntries(has), reads: has.size >= MANY_ENTRIES ? reads : undefined })
    return { index, has }
  }
  const made = indexes.filter((index) => !kept?.has(index)).map(make)
  const isFit = made.every(({ has }) => has instanceof Map)
  const compared = made
    .filter(({ index }) => index.isUnique || !isFit)
    .map(({ index, has }) => {
      const had = before === 'unreadable' ? before : entriesOf(index, before)
      return { index, has, had, wasUnfit: !(had instanceof Map) }
    })
  const isLenient = isOfHook || compared.some(({ has, wasUnfit }) => wasUnfit && has instanceof Map)
  return compared.flatMap(({ index, has, had, wasUnfit }) => {
    if (has instanceof Error && !(wasUnfit && isLenient)) throw has // [change-fits-indexes]
    if (has instanceof Error) return []
    const all = [...has.keys()]
    const added = all.filter((key) => !(had instanceof Map && had.has(key))) // [claim-added-keys]
    const isChanged = added.length > 0 || !(had instanceof Map && had.size === all.length)
    return { index, all, added, isChanged, wasUnfit }
  })
}
