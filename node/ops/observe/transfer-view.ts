// What an actor's host tells about its large records: how far one has come, and which replicas still lack large blocks.

import { amount, list, object, optional, text } from '../../../checkpoint/shapes.ts'
import type { ActorKey, PeerId } from '../../../mesh/ids.ts'
import type { ReplicaBacklog } from '../../../mesh/log-types.ts'
import { majority } from '../../../mesh/quorum.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import type { TransferNow } from '../../api/inspection.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Clock } from '../../ports/ports.ts'
import type { Runtime } from '../../runtime.ts'
import { placedActor } from './placed-actor.ts'

const MOST_REPLICAS = 100

/** The large blocks that a replica lacks, in the journals to which the host writes the actor. */
export interface MissingBytes {
  readonly peer: string
  readonly bytes: number
}

/** Peers are given by their IDs. */
export interface TransferView {
  readonly transfer: TransferNow | undefined
  readonly missing: readonly MissingBytes[]
}

const number = amount()

export const readTransferView = object<TransferView>({
  transfer: optional(
    object<TransferNow>({
      bytes: number,
      doneBytes: number,
      forMs: number,
      stalledMs: number,
      waitsFor: list(text(), MOST_REPLICAS),
    }),
  ),
  missing: list(object<MissingBytes>({ peer: text(), bytes: number }), MOST_REPLICAS),
})

interface HostParts {
  readonly driver: MeshDriver
  readonly runtime: Runtime
  readonly clock: Clock
}

export const transferViewOf = (actor: ActorKey, parts: HostParts): TransferView => ({
  transfer: transferOf(actor, parts),
  missing: missingBytesOf(actor, parts.driver),
})

function transferOf(actor: ActorKey, { driver, runtime, clock }: HostParts): TransferNow | undefined {
  const oldest = runtime.host.transfers.find((each) => each.actor === actor)
  if (oldest === undefined) return undefined
  const now = clock.now()
  return {
    bytes: oldest.bytes,
    doneBytes: oldest.acknowledgedBytes,
    forMs: now - oldest.since,
    stalledMs: now - oldest.progressedAt,
    waitsFor: awaitedOf(driver.backlogs().filter(({ log }) => log === oldest.journal)),
  }
}

/** The replicas whose next acknowledgement commits a block. Those ahead have done their part, and a majority needs none of those behind. */
function awaitedOf(replicas: readonly ReplicaBacklog[]): readonly PeerId[] {
  const lengths = replicas.map(({ acknowledged }) => acknowledged).sort((a, b) => b - a)
  const committed = lengths[majority(lengths.length) - 1]
  return replicas.filter(({ acknowledged }) => acknowledged === committed).map(({ peer }) => peer)
}

function missingBytesOf(actor: ActorKey, driver: MeshDriver): readonly MissingBytes[] {
  const wanted = placedActor(driver.registry, actor)?.options.class
  const backlogs = driver.backlogs().filter(({ log, largeBytes }) => {
    const journal = driver.registry?.journals.get(log)
    return largeBytes > 0 && wanted && journal && sameClass(journal.class, wanted)
  })
  return Array.from(
    Map.groupBy(backlogs, ({ peer }) => peer),
    ([peer, all]) => ({ peer, bytes: all.reduce((sum, { largeBytes }) => sum + largeBytes, 0) }),
  )
}
