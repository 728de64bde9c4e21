// The entries that the check of a change has made. They stay with the actor until its record takes them along (changed-rows.ts).
//
// An awake actor with many entries in an index keeps them longer, together with the places of its state that the function has
// read. An article with 1,000 fans then counts a view without running that function.
//
// - [kept-entries-fit-state] Kept entries count only for the revision of the state for which they were made. Any change that was
//   not checked here, such as an import or a transaction, leads to another revision, and so invalidates them.
// - [kept-entries-are-weighed] Kept entries count in their actor's weight. Entries that dwarf the state are not kept.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { Patch } from '../../../../checkpoint/records/patches.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import { Footprint, overlap } from '../../../kernel/draft/footprint.ts'
import type { IndexInfo } from './indexes.ts'

/** Fewer entries are not kept beyond their record, because making them again takes less time than a call. */
export const MANY_ENTRIES = 32
/** Kept entries have at most so many bytes, plus a multiple of their state's. */
const [SPARE_BYTES, TIMES_STATE] = [128 * 1024, 4]

/** Only many entries have `reads`. */
export type KeptEntries = Map<
  IndexInfo,
  { readonly encoded: Uint8Array; readonly reads: Footprint | undefined }
>

interface ForRevision {
  readonly log: ActorLog
  readonly revision: number
  readonly entries: KeptEntries
}

const ofLogs = new WeakMap<object, ForRevision>()
/** By the patches of a change that has passed its check, and may never be recorded. */
const ofChanges = new WeakMap<Bytes, ForRevision>()

/** The kept entries of `log`, unless its state has changed since they were made [kept-entries-fit-state]. */
function presentOf(log: object): KeptEntries | undefined {
  const kept = ofLogs.get(log)
  return kept && kept.revision === kept.log.revision ? kept.entries : undefined
}

/** The encoded entries of an awake actor, if `stored` is its log and keeps them. */
export const keptEntriesOf = (stored: object, index: IndexInfo): Uint8Array | undefined =>
  presentOf(stored)?.get(index)?.encoded

/** The entries of the last change, if it was checked. An index is missing if its function has failed, or has made too much. */
export function takeEntries(log: ActorLog): KeptEntries | undefined {
  const present = presentOf(log)
  if (present?.values().some(({ reads }) => reads) !== true) replace(log, undefined)
  return present
}

function keptBytesOf(log: ActorLog): number {
  const kept = ofLogs.get(log)?.entries.values()
  return kept?.reduce((sum, { encoded }) => sum + encoded.length, 0) ?? 0
}

/** The kept entries that stay valid after `patch`, because their functions have read nothing that it changes. */
export function sparedBy(log: ActorLog, patch: Patch | undefined): KeptEntries {
  const present = presentOf(log)
  if (!present?.values().some(({ reads }) => reads)) return new Map()
  const changed = new Footprint()
  if (patch !== undefined) changed.addPatch(log.state, patch)
  return new Map([...present].filter(([, { reads }]) => reads && !overlap(reads.root, changed.root)))
}

/** Notes that `entries` will be the actor's entries if `patches` are the next change of `log`. */
export function expectEntries(log: ActorLog, patches: Bytes, entries: KeptEntries): void {
  const most = SPARE_BYTES + TIMES_STATE * (log.bytes + patches.length)
  for (const [index, { encoded }] of entries) if (encoded.length > most) entries.delete(index)
  ofChanges.set(patches, { log, revision: log.revision + 1, entries })
}

/** Call it when `log` has got `patches`. Keeps the entries that `expectEntries` has noted, and drops the old ones. */
export function keepEntries(log: ActorLog, patches: Bytes): void {
  const expected = ofChanges.get(patches)
  replace(log, expected?.log === log ? expected : undefined)
}

function replace(log: ActorLog, next: ForRevision | undefined): void {
  const bytesBefore = keptBytesOf(log)
  if (next) ofLogs.set(log, next)
  else ofLogs.delete(log)
  log.cachedBytes += keptBytesOf(log) - bytesBefore // [kept-entries-are-weighed]
}
