// Watches the requests that go through the node beside a transaction or a read. They join neither, so no throw undoes them.
//
// A transfer calls a helper that was not given `tx`, and that collects a fee through the node. The transfer throws, and the fee
// would stay. So the fee is refused. With `outside`, it is meant to stay, but a second attempt would collect it again.
//
// The evidence is the asynchronous context. A batcher also runs the requests of strangers in that context, so a request that is
// noticed here is never made a member: the stranger would get an answer, and then lose his write. A refusal tells him the truth.
//
// - [node-write-is-refused] While the code of a transaction or a read runs, a write through the node in its asynchronous context
//   is refused before it leaves, unless it is made in `outside`. Once that code has ended, its timers belong to the app.
// - [refusal-fails-call] That transaction or read then fails, even if its code catches the error.
// - [bypassed-is-loud] Code that has made no request through its transaction, while it has read through the node, fails with advice.
// - [write-beside-forbids-retry] An attempt that has written in `outside` is not repeated. Its transaction fails with advice instead.

import { AsyncLocalStorage } from 'node:async_hooks'
import { MeshError } from './errors.ts'
import { type RunningCall, runAs, runningCall } from './running-call.ts'

const watching = new AsyncLocalStorage<Bypass | undefined>()

/** Watches one run of a function or a method in a transaction. */
export class Bypass {
  /** The code has made a request through its transaction. */
  hasJoined = false
  /** The target of the first write beside the transaction. */
  written: string | undefined
  /** The run that may change nothing through the node. Undefined for `outside`, and for a transaction of Better Auth. */
  call: RunningCall | undefined
  #isOutside = false
  #firstTarget: string | undefined
  /** Watches the code that has started this code. A retry of that code would repeat the writes here, too. */
  #outer: Bypass | undefined

  /** Whether any `Bypass` watches the running code. */
  static get isWatching(): boolean {
    return watching.getStore() !== undefined
  }

  /** The open transaction or read that refuses a write of the running code through the node [node-write-is-refused]. */
  static get refusing(): RunningCall | undefined {
    for (let each = watching.getStore(); each !== undefined && !each.#isOutside; each = each.#outer)
      if (each.call?.open) return each.call
    const call = runningCall()
    return call?.isRead ? call : undefined
  }

  /** Throws BAD_STATE_CHANGE if the running code may not make the write with this `title` through the node. */
  static checkWrite(title: string): void {
    const call = Bypass.refusing
    if (call !== undefined) throw call.refuseWrite(title)
  }

  /** Call it for each request that belongs to no transaction. `target` names the callee in errors. */
  static note(target: string, kind: 'read' | 'write'): void {
    const innermost = watching.getStore()
    if (innermost === undefined) return
    innermost.#firstTarget ??= target
    if (kind === 'read') return
    for (let each: Bypass | undefined = innermost; each !== undefined; each = each.#outer)
      each.written ??= target
  }

  /** The public `outside` (current-call.ts). The writes of `work` still forbid the retry of the running transaction. */
  static outside<T>(work: () => T): T {
    const inner = new Bypass()
    inner.#isOutside = true
    inner.#outer = watching.getStore()
    return runAs(undefined, () => (inner.#outer === undefined ? work() : inner.watch(work)))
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
    if (this.call?.refusal) return this.call.refusal // [refusal-fails-call]
    if (this.hasJoined || this.#firstTarget === undefined) return undefined
    return new MeshError(
      'BAD_INPUT',
      `nothing was done through this transaction, but ${this.#firstTarget} was called beside it, and such calls are no part of it. Take references from tx.actor in node.transaction(async (tx) => …), and from this.context.actor in a method`,
      cause === undefined ? {} : { cause },
    )
  }
}
