// A feed and a watch outlast the loss of the mesh's majority, and are silent meanwhile, just as when nothing changes. So a person
// would take the last line for current. Their streams carry only values, so the node's status has to tell the difference.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ControlClient } from '../../node/ops/control/client.ts'
import { advised } from './advice.ts'
import type { CommandRun } from './command.ts'
import { wrap } from './output.ts'

/** The node answers from memory, and takes some seconds to find a peer lost. */
const LOOK_MS = 1000

/** Settles like `stream`. Meanwhile says on stderr when the majority goes or returns, unless --json keeps stderr for its error. */
export function withMajorityNotes<T>(
  run: CommandRun,
  control: ControlClient,
  stream: Promise<T>,
): Promise<T> {
  if (run.options().json) return stream
  const over = new AbortController()
  void noteMajority(run, control, over.signal)
  return stream.finally(() => over.abort())
}

async function noteMajority(run: CommandRun, control: ControlClient, signal: AbortSignal): Promise<void> {
  const lost = `the mesh has lost its majority, so the output may be out of date. This command waits, and goes on when the majority is back. "${advised(run, 'status')}" says which peers to start`
  const back = 'the mesh has its majority again, and the output goes on'
  for (let wasLost = false; !signal.aborted; await sleep(LOOK_MS, undefined, { signal }).catch(() => {})) {
    // If the node is gone or frozen, the stream ends with a better error.
    const status = await control.send('GET /v1/status').catch(() => undefined)
    if (status === undefined || signal.aborted) continue
    const isLost = status.warningDetails?.some(({ code }) => code === 'NO_MAJORITY') ?? false
    if (isLost !== wasLost) run.io.err(wrap(isLost ? lost : back, '  ', 'mesh: '))
    wasLost = isLost
  }
}
