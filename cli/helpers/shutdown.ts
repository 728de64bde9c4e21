// The end of `mesh node`. The first signal hands its actors over and leaves, and the second one stops it at once. A
// `mesh leave` from another terminal ends it too.

import type { Logger } from 'pino'
import type { CLOSE } from '../../node/api/close.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { handOver } from '../../node/ops/control/hand-over.ts'
import { EXIT, type ExitCode } from './exit-codes.ts'
import type { Io } from './io.ts'
import { count } from './output.ts'

/** `timeout` sends its signal to the process and then to the process group. That counts as one signal, not two. */
const SAME_SIGNAL_MS = 500

type Stopping = Pick<MeshNode, 'admin' | 'leave' | typeof CLOSE | 'closed' | 'on'>

/** Calls `stop` at the first signal, and ends the process at the second. Returns the function that stops listening. */
export function onStop(io: Io, stop: () => void): () => void {
  let first: number | undefined
  return io.onSignal(() => {
    const now = performance.now()
    if (first === undefined) {
      first = now
      stop()
    } else if (now - first >= SAME_SIGNAL_MS) io.exit(EXIT.interrupted)
  })
}

/** Resolves with the exit code once the node has stopped: 1 if it failed, so that a process manager starts it again. */
export async function untilStopped(node: Stopping, io: Io, log: Logger): Promise<ExitCode> {
  let code: ExitCode = EXIT.ok
  const unfinished = (): void => {
    if (code === EXIT.ok) code = EXIT.notHandedOver
  }
  const end = onStop(io, () => {
    stop(node, log, unfinished).catch((error: unknown) => {
      log.error(`stopping failed: ${error instanceof Error ? error.message : error}`)
      io.exit(EXIT.failed)
    })
  })
  const unlisten = node.on('warning', (warning) => {
    if (warning.code === 'STOPPED') code = EXIT.failed
    if (warning.code === 'NOT_HANDED_OVER') unfinished()
  })
  await node.closed
  unlisten()
  end()
  log.info('stopped')
  return code
}

async function stop(node: Stopping, log: Logger, failed: () => void): Promise<void> {
  const { actorsHere, attached } = node.admin.status()
  const others = node.admin.members.list().filter((member) => !member.self && member.liveness === 'alive')
  log.info(
    others.length === 0 || attached
      ? 'stopping; everything is kept in the data directory'
      : `leaving: handing ${count(actorsHere, 'actor')} over to ${count(others.length, 'other peer')} (Ctrl-C again stops at once)`,
  )
  await handOver(node, (why) => {
    failed()
    log.warn(`handing over failed: ${why}`)
    log.warn('stopping without the hand-over. The others recover the actors from their replicas')
  })
}
