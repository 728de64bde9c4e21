// Stores the progress of a running method, so that its call goes on from there on any host.
//
//     while (this.state.step < steps) {
//       await server.push(this.train())
//       this.state.step++
//       await this.checkpoint()
//     }
//
// Each checkpoint is one record with the change of the state, the sends and the alarms so far. The first one also enters the
// call into the task queue (entered-calls.ts). So the next object runs the call again before any other write, and the method
// finds in the state where it was. execute/local-executor.ts is the method's side.
//
// - [checkpoint-renumbers-calls] After each checkpoint, the method's calls have a new number of its actor, and another seed. A
//   rerun finds the first results of the calls since then, and is never given those of an earlier round. Targets forget those.
//   A checkpoint keeps both if the method has not used them. A rerun may reach the very checkpoint from which it began, as in a
//   loop that saves first, and must still find the calls that followed it.
// - [checkpointed-call-outlives-caller] Such a call goes on if its caller dies. A cancellation, a time-out that the caller has
//   set, or an admin call ends it, after its next checkpoint is stored. So does the end of its lease while the caller lives,
//   because a cancellation can get lost in a failover.
// - [progress-clears-blame] A checkpoint that changes the state ends the poison check of its call.
// - [call-moves-at-checkpoint] While its shard is moving, a long call stops at a checkpoint, and the next owner resumes it.

import type { CallEntry, CallProgress, TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { must } from '../../../mesh/invariant.ts'
import { MeshError } from '../../api/errors.ts'
import { NO_LIMIT_MS, sleep } from '../../ports/timing.ts'
import { dropped } from '../call/call-errors.ts'
import { afterCheckpoint, seedAt } from '../call/keys.ts'
import { GRACE_MS, type NestedCalls } from '../call/nested-calls.ts'
import type { CallScopeInit, Checkpoint } from '../call/scope.ts'
import type { TaskQueueDraft } from '../task-queue/task-queue-draft.ts'
import { ownCall } from '../task-queue/task-queue-runner.ts'
import { isSend } from './callers.ts'
import { LONG_CALL_MS } from './drain.ts'
import type { EnteredCalls } from './entered-calls.ts'
import { checkCall } from './guarded-changes.ts'
import type { HookParts } from './hooks.ts'
import { release } from './output-gate.ts'
import type { PendingCall } from './pending-calls.ts'
import { isAdminCall } from './system-calls.ts'

/** How often a checkpoint looks whether a full disk has room again. */
const FULL_DISK_MS = 1000

export interface ProgressParts extends HookParts {
  /** True once this object is given up. Methods that still run have no effect. */
  readonly isOver: () => boolean
  readonly entered: () => EnteredCalls
  /** Whether the actor's shard waits to move. */
  readonly isMoving: () => boolean
  /** Reports that a call has stopped at a checkpoint, and waits for the move. */
  readonly parked: () => void
}

/** One run of a method that may write. */
interface WriteRun {
  readonly call: PendingCall
  readonly draft: TaskQueueDraft
  /** False once the run is discarded. */
  readonly goesOn: () => boolean
  readonly execution: {
    recordCheckpoint(
      call: PendingCall,
      patches: Uint8Array | undefined,
      added: readonly TaskQueueChange[],
    ): void
  }
}

const nestedOf = ({ nested }: PendingCall): NestedCalls => must(nested, 'the nested calls of a run')

const endedByAdmin = ({ frame: { actor, method } }: PendingCall): Error =>
  new MeshError(
    'ACTOR_DIED',
    `${actor} is being restarted, restored or deleted, so ${method} has ended at a checkpoint. A new call finds the state of that checkpoint, unless it was replaced`,
    { executed: 'unknown' },
  )

/** Gives `scope` the means to take checkpoints. If the call's `entry` has a checkpoint already, the run goes on from there. */
export function allowCheckpoints(
  parts: ProgressParts,
  run: WriteRun,
  scope: CallScopeInit,
  entry?: CallEntry,
): void {
  const [{ call }, { gate }] = [run, scope]
  const { nested } = call
  if (entry?.progress) resume(parts, call, entry, entry.progress)
  const save: CallScopeInit['save'] = (checkpoint) => saveProgress(parts, run, checkpoint)
  Object.assign(scope, {
    save,
    seed: nested ? () => nested.seed : scope.seed,
    gate: () => call.checkpointed ?? gate(),
  })
}

/** For a run that begins from a checkpoint. If an earlier run has failed, the call enters the task queue again. */
function resume(
  parts: ProgressParts,
  call: PendingCall,
  { isInterrupted }: CallEntry,
  last: CallProgress,
): void {
  const { log, taskQueue } = parts
  if (last.isReplaced && !isInterrupted) throw endedByAdmin(call)
  if (!isInterrupted) return continueFrom(parts, call, last)
  const { n } = taskQueue.numberOf(last.isReplaced ? undefined : last)
  const changes = continuing(parts, call, { ...last, n, isReplaced: undefined })
  call.checkpointed = taskQueue.record(changes, () => log.commitTaskQueue(changes))
  call.checkpointed.catch(() => {}) // The actor has ended here.
}

/** Lets the run go on from `checkpoint`, and returns the changes that store the checkpoint. */
function continuing(
  parts: ProgressParts,
  call: PendingCall,
  checkpoint: Omit<CallProgress, 'call' | 'deadline'>,
): readonly TaskQueueChange[] {
  const { clock } = parts.services
  const { id, isTimed } = call.frame
  const entering = parts.entered().enter(call.frame, nestedOf(call).init.seed())
  const deadline = isTimed && Math.ceil(clock.wall() + call.deadline - clock.now())
  const progress = { ...checkpoint, call: entering.by ?? id, deadline }
  continueFrom(parts, call, progress)
  return [...entering.changes, ['checkpoint', entering.id, entering.until, progress]]
}

function continueFrom(parts: ProgressParts, call: PendingCall, progress: CallProgress): void {
  const [{ entry, taskQueue }, { clock }] = [parts, parts.services]
  const calls = nestedOf(call)
  // [checkpoint-renumbers-calls]
  calls.continueWith({
    root: ownCall(entry, progress.n, '').id,
    seed: seedAt(calls.init.seed(), progress.seedId),
    lowWaterMark: () => taskQueue.lowWaterMarkAfter(progress),
  })
  call.checkpoints = progress.count
  call.checkpointedAt = clock.now() - Math.max(0, clock.wall() - progress.at)
  if (isSend(call.frame.id)) call.deadline = clock.now() + NO_LIMIT_MS // A send has no time limit, even when resumed.
}

/** Resolves when the checkpoint is durable, and the method may go on. Never settles if the call moves. */
async function saveProgress(parts: ProgressParts, run: WriteRun, checkpoint: Checkpoint): Promise<void> {
  const { call, goesOn } = run
  const { pending, entry, services } = parts
  if (!goesOn())
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `${entry.key} has given up this run of ${call.frame.method}, so it takes no checkpoint`,
    )
  if (call.checkpointError !== undefined) throw call.checkpointError
  call.checkpointed = store(parts, run, checkpoint)
  await call.checkpointed.catch((error: unknown) => {
    // The checkpoint has taken the sends out of the draft, so the method must not succeed without them.
    call.checkpointError = error
    throw error
  })
  if (checkpoint.patches !== undefined && call.endPoisonCheck !== undefined) {
    call.endPoisonCheck()
    delete call.endPoisonCheck
    await services.poisonChecks.deregistered() // [progress-clears-blame]: the very next step may meet a crash.
  }
  const now = services.clock.now()
  if (now >= call.deadline) call.cancellation.cancel()
  if (call.cancellation.isCancelled) throw call.cancellation.signal.reason
  if (call.own && goesOn()) return // Nobody would resume the run of a companion, so an admin call or a move waits for its end.
  if (Iterator.from(pending.waiting).some(({ frame, deadline }) => isAdminCall(frame) && deadline > now))
    throw endedByAdmin(call)
  if (goesOn() && (!parts.isMoving() || now - must(call.runsSince, 'the start of a run') < LONG_CALL_MS))
    return
  Object.assign(call, { isParked: true, awaitsMove: true }) // [call-moves-at-checkpoint]
  parts.parked()
  await new Promise(() => {})
}

/** Records a checkpoint. Takes the task numbers before the first `await`, because other branches of the method may go on. */
async function store(
  parts: ProgressParts,
  run: WriteRun,
  { patches, hasUsedIds }: Checkpoint,
): Promise<void> {
  const { call, draft } = run
  const { frame } = call
  const { log, services, taskQueue } = parts
  const { clock, mesh } = services
  const before = parts.entered().entryOf(frame)
  const isPromised = before !== undefined || isSend(frame.id) || frame.ofStep
  if (mesh.quota.isFull && !isPromised) throw mesh.quota.error()
  const { changes, ofAlarm } = draft.takeChanges(call.alarm?.id)
  const outputs = call.outputs?.splice(0) ?? []
  if (changes.some(([kind]) => kind === 'deleted'))
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `${frame.actor} has called deleteSelf before a checkpoint. Call it after the last one`,
    )
  const seed = call.nested?.seed // Undefined for the run of a companion [own-run-is-never-repeated].
  const stored =
    seed === undefined
      ? []
      : continuing(parts, call, {
          count: (before?.progress?.count ?? 0) + 1,
          at: Math.floor(clock.wall()),
          n: taskQueue.numberOf(hasUsedIds ? undefined : before?.progress).n, // [checkpoint-renumbers-calls]
          seedId: (hasUsedIds ? afterCheckpoint(seed) : seed).id,
          ofAlarm,
        })
  if (call.own) call.checkpoints = (call.checkpoints ?? 0) + 1
  while (mesh.quota.isFull && run.goesOn()) await sleep(clock, FULL_DISK_MS) // [promised-work-awaits-room]
  await record(parts, run, patches, [...changes, ...stored])
  release(outputs, () => log.whenDurable(log.sequence))
  call.fullDisk = undefined // From now on a full disk must not refuse the call, which would leave it half done.
  await log.whenDurable(log.sequence)
}

/** Shows the change to the guards, and records it unless the run was discarded meanwhile. */
async function record(
  parts: ProgressParts,
  run: WriteRun,
  patches: Uint8Array | undefined,
  changes: readonly TaskQueueChange[],
): Promise<void> {
  const { call, goesOn, execution } = run
  await checkCall(parts, call, patches, changes)
  try {
    if (!goesOn()) throw dropped(parts.entry.key, call.frame.method, GRACE_MS)
    execution.recordCheckpoint(call, patches, changes)
  } finally {
    call.endClaim?.(parts.log)
    delete call.endClaim
  }
}
