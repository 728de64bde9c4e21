// A deleted actor that is restored from a backup is created as a copy, and waits for the call that brings its state
// (repairs.ts).
//
//  N1 Until then it has no state: it answers nothing, and the constructor's state never counts.
//  N2 If the state does not come, the copy is abandoned, so that no journal is kept for it. After that, this home no
//     longer accepts the state. The command names the epoch, so a state that another home has accepted meanwhile stays.

import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { sleep, within } from '../../timing.ts'
import type { ActivationLog } from './activation-log.ts'
import type { Jobs } from './jobs.ts'
import type { HomeServices } from './services.ts'

/** Twice the default time-out of the call that brings the state. */
const PATIENCE_MS = 60_000
const AGAIN_MS = 5000

export interface FirstStateParts {
  readonly copyOf: string
  readonly services: Pick<HomeServices, 'mesh' | 'clock'>
  readonly log: ActivationLog
  readonly jobs: Jobs
  /** Throws if the actor has ended here, or its state has arrived. */
  readonly check: () => void
}

/** Ends only with the error from `check`. */
export async function waitForFirstState(
  { key: actor, incarnation, epoch }: ActorEntry,
  { copyOf, services, log, jobs, check }: FirstStateParts,
): Promise<never> {
  const until = services.clock.now() + PATIENCE_MS
  for (;;) {
    check()
    const leftMs = until - services.clock.now()
    if (leftMs <= 0) break
    jobs.report(`it is a copy of ${copyOf}, and its state has not arrived yet`) // N1
    await within(services.clock, jobs.arrival(), leftMs, undefined)
  }
  log.isGivenUp = true // N2
  for (;;) {
    jobs.report(`the copy of ${copyOf} failed, because its state did not arrive`)
    await services.mesh
      .command({ kind: 'kill', actor, incarnation, epoch, restart: false }) // N2
      .catch(() => {})
    await sleep(services.clock, AGAIN_MS)
    check()
  }
}
