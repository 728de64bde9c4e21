// Opens the executor of an object: in a worker if its type asks for isolation, otherwise in this thread.

import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Clock } from '../../ports.ts'
import type { Executor, OpenExecutor } from '../execute/executor.ts'
import { LocalExecutor, type LocalExecutorInit } from '../execute/local-executor.ts'
import type { PeerCalls } from './requests.ts'
import type { StartThread } from './thread.ts'
import { openWorkerExecutor } from './worker-executor.ts'

export interface OpenExecutorInit {
  readonly clock: Clock
  readonly maxBytes: number
  readonly makeRef: MakeRef
  readonly calls: PeerCalls
  readonly startThread: StartThread
  readonly pause: () => Promise<void>
  /** Replaces both kinds of executors. */
  readonly executor: ((init: LocalExecutorInit) => Executor) | undefined
}

export function executorOpener({ makeRef, executor, ...settings }: OpenExecutorInit): OpenExecutor {
  const limits = { maxBytes: settings.maxBytes, makeRef }
  return async (init) => {
    if (executor !== undefined) return executor({ ...init, limits })
    const { isolation } = init.info
    if (isolation === undefined) return new LocalExecutor({ ...init, limits })
    return openWorkerExecutor(init, isolation, settings)
  }
}
