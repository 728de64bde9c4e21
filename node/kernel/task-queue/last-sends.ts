// Drains the outbox of an actor that is being deleted. Its sends are committed, but targets refuse them once the sender has
// ended [ended-caller-is-final]. So the tombstone waits until each is delivered, or is a dead letter. This runs no code of
// the actor.
//
// - [last-sends-have-no-deadline] They wait and are retried like the sends of a living actor. Only a deadlock ends one early:
//   two deleted actors with sends to each other both wait for the other's tombstone (../call/cycles.ts).

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { actorCaller } from '../../../mesh/ids.ts'
import { unlessAborted } from '../call/cancellation.ts'
import type { Waits } from '../call/waits.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { OpenNumbers } from './open-numbers.ts'
import { Outbox } from './outbox.ts'
import type { TaskQueueServices } from './services.ts'

/** Resolves when the task queue has no sends left. The `TaskQueueRunner` must have stopped. Rejects if `signal` is aborted. */
export async function deliverLastSends(
  { key: actor, incarnation, epoch, crashes }: ActorEntry,
  log: ActorLog,
  services: TaskQueueServices,
  waits: Waits,
  storedUpTo: number,
  signal: AbortSignal,
): Promise<void> {
  const { taskQueue } = log
  // Sends to the deleted actor itself can never run, so they are dropped [own-sends-end-with-actor].
  const own = [...taskQueue.sends()].filter(({ target }) => target === actor)
  if (own.length > 0) await log.commitTaskQueue(own.map(({ n }) => ['answered', n]))
  if (taskQueue.sendCount === 0) return
  // A later owner has to know the same sends under the same numbers [send-after-commit], [send-open-until-removed].
  await log.whenDurable(log.sequence)
  signal.throwIfAborted()
  const open = new OpenNumbers(taskQueue, services, epoch)
  const emptied = Promise.withResolvers<void>()
  const commit = async (changes: readonly TaskQueueChange[]): Promise<void> => {
    await log.commitTaskQueue(changes)
    for (const [kind, n] of changes) {
      if (kind === 'answered') open.close(n)
      const letter = kind === 'send' ? taskQueue.send(n) : undefined
      if (letter === undefined) continue
      open.openSend(letter.n, letter.target)
      outbox.add(letter)
    }
    if (taskQueue.sendCount === 0) emptied.resolve()
  }
  const caller = actorCaller(actor, incarnation)
  const deliveredUpTo = crashes ? taskQueue.last : 0
  const outbox = new Outbox({
    services,
    actor,
    caller,
    open,
    owner: log.owner,
    commit,
    hasPosted: taskQueue.health.hasPosted === true,
    storedUpTo,
    deliveredUpTo,
    waits,
  })
  signal.addEventListener('abort', () => outbox.stop())
  for (const send of taskQueue.sends()) outbox.add(send)
  await unlessAborted(signal, emptied.promise, () => signal.reason)
  outbox.stop()
}
