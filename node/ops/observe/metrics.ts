// Measures this peer, and collects the metrics of the others.

import { nameOfActor, type PeerId, typeOfActor } from '../../../mesh/ids.ts'
import type { BusyActor, DiskMetrics, MeasuredPeer, PeerMetrics } from '../../api/metrics.ts'
import type { PeerRef } from '../../api/status.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import { memoryInUse } from '../../ports/real-world.ts'
import type { Runtime } from '../../runtime.ts'
import { indexNotices } from './index-notices.ts'
import { MethodTable } from './method-table.ts'
import { ANSWER_MS, METRICS } from './metrics-schema.ts'
import { peersOn } from './processes.ts'
import { Vitals } from './vitals.ts'
import type { Warnings } from './warnings.ts'

export interface MetricsCollectorInit {
  readonly mesh: Pick<MeshHandle, 'background' | 'self' | 'registry' | 'members' | 'answer' | 'ask'>
  readonly runtime: Pick<Runtime, 'host' | 'queries'>
  readonly refOf: (peer: PeerId) => PeerRef
  /** Undefined for an attached process. */
  readonly disk: (() => Promise<DiskMetrics>) | undefined
  readonly warnings: Pick<Warnings, 'shared'>
}

/** When nobody has asked for this long, measuring ends. */
const ASKED_MS = 60_000
/** Half of {@link MeasuredPeer.actors}: those with the longest mailboxes, and as many whose call runs longest. */
const MOST_ACTORS = 50

interface Counting {
  readonly table: MethodTable
  readonly since: number
}

export class MetricsCollector {
  readonly #init: MetricsCollectorInit
  #methods: Counting | undefined
  #vitals: Vitals | undefined
  #askedAt = 0
  #isKept = false
  /** When the last erasure began that `#forgetErased` has seen. */
  #erasedAt: number | undefined

  constructor(init: MetricsCollectorInit) {
    this.#init = init
    init.mesh.answer(METRICS, () => this.own())
  }

  /** Undefined while nothing is counted. */
  get table(): MethodTable | undefined {
    this.#forgetErased()
    return this.#methods?.table
  }

  /** Counts runs and errors from now on, whether anybody asks or not. */
  keep(): void {
    this.#isKept = true
    this.#count()
  }

  /** Samples the trend, and stops measuring once requests have ceased. Call it periodically. */
  look(): void {
    this.table?.sample(performance.now())
    if (this.#askedAt + ASKED_MS > performance.now()) return
    this.#vitals?.stop()
    this.#vitals = undefined
    if (!this.#isKept) this.#endCount()
  }

  stop(): void {
    this.#vitals?.stop()
    this.#endCount()
  }

  /** This peer's metrics. The first request starts the measuring, unless `keep` has. */
  async own(): Promise<MeasuredPeer> {
    const { mesh, runtime, refOf, disk, warnings } = this.#init
    const { table, since } = this.#count()
    this.#vitals ??= new Vitals()
    this.#askedAt = performance.now()
    const { rss, heapUsed } = memoryInUse()
    const actors: BusyActor[] = []
    const running: { type: string; method: string }[] = []
    for (const [key, activity] of runtime.host.activity()) {
      const type = typeOfActor(key)
      if (isReserved(type)) continue
      const { running: runs, savingMs: _savingMs, ...others } = activity
      const methods = runs.filter(({ lock }) => lock === undefined)
      for (const { method } of methods) running.push({ type, method })
      const locks = runs.flatMap(({ method, forMs, lock }) => (lock ? { method, forMs } : []))
      const [longest] = [...methods.sort((a, b) => b.forMs - a.forMs), ...locks]
      actors.push({ type, name: nameOfActor(key), ...others, ...(longest && { running: longest }) })
    }
    return {
      peer: refOf(mesh.self),
      sinceMs: this.#askedAt - since,
      methods: table.metrics(running),
      trend: table.trend(this.#askedAt),
      actors: busiest(actors),
      ...warnings.shared,
      ...indexNotices(runtime.queries.replicas.statuses, refOf(mesh.self)),
      ...this.#vitals.read(),
      background: mesh.background.metrics,
      memory: { rss, heapUsed },
      ...(disk && { disk: await disk() }),
    }
  }

  /** The metrics of all known machines and their processes, this peer first. Resolves within about two seconds, even if some are silent. */
  async all(): Promise<readonly PeerMetrics[]> {
    const { mesh, refOf } = this.#init
    const others = mesh.members().flatMap<PeerMetrics | Promise<PeerMetrics>>((machine) => {
      const { liveness } = machine
      if (liveness === 'left') return []
      if (liveness === 'dead' || liveness === 'busy')
        return { peer: refOf(machine.peer), missing: liveness === 'busy' ? 'is busy' : 'is lost' }
      return peersOn(mesh, machine)
        .filter(({ peer }) => peer !== mesh.self)
        .map(async ({ peer, isSilent }): Promise<PeerMetrics> => {
          const missing = (why: string) => ({ peer: refOf(peer), missing: why })
          if (isSilent) return missing('is busy')
          return mesh.ask(peer, METRICS, null, ANSWER_MS).catch((error: Error) => missing(error.message))
        })
    })
    return Promise.all([this.own(), ...others])
  }

  #count(): Counting {
    this.#forgetErased()
    this.#methods ??= { table: new MethodTable(this.#init.mesh.self), since: performance.now() }
    return this.#methods
  }

  /** The text of an error may quote the data of any actor, so each erasure drops all texts. */
  #forgetErased(): void {
    const erasedAt = this.#init.mesh.registry?.erasure.at
    if (erasedAt !== (this.#erasedAt ?? erasedAt)) this.#methods?.table.erase()
    this.#erasedAt = erasedAt
  }

  #endCount(): void {
    this.#methods?.table.stop()
    this.#methods = undefined
  }
}

function busiest(actors: readonly BusyActor[]): readonly BusyActor[] {
  const most = (amount: (actor: BusyActor) => number): readonly BusyActor[] =>
    actors.toSorted((a, b) => amount(b) - amount(a)).slice(0, MOST_ACTORS)
  return [...new Set([...most(({ waiting }) => waiting), ...most(({ running }) => running?.forMs ?? 0)])]
}
