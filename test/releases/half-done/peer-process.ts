// The parent's side of peer.ts.

import { Remote } from '../remote.ts'
import { PATIENT } from './app.ts'
import type { Setup } from './peer.ts'

/** It is `serving` once `createNode` has resolved. Its `told` has the names of the pieces of work that stand still. */
export class PeerProcess extends Remote<{ at(path: string, ...args: unknown[]): unknown }> {
  constructor(setup: Setup) {
    super(new URL('./peer.ts', import.meta.url), [JSON.stringify(setup)])
  }

  /** Calls the function at `path` below the `requests` of peer.ts. */
  at<Result>(path: string, ...args: unknown[]): Promise<Result> {
    return this.ask('at', path, ...args) as Promise<Result>
  }

  call<Result>(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[] = [],
    options = {},
  ): Promise<Result> {
    return this.at('node.call', type, name, method, args, { ...PATIENT, ...options })
  }
}
