// A companion can run a method of its actor as a write without a caller, such as the tick of a game.
//
//     actor.run({ method: '_tick', by: 'interval', begin: () => encode([elapsedMs]), ended: (answer, gate) => … })
//
// The run waits in the mailbox, and takes the path of a call through execution.ts: a draft, the guards, the rules of a full disk,
// the durability of its method, and one record with its sends and alarms. It has a call's default time limit.
//
// - [own-run-is-never-repeated] Nothing remembers such a run, and nobody retries it. So its record has no result, and it keeps
//   no trail. Like a hook, it may read other actors and send, but neither write to them nor take a checkpoint.
// - [own-run-ends-with-object] A run that is still queued when its object stops is refused, and never reaches the next object.
//   Only `Activation.run` queues one while there is no object.

import type { Seed } from '../../../../checkpoint/records/seed.ts'
import type { MethodRan } from '../../../api/channels.ts'
import { hashOf } from '../../call/keys.ts'
import { NO_ARGUMENTS } from '../../call/target.ts'
import type { ExtensionType } from '../../execute/executor.ts'
import type { Answer, AnswerGate, CallFrame } from '../../messages/frames.ts'
import type { TaskQueueDraft } from '../../task-queue/task-queue-draft.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { HostServices } from '../shared/services.ts'

export interface OwnRun {
  /** Any method or hook of the class that is no transaction. A crash is blamed on the method, whatever its arguments. */
  readonly method: string
  readonly by: MethodRan['by']
  /** The runs of one sender keep their order, and senders take turns with each other and with callers [callers-take-turns]. */
  readonly sender?: string
  /** False if the run does not put off the actor's sleep. */
  readonly isUse: boolean
  /** If given, the run may create its actor, as far as `creates` allows, with these encoded arguments of the constructor. */
  readonly init?: Uint8Array | undefined
  /** If given, it calls the code instead of the executor. */
  readonly extension?: ExtensionType
  /**
   * Called in the run's turn, before the method. Returns the encoded arguments, or undefined to skip the run. Changes of `tasks`
   * go into the method's record, which is then durable before the gate opens, whatever the policy.
   */
  begin(tasks: TaskQueueDraft): Uint8Array | undefined
  /**
   * Called once: with `result` right after the record, if there is one; with `error` if the method threw or was refused; with
   * another answer if the run was skipped, or its object has ended first. Then there is no `gate`.
   *
   * `gate` opens when the run's output may leave, and costs nothing unless it is used. The gate of a relaxed run may open before
   * that of an earlier, durable one. `costMs`: the processor time of the method and the guards.
   */
  ended(answer: Answer, gate?: AnswerGate, costMs?: number): void
}

/** The `n`-th own run of an activation, as a plain call of this boot. Its number is negative, so no real call has its ID. */
export function frameOfRun(
  { entry, services }: { readonly entry: ActorEntry; readonly services: HostServices },
  run: OwnRun,
  n: number,
  lost: number,
): CallFrame {
  return {
    kind: 'call',
    token: '',
    id: { caller: services.mesh.boot, n: -n, path: '' },
    lowWaterMarks: { own: 0, all: 0 },
    chain: [],
    actor: entry.key,
    epoch: entry.epoch,
    owner: `#${run.sender ?? ''}`,
    method: run.method,
    args: NO_ARGUMENTS,
    lost,
    seed: { id: '', at: Math.floor(services.taskQueue.clock.wall()) },
    leftMs: 0,
    ...(run.init === undefined ? { mustExist: true } : run.init.length > 0 && { init: run.init }),
  }
}

/** Other activations use the same numbers, so the seed also has the actor and the time. */
export const seedOfRun = ({ id, actor, seed }: CallFrame): Seed => ({
  ...seed,
  id: hashOf(`${id.caller} ${id.n} ${seed.at} ${actor}`),
})
