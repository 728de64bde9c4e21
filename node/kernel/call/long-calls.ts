// A call without a `timeoutMs` has 30 s, which is right for a method that hangs, and wrong for one that trains a model for an
// hour. So these 30 s are a lease, which begins anew whenever the host says that the call is running:
//
//     time       the caller (outgoing-call.ts)                       the host (activation/calls/leases.ts)
//     0 s        sends `train()`, and waits until 30 s               begins the method in its worker, with time until 30 s
//     3 s        has no answer, and sends the call again             answers `running`
//     3 s        waits until 33 s, and sends a `poll`                gives the method time until 33 s, answers `running`
//     8 s        sends a `poll`, and then waits until 38 s           gives the method time until 38 s, answers `running`
//
// Each end thus notices the loss of the other within 30 s. A `poll` has no arguments, so it is cheap for any call.
//
// - [only-computations-run-long] A host says `running` for a *computation*, and for a call in the mailbox behind one. That is
//   a method in a worker, or one that has lately made a checkpoint or waited for a computation. Any other method may hang on
//   a promise, and a transaction holds locks, so neither gets more time. The calls of an actor also get more time while the
//   replicas acknowledge parts of its large record, and while its new owner gets records over a slow link.
// - [waiting-for-room-runs-long] A call is also renewed while its actor waits for resources that other actors hold, because those
//   may be computing. It is not renewed if no peer offers enough. The same goes for an actor that waits for its worker.
// - [time-out-is-final] No lease lasts beyond the `timeoutMs` that a caller has set. When the time of an outer call is over,
//   its signal ends the calls that its method has made.
// - [lease-needs-a-waiter] A call is not renewed once the run, the step or the process that made it has been given up.
//   Otherwise nothing could end the call.

import type { CallOptions } from '../../api/call-options.ts'
import { MeshError } from '../../api/errors.ts'
import { millisecondsOf } from '../../api/option-names.ts'
import { MAX_TIMEOUT_MS } from '../../ports/timing.ts'

/** The time of a call without a `timeoutMs`, and the length of a lease. */
export const DEFAULT_TIMEOUT_MS = 30_000

/** The time between two polls. It is short, so that most of a lease is left for a failover. */
export const POLL_MS = 5000

/** Throws BAD_INPUT. */
export function timeoutOf({ timeoutMs: given = DEFAULT_TIMEOUT_MS }: Pick<CallOptions, 'timeoutMs'>): number {
  const timeoutMs = millisecondsOf(given, 'timeoutMs')
  if (timeoutMs > 0 && !Number.isNaN(timeoutMs)) return Math.min(timeoutMs, MAX_TIMEOUT_MS)
  throw new MeshError('BAD_INPUT', `timeoutMs is ${timeoutMs}: give a number of milliseconds above 0`)
}
