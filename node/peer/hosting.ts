// What the peer of a data directory and that of an attached process have alike: the runtime, and the parts that watch it.

import { resolve } from 'node:path'
import { openObjects } from '../../checkpoint/archive/address.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import { RocksTable } from '../../checkpoint/store/rocks-table.ts'
import { MemoryTable } from '../../checkpoint/store/sorted-table.ts'
import type { NodeOptions } from '../api/node.ts'
import type { Services } from '../api/services.ts'
import type { MeshDriver } from '../driver/driver.ts'
import type { MeasuredNode } from '../ops/metrics/peer-state.ts'
import { actorStatusOf } from '../ops/observe/node-status.ts'
import { realHeapUsed } from '../ports/heap.ts'
import { realClock, realPause } from '../ports/real-world.ts'
import { Runtime } from '../runtime.ts'
import type { CheckedOptions } from './checked-options.ts'
import type { NodeEventSource } from './node-events.ts'
import { watchProcess } from './watchdog.ts'

/** Code that blocks this long is reported while the other peers still wait for this one. */
const LEAST_HANG_MS = 1000

/** What a peer gets from its process, which may outlast it. */
export interface ProcessParts<Peer> {
  readonly services: Services | undefined
  readonly makeRef: MakeRef
  /**
   * Is called before the peer joins. Actors may run and health checks may come while it does. The result is called when the peer
   * has closed, or its start has failed.
   */
  readonly assembled: (node: Peer, measured: MeasuredNode) => () => void
}

export interface OpenRuntimeInit {
  readonly options: NodeOptions
  readonly checked: CheckedOptions
  readonly around: Pick<ProcessParts<unknown>, 'services' | 'makeRef'>
  readonly driver: MeshDriver
  readonly store: LogStore
  readonly events: NodeEventSource
  /** For the inventories and the rows of indexes, which are made there at their first use. Without it, they are in memory. */
  readonly folder: string | undefined
  readonly mayHost: boolean
  readonly hasFailed: () => boolean
}

/** Call `closeTables` after `runtime.close()`. */
export async function openRuntime(init: OpenRuntimeInit) {
  const { options, around, driver, store, events, folder } = init
  const { memory, archive, logger, settings } = init.checked
  const open = (name: string) =>
    folder === undefined ? new MemoryTable() : new RocksTable(resolve(folder, name), memory.writeBufferBytes)
  const [table, rows] = [open('inventory'), open('rows')]
  const objects = archive && (await openObjects(archive))
  const runtime: Runtime = new Runtime({
    rows,
    table,
    heapUsed: realHeapUsed,
    limits: memory.limits,
    mesh: driver,
    store,
    clock: realClock,
    pause: realPause,
    types: options.actors ?? {},
    services: around.services,
    makeRef: around.makeRef,
    jobs: options.jobs,
    archive: archive && {
      objects: objects!,
      key: archive.cipher,
      retentionMs: archive.retentionMs,
      needsLease: archive.restore,
    },
    // After a fatal error, the warnings about actors are only its consequences, and would hide it.
    logger: {
      info: logger.info.bind(logger),
      warn: (detail: object, text: string) => init.hasFailed() || logger.warn(detail, text),
    },
    events: events.ofActors,
    statusOf: (actor) => actorStatusOf(driver, runtime, actor),
  })
  const stopWatchdog =
    !init.mayHost || Object.keys(options.actors ?? {}).length === 0
      ? () => {}
      : watchProcess(
          Math.max(LEAST_HANG_MS, settings.busyTimeoutMs / 2),
          runtime.culprits.reportRunning,
          (err) => logger.info({ err }, 'there is no watchdog, so a call that hangs can end three hosts'),
        )
  return { runtime, objects, stopWatchdog, closeTables: () => Promise.all([table.close(), rows.close()]) }
}
