// Drains the outbox of an actor that is being deleted. Its sends are committed, but targets refuse them once the sender has
// ended [ended-caller-is-final]. So the tombstone waits until each is delivered, or is a dead letter. This runs no code of
// the actor.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { actorCaller } from '../../../mesh/ids.ts'
import { ActorDiedError } from '../../api/errors.ts'
import { Signal } from '../../ports/timing.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { DEAD_LETTERS } from './failed-work.ts'
import { LAST_SENDS_MS } from './limits.ts'
import { OpenNumbers } from './open-numbers.ts'
import { deadLetterOf, Outbox } from './outbox.ts'
import type { TaskQueueServices } from './services.ts'

/** Resolves when the task queue has no sends. Its runner must have stopped. Rejects if the signal is aborted. */
export async function deliverLastSends(
  entry: ActorEntry,
  log: ActorLog,
  services: TaskQueueServices,
  signal: AbortSignal,
): Promise<void> {
  const { taskQueue } = log
  const actor = entry.key
  const caller = actorCaller(actor, entry.incarnation)
  const own = [...taskQueue.sends()].filter(({ target }) => target === actor) // [own-sends-end-with-actor]
  if (own.length > 0) await log.commitTaskQueue(own.map(({ n }) => ['answered', n]))
  while (taskQueue.sendCount > 0) {
    await log.whenDurable(log.sequence) // [send-after-commit], [send-open-until-removed]: a later owner must know the same sends
    signal.throwIfAborted()
    await deliverForAWhile(entry, log, services, signal)
    signal.throwIfAborted()
    const error = new ActorDiedError(
      `${actor} was stopped or deleted before this send was answered. Its method may have run, so look at the target before you retry it`,
    )
    const left = [...taskQueue.sends()].filter(({ target }) => target !== DEAD_LETTERS)
    const letters = left.map((send) =>
      deadLetterOf({ services, actor, caller }, send, send.failures ?? 0, error),
    )
    if (letters.length > 0) await log.commitTaskQueue(letters)
  }
}

/** Resolves when no sends are left, or none was answered for {@link LAST_SENDS_MS}. */
async function deliverForAWhile(
  { key, incarnation, epoch }: ActorEntry,
  log: ActorLog,
  services: TaskQueueServices,
  signal: AbortSignal,
): Promise<void> {
  const { taskQueue } = log
  const open = new OpenNumbers(taskQueue, services.generation, epoch)
  const emptied = new Signal(services.clock)
  const commit = async (changes: readonly TaskQueueChange[]): Promise<void> => {
    await log.commitTaskQueue(changes)
    for (const [kind, n] of changes) {
      if (kind === 'answered') open.close(n)
      const letter = kind === 'send' ? taskQueue.send(n) : undefined
      if (letter === undefined) continue
      open.openSend(letter.n, letter.target)
      outbox.add(letter)
    }
    if (taskQueue.sendCount === 0) emptied.raise()
  }
  const caller = actorCaller(key, incarnation)
  const outbox = new Outbox({ services, actor: key, caller, open, commit, deliveredUpTo: 0 })
  const stop = (): void => {
    outbox.stop()
    emptied.raise()
  }
  signal.addEventListener('abort', stop)
  for (const send of taskQueue.sends()) outbox.add(send)
  for (
    let before = Number.POSITIVE_INFINITY;
    !signal.aborted && taskQueue.sendCount > 0 && taskQueue.sendCount < before;
  ) {
    before = taskQueue.sendCount
    await emptied.wait(LAST_SENDS_MS)
  }
  signal.removeEventListener('abort', stop)
  outbox.stop()
}
