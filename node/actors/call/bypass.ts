// Notices the calls that are made in the asynchronous context of a transaction's code, and are no part of that transaction.
// They run like any other call. The note only serves an error of the transaction [bypassed-is-loud].

import { AsyncLocalStorage } from 'node:async_hooks'

export interface Bypass {
  /** Names the first such call. */
  first: string | undefined
}

const watching = new AsyncLocalStorage<Bypass>()

export const watchingForBypass = <T>(bypass: Bypass, code: () => T): T => watching.run(bypass, code)

/** For each call that belongs to no transaction. `target`: its actor, or another text for the error. */
export function noteBypass(target: string): void {
  const bypass = watching.getStore()
  if (bypass !== undefined) bypass.first ??= target
}
