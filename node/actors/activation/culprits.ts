// A host that is about to be ended by an actor's code tells the others which work that is (ADR 0060). Otherwise they need
// three lost hosts to find it (poison-checks.ts), which is more than a small mesh can spare.
//
// - [culprit-ends-one-host] Work that its host has named is quarantined at the next owner, before it has run there.
// - [only-open-work-is-named] A timer or a connection keeps the context of the work that made it for ever. What it does
//   after the end of that work is not held against it.
// - [survivor-withdraws] A host whose event loop turns again takes its report back.
//
// This is a hint: if it gets lost, the count of lost hosts still applies.

import { flag, object, optional } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { Work } from '../../../mesh/registry/types.ts'
import { isCalledDirectly, outside, running } from '../../api/running-call.ts'
import { type MeshHandle, requestType } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import { name, singleActor } from '../../driver/registry-shapes.ts'
import type { Clock } from '../../ports/ports.ts'
import { digestOf } from '../call/unanswered.ts'

const MOST_CULPRITS = 1000
const ASK_MS = 1000

interface Report extends Work {
  readonly actor: ActorKey
  readonly isWithdrawn?: boolean
}

/** Empty `args` stand for all. */
export const CULPRIT = requestType(
  'culprit',
  object<Report>({ actor: singleActor, method: name, args: name, isWithdrawn: optional(flag) }),
  flag,
)

export class Culprits {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  /** What other hosts have reported, and when, until the registry has it. */
  #reported: readonly (Report & { readonly at: number })[] = []

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    mesh.answer(CULPRIT, (report) => {
      this.#forget(report.actor, report)
      if (!report.isWithdrawn)
        this.#reported = [...this.#reported.slice(1 - MOST_CULPRITS), { ...report, at: clock.wall() }]
      return true
    })
  }

  /** Names the work whose code is running. False if that is no code of this peer's actors. Needs no event loop. */
  readonly reportRunning = (): boolean => {
    const call = running.getStore()
    const origin = call?.open || isCalledDirectly() ? call?.origin : undefined // [only-open-work-is-named]
    const shard = origin && this.#mesh.registry?.shards.of(origin.actor)
    if (origin === undefined || shard?.owner !== this.#mesh.boot) return false
    const { actor, method } = origin
    const args = origin.args === undefined ? '' : digestOf(origin.args)
    outside(() => {
      this.#tell({ actor, method, args })
      this.#mesh.flush()
      this.#clock.setTimer(0, () => this.#tell({ actor, method, args, isWithdrawn: true })) // [survivor-withdraws]
    })
    return true
  }

  /** The wall-clock time at which a host has named that work; nearly always undefined. */
  reportedAt(actor: ActorKey, work: () => Work): number | undefined {
    return this.#reported.find((report) => report.actor === actor && covers(report, work()))?.at
  }

  /** The registry has the report. A host that kept it would hold it against that work long after its repair. */
  recorded(actor: ActorKey, { method, args }: Work): void {
    this.#forget(actor, { method, args })
    this.#tell({ actor, method, args, isWithdrawn: true })
  }

  #forget(actor: ActorKey, work: Work): void {
    this.#reported = this.#reported.filter((report) => report.actor !== actor || !covers(report, work))
  }

  #tell(report: Report): void {
    for (const { peer, description } of live(this.#mesh))
      if (peer !== this.#mesh.self && description.canHost)
        this.#mesh.ask(peer, CULPRIT, report, ASK_MS).catch(() => {}) // only a hint
  }
}

const covers = (report: Work, { method, args }: Work): boolean =>
  report.method === method && (report.args === '' || report.args === args)
