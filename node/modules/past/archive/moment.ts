// A moment is the mesh as it was at one stamp: the registry with the commands up to it, and each journal with the blocks up
// to it. It is what the disks would have had if all machines had lost their power just then. So the usual recovery makes a
// running mesh of it: a prepared transaction ends as its primary has decided, and a send goes out again under its old number.
//
// - [moment-has-sealed-ends] A recovery is the one command whose issuer has not seen the stamps of its causes. If the lost
//   host's clock was ahead, the command is stamped before the last blocks of the journal that it seals. Between the two there
//   is no consistent cut, so the moment before the recovery is taken instead.
// - [moment-names-lacks] A moment is either whole, or names each type of which it may lack a record. It skips a journal that is
//   out of reach, because the other actors need their backup most when a peer is lost.

import { stampOf } from '../../../../checkpoint/records/records.ts'
import { type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import { majority } from '../../../../mesh/quorum.ts'
import { isNeeded } from '../../../../mesh/registry/apply.ts'
import { cutRegistry, shardsBeyond } from '../../../../mesh/registry/restored.ts'
import { timeOf } from '../../../../mesh/registry/stamps.ts'
import type { RegistryTable } from '../../../../mesh/registry/state.ts'
import type { JournalEntry, RegistryState } from '../../../../mesh/registry/types.ts'
import type { Lack } from '../../../api/archive.ts'
import { MeshError } from '../../../api/errors.ts'
import type { PastParts } from '../parts.ts'
import { blocksOf, RegistryReplay, type RegistryTerm } from './terms.ts'
import { copiesOf, liveReplicasOf, type MeshWatermark } from './watermark.ts'

export interface Moment {
  readonly stamp: number
  /** Wall-clock milliseconds. */
  readonly at: number
  /** The registry at `stamp`, with all owners removed and all journals sealed. So a shard's segments have all its records. */
  readonly registry: RegistryTable
  /** The types of which records may be missing. Empty if the moment is whole [moment-names-lacks]. */
  readonly lacks: readonly Lack[]
  /** The mark of the archive or file that has the moment. `registry` keeps the version under which the records were written. */
  readonly markedVersion?: number
}

/** A journal of which only `length` blocks can be read. `wholeUpTo`: the stamp of a moment for which they are enough, or 0. */
export interface Short {
  readonly length: number
  readonly wholeUpTo: number
}

/** The types with records in the `short` journals [moment-names-lacks]. `since`: the stamp of the oldest restorable moment. */
export function lacksIn(
  registry: RegistryState,
  short: ReadonlyMap<LogKey, Short>,
  since = 0,
): readonly Lack[] {
  const stamps = new Map<string, number>()
  for (const [{ key }, journals] of shardsBeyond(registry, short))
    for (const { wholeUpTo } of journals)
      stamps.set(typeOfActor(key), Math.min(wholeUpTo, stamps.get(typeOfActor(key)) ?? wholeUpTo))
  return [...stamps.keys()].sort().map((type) => {
    const stamp = stamps.get(type)!
    return { type, ...(stamp > 0 && stamp >= since && { wholeAt: timeOf(registry.clockSteps, stamp) }) }
  })
}

/** A place that has the logs of the past: the mesh itself, an archive, or a backup file. */
export interface PastLogSource {
  /** The registry's logs, newest first. Terms that began after `stamp` may be left out. */
  terms(stamp: number): Iterable<RegistryTerm>
  /** How many of the journal's committed blocks have a stamp up to `stamp`. */
  lengthAt(journal: JournalEntry, stamp: number): Promise<number>
  /** Undefined if all the blocks that `lengthAt` counts can be read. */
  shortAt(journal: JournalEntry, stamp: number): Promise<Short | undefined>
  /** The stamp of the oldest moment in this place, if that is known. */
  readonly since?: number
}

/** A log that the moment needs is not there. The message is a clause that names the log. */
export class MomentGone extends Error {
  override name = 'MomentGone'
}

/** The length of a journal of a moment. */
export const lengthOf = ({ status }: JournalEntry): number => (status.kind === 'open' ? 0 : status.length)

export const endedWithLoss = ({ status }: JournalEntry): boolean =>
  status.kind === 'sealed' && status.loss !== undefined

/** The moment at the stamp `wanted`, or shortly before it. `wanted` must not be beyond a watermark. Rejects with MomentGone. */
export async function momentAt(past: PastLogSource, wanted: number): Promise<Moment> {
  for (let stamp = wanted; ;) {
    const registry = await registryAt(past, stamp)
    const lengths = new Map<LogKey, number>()
    const short = new Map<LogKey, Short>()
    let isConsistent = true
    for (const journal of [...registry.journals.values()].filter((each) => isNeeded(registry, each))) {
      const { key, status } = journal
      const part = await past.shortAt(journal, stamp)
      if (part !== undefined) {
        short.set(key, part)
        lengths.set(key, part.length)
        continue
      }
      const length = status.kind === 'closed' ? status.length : await past.lengthAt(journal, stamp)
      isConsistent &&= length >= lengthOf(journal) // [moment-has-sealed-ends]
      lengths.set(key, status.kind === 'open' ? length : status.length)
    }
    if (isConsistent) {
      const lacks = lacksIn(registry, short, past.since)
      cutRegistry(registry, lengths, shardsBeyond(registry, short).keys())
      return { stamp, at: timeOf(registry.clockSteps, stamp), registry, lacks }
    }
    stamp = registry.stamp - 1
  }
}

async function registryAt(past: PastLogSource, stamp: number): Promise<RegistryTable> {
  let gone: RegistryTerm | undefined
  for (const term of past.terms(stamp)) {
    const replay = new RegistryReplay(stamp)
    for await (const blocks of term.blocks(0)) {
      for (const block of blocks) replay.add(block)
      if (replay.isOver) break
    }
    if (replay.begunAt > stamp) gone = undefined
    else if (replay.table && (replay.isOver || (replay.length >= term.length && !gone))) return replay.table
    else if (gone || replay.table) throw new MomentGone(`the registry's log ${(gone ?? term).mark} is gone`)
    else gone = term // Harmless if the log of an older term reaches beyond `stamp`.
  }
  throw new MomentGone('the registry of that time is gone, or the mesh did not exist yet')
}

/** The past that the peers have on their disks, in use or retained. It is final up to the watermark. */
export function pastOfMesh(parts: PastParts, { terms, lengths, lacking }: MeshWatermark): PastLogSource {
  const { mesh } = parts
  const retired = new Map<LogKey, JournalEntry>()
  const unread = terms.newestFirst()[Symbol.iterator]()

  /** The committed length, which only the registry knows once a journal is retired. */
  async function endOf({ key, status }: JournalEntry): Promise<number> {
    if (status.kind !== 'open') return status.length
    if (retired.has(key)) return lengthOf(retired.get(key)!)
    const live = mesh.registry!.journals.get(key)
    if (live) return live.status.kind === 'open' ? (lengths.get(key) ?? 0) : live.status.length
    for (let term = unread.next(); !term.done; term = unread.next()) {
      const replay = new RegistryReplay()
      for await (const blocks of term.value.blocks(0))
        for (const journal of blocks.flatMap((block) => replay.add(block).retired))
          retired.set(journal.key, journal)
      for (const journal of replay.table?.journals.values() ?? [])
        if (journal.status.kind !== 'open') retired.set(journal.key, journal)
      if (retired.has(key)) break
    }
    if (retired.has(key)) return lengthOf(retired.get(key)!)
    if (lengths.has(key)) throw new MeshError('MESH_UNAVAILABLE', 'a journal has ended just now. Try again')
    throw new MomentGone(`the end of journal ${key.slice(0, 8)} is not known any more`)
  }

  async function stampIn(journal: LogKey, blockNumber: number): Promise<number | undefined> {
    for await (const [block] of blocksOf(parts, journal, blockNumber, blockNumber + 1))
      return stampOf(block!) ?? 0
    return undefined
  }

  /** How many of the journal's first `end` blocks have a stamp up to `stamp`. A binary search. */
  async function lengthBelow(end: number, journal: JournalEntry, stamp: number): Promise<number> {
    const last = end === 0 ? 0 : await stampIn(journal.key, end - 1)
    // Advance this peer's clock, so that the next search for the present finds a cut beyond this block [moment-has-sealed-ends].
    mesh.stamps.witness(last ?? 0)
    // If the blocks of an ended journal are gone, only a reader that needs them should fail.
    if (last === undefined ? journal.status.kind !== 'open' : last <= stamp) return end
    let [low, high, isKnown] = [0, end - 1, last !== undefined]
    while (low < high) {
      const middle = (low + high) >> 1
      const found = await stampIn(journal.key, middle)
      if (found !== undefined && found <= stamp) low = middle + 1
      else [high, isKnown] = [middle, found !== undefined]
    }
    if (isKnown) return low
    throw new MomentGone(`journal ${journal.key.slice(0, 8)} is gone`)
  }

  return {
    terms: () => terms.newestFirst(),
    lengthAt: async (journal, stamp) => lengthBelow(await endOf(journal), journal, stamp),
    async shortAt(journal, stamp) {
      const end = await endOf(journal)
      const live = mesh.registry!.journals.get(journal.key)
      if (journal.status.kind === 'open' && endedWithLoss(live ?? retired.get(journal.key) ?? journal)) {
        const length = await lengthBelow(end, journal, stamp)
        return length < end ? undefined : { length, wholeUpTo: 0 }
      }
      if (live === undefined) return undefined
      const isOpen = live.status.kind === 'open'
      if (
        isOpen ? !lacking.has(live.key) : liveReplicasOf(mesh, live).length >= majority(live.replicas.length)
      )
        return undefined
      const [longest = 0] = await copiesOf(mesh, live)
      if (!isOpen && longest >= end) return undefined
      return { length: await lengthBelow(longest, journal, stamp), wholeUpTo: 0 }
    },
  }
}
