// The parent's side of peer.ts.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { NodeStatus } from '../../../node/api/admin.ts'
import { installed, PRESENT } from '../installed.ts'
import { type Code, pathIn } from './dialect.ts'
import type { Requests } from './peer.ts'

interface Message {
  readonly id?: number
  readonly result?: unknown
  readonly error?: { readonly code: string; readonly message: string }
  readonly paused?: string
}

export class PeerProcess {
  readonly code: Code
  /** The trainers that wait for ever in this process. */
  readonly paused: string[] = []
  output = ''
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()

  private constructor(code: Code, child: ChildProcess) {
    this.code = code
    this.#child = child
    for (const stream of [child.stdout!, child.stderr!])
      stream.on('data', (text: Buffer) => {
        this.output += text
      })
    child.on('message', ({ id = -1, result, error, paused }: Message) => {
      if (paused !== undefined) this.paused.push(paused)
      if (error === undefined) this.#waiting.get(id)?.resolve(result)
      else this.#waiting.get(id)?.reject(Object.assign(new Error(error.message), error))
    })
    this.#ended = once(child, 'close').then(() => {
      for (const { reject } of this.#waiting.values())
        reject(new Error(`the process has ended: ${this.output}`))
    })
  }

  /** Resolves when the process has loaded the code. It runs no peer yet. */
  static async of(code: Code, env: NodeJS.ProcessEnv): Promise<PeerProcess> {
    const folder = code === 'present' ? PRESENT : await installed(code)
    const child = fork(new URL('./peer.ts', import.meta.url), [folder, code], {
      silent: true,
      serialization: 'advanced',
      execArgv: [],
      env: { ...process.env, ...env },
    })
    const made = new PeerProcess(code, child)
    await made.#answer()
    return made
  }

  ask<Name extends keyof Requests>(
    name: Name,
    ...args: Parameters<Requests[Name]>
  ): Promise<Awaited<ReturnType<Requests[Name]>>> {
    const id = this.#waiting.size
    const answer = this.#answer()
    this.#child.send({ id, name, args }, (error) => error && this.#waiting.get(id)?.reject(error))
    return answer as Promise<Awaited<ReturnType<Requests[Name]>>>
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

  freeze(): void {
    this.#child.kill('SIGSTOP')
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#ended
  }

  #answer(): Promise<unknown> {
    const answer = Promise.withResolvers()
    this.#waiting.set(this.#waiting.size, answer)
    return answer.promise
  }
}
