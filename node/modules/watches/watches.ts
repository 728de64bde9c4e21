// Watches: reads that stay fresh, and presence. See README.md.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { CUT } from './cuts.ts'
import { beginPresence, checkedIdentity } from './presence.ts'
import { Reader } from './reader.ts'
import { Subscriptions } from './subscriptions.ts'

export class Watches implements Module {
  readonly subscriptions: Subscriptions
  readonly provides: NonNullable<Module['provides']>
  readonly #kernel: Kernel

  constructor(kernel: Kernel) {
    const { mesh, clock, client, hosting, checkOpen } = kernel.parts
    const subscriptions = new Subscriptions(kernel.parts, () => hosting().watches)
    mesh.answer(CUT, (asked) => hosting().commits.cut(asked))
    this.#kernel = kernel
    this.subscriptions = subscriptions
    this.provides = {
      watch: (target, method, args, options) => {
        const follow = subscriptions.follow.bind(subscriptions, target, client.queryOf(target, method, args))
        return new Reader({ target, method, options, clock, follow })
      },
      presence: (target, value, options, identity) => {
        checkOpen()
        const follow = subscriptions.announce.bind(subscriptions, target, checkedIdentity(identity))
        return beginPresence(value, { target, options, clock, follow })
      },
      present: (actor: ActorKey) => hosting().watches.presentAt(actor),
    }
  }

  /** Numbers of the streams of watches: those that this peer has begun, and those that it serves. */
  get streams(): Readonly<Record<'begun' | 'served', number>> {
    return { begun: this.subscriptions.size, served: this.#kernel.parts.hosting().watches.size }
  }

  /** Whether a live query here is about to show a change. */
  get isBehind(): boolean {
    return this.#kernel.parts.hosting().watches.isBehind
  }

  stop(): void {
    this.subscriptions.close()
  }
}
