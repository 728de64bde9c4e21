// The sends that an actor's `onDeactivate` has posted to the outboxes of the app (../activation/run/hooks.ts), as its next object sees them.
//
// - [own-send-awaits-posted] A send does not leave while a posted send of its actor to the same target is open. The record of the hook
//   sets `hasPosted` before anything is posted. Only such an actor asks, and each outbox only until that has none of its sends.

import { decode, encode } from '../../../checkpoint/records/codec.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { hasCode } from '../../api/errors.ts'
import { NO_LIMIT_MS } from '../../ports/timing.ts'
import { NO_ARGUMENTS, outboxFor, type Target } from '../call/target.ts'
import { isReserved } from '../type/reserved.ts'
import type { TaskQueueServices } from './services.ts'

export class PostedSends {
  readonly #services: TaskQueueServices
  readonly #actor: ActorKey
  readonly #isOver: () => boolean
  /** By outbox, the last answer of `AppOutbox.targetsOf`. It can only shrink, because the next hook runs after the actor's outbox has stopped. */
  readonly #targets = new Map<ActorKey, readonly ActorKey[]>()
  /** By outbox, the open question, which all lines share. */
  readonly #asking = new Map<ActorKey, Promise<void>>()

  constructor(services: TaskQueueServices, actor: ActorKey, isOver: () => boolean) {
    this.#services = services
    this.#actor = actor
    this.#isOver = isOver
  }

  /** False if it is known that no posted send has to go before a send to `key`. */
  mayPrecede(key: ActorKey): boolean {
    const target = this.#services.target(key, NO_ARGUMENTS)
    if (isReserved(target.type) || !this.#services.takesSendsInOrder(target)) return false
    return this.#targets.get(outboxFor(target).key)?.includes(key) ?? true
  }

  /** Asks the outbox for `key` again. Never rejects. */
  refresh(key: ActorKey): Promise<void> {
    const outbox = outboxFor(this.#services.target(key, NO_ARGUMENTS))
    return this.#asking.getOrInsertComputed(outbox.key, () =>
      this.#ask(outbox)
        .catch(() => {}) // Without an answer, the send keeps waiting.
        .finally(() => this.#asking.delete(outbox.key)),
    )
  }

  async #ask(outbox: Target): Promise<void> {
    const call = {
      target: outbox,
      method: 'targetsOf',
      args: encode([this.#actor]),
      chain: [],
      timeoutMs: NO_LIMIT_MS,
      retries: -1,
      signal: undefined,
      mustExist: true,
    } as const
    const { error, result } = await this.#services.deliver(call, this.#isOver)
    if (result !== undefined) this.#targets.set(outbox.key, decode(result) as readonly ActorKey[])
    else if (hasCode(error, 'NOT_FOUND')) this.#targets.set(outbox.key, [])
  }
}
