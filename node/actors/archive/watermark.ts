// Finds a stamp up to which the past of the mesh is final, without a pause: the lowest watermark of all boots that write.
//
// - [writer-reports-length] The stamp counts only if the boot of each open journal has answered. A peer that has just
//   restarted knows nothing of its former journals, and would have them pass for empty.
// - [ask-before-catch-up] The hosts are asked first, and the registry is read after that. The other way round, a journal could be opened in between and stay unknown, although
//   an answering host has already built on it.

import { anything, count, list, object, text, tuple } from '../../../checkpoint/shapes.ts'
import { type BootId, type LogKey, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import type { RuntimeParts } from '../host/runtime-parts.ts'
import type { Watermark } from '../storage/write/journal-writer.ts'
import { presentTerms, type Terms } from './terms.ts'

/** A host answers from memory. One that takes longer is about to be recovered. */
const ANSWER_MS = 1500
/** By then a block is acknowledged, or its journal is rolled or recovered. */
const ACKNOWLEDGED_MS = 10_000

const WATERMARK = requestType(
  'watermark',
  anything,
  object<Watermark>({
    boot: text<BootId>(),
    stamp: count,
    lengths: list(tuple<readonly [LogKey, number]>(text(), count)),
  }),
)

export interface MeshWatermark {
  /** Undefined if a boot that writes has not answered. */
  readonly stamp: number | undefined
  /** The name of its peer. */
  readonly awaited: string | undefined
  /** The acknowledged lengths of open journals. */
  readonly lengths: ReadonlyMap<LogKey, number>
  /** They have every command up to the stamp on which anything depends. */
  readonly terms: Terms
}

export function serveWatermarks({ mesh, hosting }: RuntimeParts): void {
  mesh.answer(WATERMARK, () => hosting().journals.watermark())
}

/** Rejects with MESH_UNAVAILABLE if the registry has no quorum. */
export async function takeWatermark(parts: RuntimeParts): Promise<MeshWatermark> {
  const { mesh } = parts
  const writers = (): readonly BootId[] =>
    mesh.registry?.journals.recent().flatMap(({ boot, status }) => (status.kind === 'open' ? boot : [])) ?? []
  const own = mesh.stamps.pass()
  const asked = await Promise.allSettled(
    [...new Set(writers().map(peerOfBoot))].map((peer) => mesh.ask(peer, WATERMARK, null, ANSWER_MS)),
  )
  const answers = asked.flatMap((each) => (each.status === 'fulfilled' ? each.value : []))
  const terms = await presentTerms(parts) // [ask-before-catch-up]
  const silent = writers().find((boot) => !answers.some((answer) => answer.boot === boot))
  return {
    stamp: silent ? undefined : Math.min(own, ...answers.map(({ stamp }) => stamp)),
    awaited: silent && knownNames(mesh)(peerOfBoot(silent)),
    lengths: new Map(answers.flatMap(({ lengths }) => lengths)),
    terms,
  }
}

/** Waits for the blocks up to that stamp that are still on their way. Rejects with MESH_UNAVAILABLE. */
export async function watermarkBeyond(parts: RuntimeParts, stamp: number): Promise<MeshWatermark> {
  const until = parts.clock.now() + ACKNOWLEDGED_MS
  for (const backoff = new Backoff(2, 200); ; await sleep(parts.clock, backoff.next())) {
    const watermark = await takeWatermark(parts)
    if (watermark.stamp !== undefined && watermark.stamp >= stamp) return watermark
    if (parts.clock.now() < until && !parts.closed()) continue
    throw new MeshUnavailableError(
      watermark.awaited === undefined
        ? 'a host cannot get its changes replicated. Try again when "mesh status" has no warnings'
        : `the actors of ${watermark.awaited} are not recovered yet. Start that peer again, or try again when "mesh status" has no warnings`,
    )
  }
}
