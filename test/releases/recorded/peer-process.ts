// The parent's side of peer.ts.

import type { NodeStatus } from '../../../node/api/admin.ts'
import { installed, PRESENT } from '../installed.ts'
import { Remote } from '../remote.ts'
import { type Code, pathIn } from './dialect.ts'
import type { Requests } from './peer.ts'

/** Its `told` has the work that waits for ever in this process. */
export class PeerProcess extends Remote<Requests> {
  readonly code: Code

  private constructor(code: Code, folder: string, env: NodeJS.ProcessEnv) {
    super(new URL('./peer.ts', import.meta.url), [folder, code], env)
    this.code = code
  }

  /** Resolves when the process has loaded the code. It runs no peer yet. */
  static async of(code: Code, env: NodeJS.ProcessEnv): Promise<PeerProcess> {
    const made = new PeerProcess(code, code === 'present' ? PRESENT : await installed(code), env)
    await made.serving
    return made
  }

  /** Calls a method of the node, which `path` names as in the present API. */
  node<Result = unknown>(path: string, ...args: unknown[]): Promise<Result> {
    return this.ask('node', pathIn(this.code, path), ...args) as Promise<Result>
  }

  /** `actor`: `Type/name`. */
  call<Result = unknown>(
    actor: string,
    method: string,
    args: readonly unknown[] = [],
    options = {},
  ): Promise<Result> {
    return this.node('call', ...actor.split('/'), method, args, { timeoutMs: 60_000, ...options })
  }

  status(): Promise<NodeStatus> {
    return this.node('admin.status')
  }
}
