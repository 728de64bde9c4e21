// Finds a stamp up to which the past of the mesh is final, without a pause: the lowest watermark of all boots that write.
//
// - [writer-reports-length] The stamp counts only if the boot of each open journal has answered. A peer that has just
//   restarted knows nothing of its former journals, and would have them pass for empty.
// - [replicas-stand-in] A recovery can wait for days, so a caller that has waited for a while skips a silent writer, and asks the
//   replicas of its journals. Any majority of them has each acknowledged block, and acknowledges further blocks only beyond the
//   stamp, which the request has brought. A journal without such a majority is `lacking` [moment-names-lacks].

import { anything, count, list, object, text, tuple } from '../../../../checkpoint/shapes.ts'
import { type BootId, type LogKey, type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { majority } from '../../../../mesh/quorum.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import { type MeshHandle, requestToEachHost, requestType } from '../../../driver/mesh-handle.ts'
import { bootsOn, live } from '../../../driver/presence.ts'
import type { Watermark } from '../../../kernel/storage/write/journal-writer.ts'
import { Backoff, sleep } from '../../../ports/timing.ts'
import type { PastParts } from '../parts.ts'
import { presentTerms, type Terms } from './terms.ts'

/** A host answers from memory. A host that takes longer than this is about to be recovered. */
const ANSWER_MS = 1500
/** Within this time, a block is acknowledged, or its journal is rolled or recovered. */
export const ACKNOWLEDGED_MS = 10_000

export const WATERMARK = requestToEachHost(
  'watermark',
  anything,
  object<Watermark>({
    boot: text<BootId>(),
    stamp: count,
    lengths: list(tuple<readonly [LogKey, number]>(text(), count)),
    stalled: list(text()),
  }),
)
/** To a replica of a journal: how many blocks does its store have? */
export const COPY_LENGTH = requestType('copyLength', text<LogKey>(), count)

export interface MeshWatermark {
  /** Undefined if the writer of an open journal has not answered, and was not skipped. */
  readonly stamp: number | undefined
  /** The name of that silent writer's peer. */
  readonly awaited: string | undefined
  /** The acknowledged lengths of open journals. For those in `unanswered`: what a majority of the replicas has. */
  readonly lengths: ReadonlyMap<LogKey, number>
  /** The open journals whose silent writers were skipped. */
  readonly unanswered: ReadonlySet<LogKey>
  /** The open journals that may have blocks up to the stamp beyond their lengths. */
  readonly lacking: ReadonlySet<LogKey>
  /** The registry's logs. They have every command up to `stamp` on which a block or another command depends. */
  readonly terms: Terms
}

export function serveWatermarks({ mesh, hosting, store }: PastParts): void {
  mesh.answer(WATERMARK, () => hosting().journals.watermark())
  mesh.answer(COPY_LENGTH, async (journal) => {
    const length = await store.length(journal)
    const { storeId, logs } = store.hardState
    const isReplica = mesh.registry?.journals.get(journal)?.replicas.some((each) => each.store === storeId)
    if (!isReplica || length < (logs[journal]?.owed ?? 0)) throw new Error('has no healthy replica') // [lost-data-never-votes]
    return length
  })
}

/** A request to a peer that is not live would only wait for its time-out. */
const isLive = (mesh: MeshHandle, peer: PeerId): boolean =>
  peer === mesh.self || bootsOn(live(mesh)).some((boot) => peerOfBoot(boot) === peer)

export const liveReplicasOf = (mesh: MeshHandle, { replicas }: JournalEntry): readonly PeerId[] =>
  replicas.flatMap(({ peer }) => (isLive(mesh, peer) ? peer : []))

/** The lengths of the journal at the replicas that answer, the longest first. */
export async function copiesOf(mesh: MeshHandle, journal: JournalEntry): Promise<readonly number[]> {
  const ask = (peer: PeerId) => mesh.ask(peer, COPY_LENGTH, journal.key, ANSWER_MS)
  return (await answersTo(liveReplicasOf(mesh, journal).map(ask))).sort((a, b) => b - a)
}

const answersTo = async <Answer>(requests: readonly Promise<Answer>[]): Promise<Answer[]> =>
  (await Promise.allSettled(requests)).flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []))

/** `maySkip`: ask the replicas instead of a silent writer [replicas-stand-in]. Rejects with MESH_UNAVAILABLE without a quorum. */
export async function takeWatermark(parts: PastParts, maySkip = false): Promise<MeshWatermark> {
  const { mesh } = parts
  const open = () => mesh.registry?.journals.recent().filter(({ status }) => status.kind === 'open') ?? []
  const own = mesh.stamps.pass()
  const answers = await answersTo(
    [...new Set(open().map(({ boot }) => peerOfBoot(boot)))]
      .filter((peer) => !maySkip || isLive(mesh, peer))
      .map((peer) => mesh.ask(peer, WATERMARK, null, ANSWER_MS)),
  )
  const lengths = new Map(answers.flatMap((answer) => answer.lengths))
  const [unanswered, lacking] = [new Set<LogKey>(), new Set(answers.flatMap(({ stalled }) => stalled))]
  const isSilent = ({ key, boot }: JournalEntry): boolean =>
    !unanswered.has(key) && !answers.some((answer) => answer.boot === boot)
  const askReplicas = async (journal: JournalEntry): Promise<void> => {
    const copies = await copiesOf(mesh, journal)
    const atMajority = copies[majority(journal.replicas.length) - 1]
    if (atMajority === undefined || atMajority < copies[0]!) lacking.add(journal.key) // [replicas-stand-in]
    lengths.set(journal.key, atMajority ?? 0)
    unanswered.add(journal.key)
  }
  if (maySkip) await Promise.all(open().filter(isSilent).map(askReplicas))
  // Read the registry after the answers. Otherwise a host could open a journal in between, and this watermark would miss it.
  const terms = await presentTerms(parts)
  const silent = open().find(isSilent)?.boot
  return {
    stamp: silent ? undefined : Math.min(own, ...answers.map(({ stamp }) => stamp)),
    awaited: silent && knownNames(mesh)(peerOfBoot(silent)),
    lengths,
    unanswered,
    lacking,
    terms,
  }
}

/**
 * Waits until the watermark has reached `stamp`, that is, until all earlier blocks are acknowledged. Rejects with
 * MESH_UNAVAILABLE.
 */
export async function watermarkBeyond(
  parts: PastParts,
  stamp: number,
  maySkip: boolean,
): Promise<MeshWatermark> {
  const until = parts.clock.now() + ACKNOWLEDGED_MS
  for (const backoff = new Backoff(2, 200); ; await sleep(parts.clock, backoff.next())) {
    const watermark = await takeWatermark(parts, maySkip)
    if (watermark.stamp !== undefined && watermark.stamp >= stamp) return watermark
    if (parts.clock.now() < until && !parts.closed()) continue
    throw new MeshError(
      'MESH_UNAVAILABLE',
      watermark.awaited === undefined
        ? 'a host cannot get its changes replicated. Try again when "mesh status" has no warnings'
        : `the actors of ${watermark.awaited} are not recovered yet. Start that peer again, or try again when "mesh status" has no warnings`,
    )
  }
}
