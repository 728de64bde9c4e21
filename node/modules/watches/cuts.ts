// Chooses the moment at which a live query reads its inputs, if transactions never leave them alone (live-query.ts). A *cut* is a
// stamp of the hybrid clock, and has the transactions with lower commit stamps.
//
//     the query's host            every host
//     open ─────────────────────▶ begins to keep before-images (recent-commits.ts), and answers with its clock
//     takes a stamp above all
//     close, with that stamp ───▶ moves its clock there, and answers when its decisions so far are durable
//
// - [cut-follows-answers] A cut is above the clocks of all hosts, so it has every transaction that was answered before it.
// - [cut-is-final] All hosts know a cut before an input is read at it. So each transaction in the cut has locked all its actors
//   by then, and a read waits for it. If only the inputs' hosts knew, a successor with a slow clock could commit below the cut.

import { anything, count, object, optional, text } from '../../../checkpoint/shapes.ts'
import { SharedRun } from '../../../checkpoint/store/shared-run.ts'
import { type MeshHandle, requestToEachHost } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep } from '../../ports/timing.ts'

/** A host answers from memory, or after one write. A host that takes longer is about to be recovered. */
export const CUT_ANSWER_MS = 1500

export interface CutRequest {
  readonly id: string
  /** Missing in the request that opens the cut. */
  readonly stamp?: number | undefined
}

export const CUT = requestToEachHost(
  'cut',
  object<CutRequest>({ id: text(), stamp: optional(count) }),
  anything,
)

/** Returns a function that resolves with a new cut, and rejects if a host does not answer. Concurrent calls share one cut. */
export function cutsOf(mesh: MeshHandle, clock: Clock): () => Promise<number> {
  let taken = 0
  const cuts = new SharedRun(async () => {
    const { peers, boots } = mesh.registry!
    const hosts = [...peers.values()].filter(
      ({ canHost, boot }) => canHost && boots.get(boot)?.status === 'live',
    )
    const id = `${++taken} ${mesh.boot}`
    const askAll = (request: CutRequest) =>
      Promise.all(
        hosts.map(({ peer, name }) =>
          mesh.ask(peer, CUT, request, CUT_ANSWER_MS).catch((cause: unknown) => {
            throw new Error(`asking ${name} failed`, { cause })
          }),
        ),
      )
    await askAll({ id })
    const stamp = mesh.stamps.read() + 1 // [cut-follows-answers]
    await sleep(clock, 1) // Otherwise many cuts would push the stamps ahead of the time.
    mesh.stamps.witness(stamp)
    await askAll({ id, stamp }) // [cut-is-final]
    return stamp
  })
  return () => cuts.request()
}
