// The parts that watch a real peer, whether that of a data directory or of an attached process: its warnings and its metrics.

import { actorKey } from '../../mesh/ids.ts'
import type { DiskMetrics } from '../api/metrics.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { offerMetrics } from '../ops/metrics/offer.ts'
import { type MeasuredNode, peerState } from '../ops/metrics/peer-state.ts'
import { ActorView } from '../ops/observe/actor-view.ts'
import { HeadChanges } from '../ops/observe/head-changes.ts'
import type { Warning } from '../ops/observe/lasting-warnings.ts'
import { MachineWarnings } from '../ops/observe/machine-warnings.ts'
import { MetricsCollector } from '../ops/observe/metrics.ts'
import { classWarnings } from '../ops/observe/migration-warnings.ts'
import { peerRef } from '../ops/observe/node-status.ts'
import { risksOf } from '../ops/observe/risks.ts'
import { Warnings } from '../ops/observe/warnings.ts'
import { realClock } from '../ports/real-world.ts'
import type { Runtime } from '../runtime.ts'
import type { Reserve } from './directory/reserve.ts'
import type { RealNode } from './real-node.ts'

export interface ObserversInit {
  readonly name: string
  readonly driver: MeshDriver
  readonly runtime: Runtime
  readonly memoryBytes: number
  /** What only the peer of the data directory watches. */
  readonly machine?: {
    readonly disk: () => Promise<DiskMetrics>
    readonly reserve: Pick<Reserve, 'space'>
    readonly warnings: () => readonly Warning[]
    readonly sharesProcess: boolean
  }
}

const stopped = ({ message }: Error): Warning => ({
  key: 'stopped',
  code: 'STOPPED',
  text: `this peer has stopped: ${message}`,
  over: 'this peer is running again',
})

/** Returns the parts for the node, and `measure`, which offers its metrics until it has closed. */
export function observersOf({ name, driver, runtime, memoryBytes, machine }: ObserversInit) {
  const { disk, reserve, sharesProcess = false } = machine ?? {}
  const headChanges = new HeadChanges(driver)
  const ownWarnings = new Warnings({
    background: driver.background,
    runtime,
    ofMesh: () => [
      ...(driver.failure ? [stopped(driver.failure)] : []),
      ...(machine ? [...machine.warnings(), ...headChanges.warnings(performance.now())] : []),
      ...classWarnings(runtime.queries, name),
    ],
    silentHolder: driver.silentHolder,
    roomBytes: () => (reserve ? reserve.space.freeBytes - reserve.space.reserveBytes : Infinity),
    busyTimeoutMs: driver.settings.busyTimeoutMs,
    warn: (code, text) => driver.warning(code, text),
  })
  const shared = { runtime, disk, warnings: ownWarnings }
  const state = () =>
    peerState({
      ...shared,
      driver,
      headChanges,
      memoryBytes,
      diskReserveBytes: reserve?.space.reserveBytes ?? 0,
      risks: () => risksOf(driver),
    })
  const metrics = new MetricsCollector({ ...shared, mesh: driver, refOf: (peer) => peerRef(driver, peer) })
  return {
    ownWarnings,
    warnings: new MachineWarnings(driver, ownWarnings),
    actorView: new ActorView({ clock: realClock, driver, runtime, metrics }),
    metrics,
    measure(node: RealNode): { readonly measured: MeasuredNode; readonly withdraw: () => void } {
      node.on('head:changed', ({ head }) => head && headChanges.began(head, performance.now()))
      node.on('actor:left', ({ type, name }) => metrics.table?.forgetErrorsOf(actorKey(type, name)))
      const measured = {
        peer: driver.self,
        name,
        mesh: driver,
        sharesProcess,
        readiness: node.readiness,
        state,
      }
      const withdraw = offerMetrics(measured)
      void node.closed.then(withdraw)
      return { measured, withdraw }
    },
  }
}
