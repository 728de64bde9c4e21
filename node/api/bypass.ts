// Notices the calls that go through the node beside a transaction. They never join it, so they are not undone with an attempt.
//
// A transfer calls a helper that was not given `tx`, and that collects a fee through the node. Another transfer aborts the attempt.
// A second attempt would collect the fee again.
//
// The evidence is the asynchronous context. A batcher also runs the requests of strangers in that context, so a call that is
// noticed here is never refused, and never made a member. Only the transaction fails.
//
// - [bypassed-is-loud] Code that has made no request through its transaction, while calls of the node were made in its
//   asynchronous context, fails with advice.
// - [write-beside-forbids-retry] An attempt in whose asynchronous context the node has written is not repeated. Its transaction
//   fails with advice instead.

import { AsyncLocalStorage } from 'node:async_hooks'
import { MeshError } from './errors.ts'
import { outside } from './running-call.ts'

const watching = new AsyncLocalStorage<Bypass | undefined>()

/** Watches one run of a function or a method in a transaction. */
export class Bypass {
  /** The code has made a request through its transaction. */
  hasJoined = false
  /** The target of the first write beside the transaction. */
  written: string | undefined
  #firstTarget: string | undefined
  /** Watches the code that has started this code. A retry of that code would repeat the writes here, too. */
  #outer: Bypass | undefined

  /** Call it for each request that belongs to no transaction. `target` names the callee in errors. */
  static note(target: string, kind: 'read' | 'write'): void {
    const innermost = watching.getStore()
    if (innermost === undefined) return
    innermost.#firstTarget ??= target
    if (kind === 'read') return
    for (let each: Bypass | undefined = innermost; each !== undefined; each = each.#outer)
      each.written ??= target
  }

  /** Like `outside`, but the writes of `work` still forbid the retry of the running transaction. */
  static outside<T>(work: () => T): T {
    const inner = new Bypass()
    inner.#outer = watching.getStore()
    return outside(() => (inner.#outer === undefined ? work() : inner.watch(work)))
  }

  /** For writes that do no harm when they are repeated. */
  static ignoring<T>(work: () => T): T {
    return watching.run(undefined, work)
  }

  /** For a method, whose asynchronous context is new. */
  watch<T>(code: () => T): T {
    return watching.run(this, code)
  }

  /** For a function, which may run inside another transaction's code. */
  async watchFunction<T>(code: () => T): Promise<Awaited<T>> {
    this.#outer = watching.getStore()
    try {
      return await this.watch(code)
    } finally {
      this.#outer = undefined // A timer of the function may begin the next transaction, and the chain would grow for ever.
    }
  }

  /** The error that replaces the outcome of the code, if any [bypassed-is-loud]. `cause`: what the code has thrown. */
  error(cause?: unknown): Error | undefined {
    if (this.hasJoined || this.#firstTarget === undefined) return undefined
    return new MeshError(
      'BAD_INPUT',
      `nothing was done through this transaction, but ${this.#firstTarget} was called beside it, and such calls take effect by themselves. Take references from tx.actor in node.transaction(async (tx) => …), and from this.context.actor in a method`,
      cause === undefined ? {} : { cause },
    )
  }
}
