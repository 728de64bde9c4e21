// Notices code that means to be a transaction, but takes its references from the node, whose calls never join one.
//
// - [bypassed-is-loud] Code that has made no request through its transaction, while calls of the node were made in its
//   asynchronous context, fails with advice. Those calls stand and are never refused, because they may be a stranger's.

import { AsyncLocalStorage } from 'node:async_hooks'
import { BadInputError } from '../../api/errors.ts'

const watching = new AsyncLocalStorage<Bypass>()

/** For one run of a function or a method in a transaction. */
export class Bypass {
  /** The code has made a request through its transaction. */
  hasJoined = false
  #firstTarget: string | undefined

  /** For each call that belongs to no method and no transaction. `target`: its actor, or another text for the error. */
  static note(target: string): void {
    const bypass = watching.getStore()
    if (bypass !== undefined) bypass.#firstTarget ??= target
  }

  watch<T>(code: () => T): T {
    return watching.run(this, code)
  }

  /** The error that replaces the outcome of the code, if any. `cause`: what the code has thrown. */
  error(cause?: unknown): Error | undefined {
    if (this.hasJoined || this.#firstTarget === undefined) return undefined
    return new BadInputError(
      `nothing was done through this transaction, but ${this.#firstTarget} was called beside it, and such calls take effect by themselves. Take references from tx.actor in node.transaction(async (tx) => …), and from this.context.actor in a method`,
      cause === undefined ? {} : { cause },
    )
  }
}
