// The hooks through which a module takes part in the life of one actor. They are members of its `Module` (../../module.ts).
// To follow an actor beyond one object, a module adds an observer instead (observers.ts).
// A companion that runs code of the app brings an `Extension` (../../execute/executor.ts) and a `Supervisor` (../../call/scope.ts).

import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueue, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { CallFrame } from '../../messages/frames.ts'
import type { TaskQueueDraft } from '../../task-queue/task-queue-draft.ts'
import type { TaskCompanion, TaskQueueRunner } from '../../task-queue/task-queue-runner.ts'
import type { TypeInfo } from '../../type/type-info.ts'
import type { LiveActorInit } from '../calls/live-actor-init.ts'
import type { OwnRun } from '../calls/own-runs.ts'
import type { ChangeGuard } from '../shared/guards.ts'

export interface ActorModule {
  /** Gives a companion to each live actor for which `isNeeded` is true. */
  readonly companion?: CompanionType
  /** Asked once for each class. The guard may refuse any change of its actors (guards.ts). */
  guardOf?(info: TypeInfo): ChangeGuard | undefined
  /** Methods that every actor has, although no class declares them. Their names begin with `#`, so no method can clash. */
  readonly systemMethods?: ReadonlyMap<string, SystemMethod>
}

/**
 * Runs in the actor's turn like a write, and takes effect once. Only the runtime can call a system method:
 *
 *     await client.call(target, '#terminate', [id], {}, 'system')
 *
 * The changes of `tasks` and the encoded `result` become one record, which the history shows with `label`. If the method
 * throws, its caller gets the error. It can hand longer work to a companion of `actor`.
 */
export type SystemMethod = (call: {
  readonly actor: ActorKey
  readonly args: readonly unknown[]
  readonly tasks: TaskQueueDraft
}) => { readonly result: Uint8Array; readonly label: string }

/** Undefined for the call of a class's method, and for the kernel's own system calls. */
export function systemMethodOf(
  modules: readonly ActorModule[],
  { method, system, alarm }: CallFrame,
): SystemMethod | undefined {
  if (!system && !alarm) return undefined // The retry of a dead letter comes like an alarm.
  return modules.find(({ systemMethods }) => systemMethods?.has(method))?.systemMethods?.get(method)
}

/** Each live actor has at most one companion of a type. `LiveActor.companion` also makes one on demand. */
export interface CompanionType<Made extends Companion = Companion> {
  /** Asked when the object is made, and after each record that changes the task queue. */
  isNeeded?(
    actor: Pick<LiveActorInit, 'entry' | 'info'> & { readonly log: { taskQueue: TaskQueue } },
  ): boolean
  make(actor: CompanionParts): Made
}

/**
 * A companion works for one object of an actor without being called, and ends with that object.
 *
 * Take a workflow whose sleep is over. The actor's `WorkflowRuns` hears `ring`, takes a turn between two calls, runs the code
 * through the `executor`, and commits the change. Meanwhile it `isBusy`, so the actor stays in memory.
 *
 * {@link TaskCompanion} has the members that the task queue calls: when work may begin, when it is due, and when it stops.
 */
export interface Companion extends TaskCompanion {
  /** Work outside of turns that a move would interrupt, such as the attempts of steps. A peer that leaves waits for it. */
  readonly running?: readonly object[]
  /** An estimate of the companion's memory, in bytes. */
  readonly bytes?: number
  /** True if stored work waits for a change of the state. A change by `onDeactivate` then wakes the actor again. */
  readonly awaitsChange?: boolean
  /** True keeps the actor awake, however long it has been idle, unless memory is short. */
  readonly needsObject?: boolean
  /** True keeps queued calls waiting, until a turn of the companion has ended. So it must soon take one. */
  readonly holdsCalls?: boolean
  /** Commits what the next turn has to see. Undefined if there is nothing. A rejection counts like that of a turn. */
  beforeTurn?(): Promise<void> | undefined
  /** A record has changed what a read can see. */
  stateChanged?(): void
  /** A checkpoint, `onActivate` or `onDeactivate` has ended, and all that the object has changed so far is recorded. */
  settled?(): void
  /**
   * The object's fields may show a change that is lost, so the object runs no further call. Either a failed call has spoiled an
   * object with `getState` [failure-discards-object], or the object was given up in the middle of a write.
   */
  spoiled?(): void
  /** The spoiled object is replaced, and its successor is about to run `onActivate`. The companion stays. */
  renewed?(): void
  /** Memory is short, and the actor cannot be passivated: drop what can be made again. */
  shed?(): void
  /** The object is about to move or restart. Resolves when `running` is empty, or has had enough time. */
  finish?(): Promise<void>
}

/** What a companion can do with its live actor. */
export interface CompanionParts extends LiveActorInit {
  readonly taskQueue: TaskQueueRunner
  /** True if the companion is made together with the object. Then all records of the log are from earlier objects. */
  readonly cameWithObject: boolean
  /**
   * Runs the work between two calls, never at once. If it rejects, the actor starts again from its log. The work also runs if
   * the companion has been stopped meanwhile, and must not commit then.
   */
  readonly takeTurn: (work: () => Promise<void>) => void
  /** Queues a method as a write without a caller (own-runs.ts). If the actor is free, the run ends before this returns. */
  readonly run: (run: OwnRun) => void
  /** Makes one record, in a turn. The history shows the record with `label`. */
  readonly commit: (patches: Bytes | undefined, changes: readonly TaskQueueChange[], label: string) => void
  /**
   * Runs work that only reads, when a read could: beside the calls, or in a turn [own-state-is-exclusive]. The work passes
   * `overtakes` on to the executor, and asks `mayRead` before each method, because the object may have ended meanwhile.
   */
  readonly read: (work: (overtakes: boolean) => Promise<void>) => Promise<void>
  readonly mayRead: () => boolean
  /** Whether a write, a transaction, a hook or a companion's turn has begun, and has neither been recorded nor failed. */
  readonly isWriting: () => boolean
  /** See `OutputGate.visible`. */
  readonly whenVisible: (record: number) => Promise<void>
  /** Call this if a method has thrown, so that an object with half changed fields is replaced [failure-discards-object]. */
  readonly spoil: () => void
}
