// A host that the app's code is about to end tells the others which work that is (../../call/app-code.ts). Otherwise they need
// three lost hosts to find it (poison-checks.ts), which is more than a small mesh can spare.
//
// - [culprit-ends-one-host] Work that its host has named is quarantined at the next host, before it has run there.
// - [culprit-awaits-replicas] Work that is known to end hosts runs again only while the registry has all its replicas.
// - [survivor-withdraws] A host whose event loop turns again takes its report back.
//
// This is a hint: if it gets lost, the count of lost hosts still applies.

import { flag, object, optional } from '../../../../checkpoint/shapes.ts'
import { type ActorKey, peerOfBoot } from '../../../../mesh/ids.ts'
import { MOST_LOST, RELAPSED_LOST } from '../../../../mesh/registry/poison-checks.ts'
import type { HostWork } from '../../../../mesh/registry/types.ts'
import { type CodeOrigin, outside } from '../../../api/running-call.ts'
import { type MeshHandle, requestType } from '../../../driver/mesh-handle.ts'
import { absentRegistryReplicas, bootsOn, live } from '../../../driver/presence.ts'
import { name, singleActor } from '../../../driver/registry-shapes.ts'
import type { Clock } from '../../../ports/ports.ts'
import { runningOrigin } from '../../call/app-code.ts'
import { digestOf } from '../../call/retries.ts'

const MOST_CULPRITS = 1000
const ASK_MS = 1000
/** The first quarantine is shorter than a call's default time-out, since the work may be innocent [quarantine-is-a-pause]. */
const QUARANTINE_FIRST_MS = 20_000
/** A quarantine triples with each further lost host, up to this limit. */
export const QUARANTINE_MAX_MS = 24 * 3600_000

export const WHY_QUARANTINED =
  "it has ended its peer or its worker, or was running at crash after crash. Unless those had another cause, look for an endless loop, process.exit, a full heap or a crash of native code in it. Only with the class option isolation: 'worker' may a method compute for long, or end its process without harm to the peer"

/** The key under which a node has its {@link Culprits}, if it is a peer. */
export const CULPRITS = Symbol.for('actor-mesh.culprits')

/** Whether work that is blamed for `lost` hosts still has to wait, `passedMs` after the last loss. */
export function isHeldBack(mesh: MeshHandle, lost: number, passedMs: number): boolean {
  if (lost < MOST_LOST) return false
  if (lost >= RELAPSED_LOST && absentRegistryReplicas(mesh).length > 0) return true // [culprit-awaits-replicas]
  return passedMs < Math.min(QUARANTINE_MAX_MS, QUARANTINE_FIRST_MS * 3 ** (lost - MOST_LOST))
}

export const workIn = ({ method, args }: Omit<CodeOrigin, 'actor'>): HostWork => ({
  method,
  args: args === undefined ? '' : digestOf(args),
})

interface CulpritReport extends HostWork {
  readonly actor: ActorKey
  readonly isWithdrawn?: boolean
}

/** The request that names a culprit to another host. Empty `args` stand for any arguments. */
export const CULPRIT = requestType(
  'culprit',
  object<CulpritReport>({ actor: singleActor, method: name, args: name, isWithdrawn: optional(flag) }),
  flag,
)

export class Culprits {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  /** The reports of other hosts, with their wall-clock times. Each stays until the registry has it. */
  #reported: readonly (CulpritReport & { readonly at: number })[] = []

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

  /** Reports the work whose code is running. False if the mesh has not started that code. Needs no turn of the event loop. */
  readonly reportRunning = (): boolean => {
    const origin = runningOrigin()
    if (origin === undefined) return false
    const report = { actor: origin.actor, ...workIn(origin) }
    outside(() => {
      this.#tell(report)
      this.#mesh.flush()
      this.#clock.setTimer(0, () => this.#tell({ ...report, isWithdrawn: true })) // [survivor-withdraws]
    })
    return true
  }

  get hasReports(): boolean {
    return this.#reported.length > 0
  }

  /** The wall-clock time at which a host has reported this work as a culprit; nearly always undefined. */
  reportedAt(actor: ActorKey, work: () => HostWork): number | undefined {
    return this.#reported.find((report) => report.actor === actor && covers(report, work()))?.at
  }

  /** Whether to quarantine work that the mesh does not repeat by itself. Its pause never grows: the registry has no count. */
  holdsBack(origin: CodeOrigin): boolean {
    const at = this.reportedAt(origin.actor, () => workIn(origin))
    return at !== undefined && isHeldBack(this.#mesh, RELAPSED_LOST, this.#clock.wall() - at)
  }

  /** Call this when the registry has the report. All hosts forget it, or they would quarantine the work long after its repair. */
  recorded(actor: ActorKey, { method, args }: HostWork): void {
    this.#forget(actor, { method, args })
    this.#tell({ actor, method, args, isWithdrawn: true })
  }

  #forget(actor: ActorKey, work: HostWork): void {
    this.#reported = this.#reported.filter((report) => report.actor !== actor || !covers(report, work))
  }

  #tell(report: CulpritReport): void {
    for (const peer of bootsOn(live(this.#mesh)).map(peerOfBoot))
      if (peer !== this.#mesh.self && this.#mesh.registry?.peers.get(peer)?.canHost)
        this.#mesh.ask(peer, CULPRIT, report, ASK_MS).catch(() => {}) // The report is only a hint.
  }
}

const covers = (report: HostWork, { method, args }: HostWork): boolean =>
  report.method === method && (report.args === '' || report.args === args)
