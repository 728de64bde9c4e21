// The parent's side of peer.ts.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { PATIENT } from './app.ts'
import type { Setup } from './peer.ts'

interface Message {
  readonly id?: number
  readonly result?: unknown
  readonly error?: string
  readonly stopped?: string
}

export class PeerProcess {
  /** Resolves when `createNode` has. */
  readonly started: Promise<unknown>
  /** The names of the pieces of work that stand still. */
  readonly stopped = new Set<string>()
  output = ''
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()

  constructor(setup: Setup) {
    this.#child = fork(new URL('./peer.ts', import.meta.url), [JSON.stringify(setup)], {
      silent: true,
      execArgv: [],
    })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (text: Buffer) => {
        this.output += text
      })
    this.#child.on('message', ({ id = -1, result, error, stopped }: Message) => {
      if (stopped !== undefined) this.stopped.add(stopped)
      else if (error === undefined) this.#waiting.get(id)?.resolve(result)
      else this.#waiting.get(id)?.reject(new Error(error))
    })
    this.#ended = once(this.#child, 'close').then(() => {
      for (const { reject } of this.#waiting.values()) reject(new Error(`the peer has ended: ${this.output}`))
    })
    this.started = this.#answer()
  }

  /** Calls the function at `path` below the `requests` of peer.ts. */
  ask<Result>(path: string, ...args: unknown[]): Promise<Result> {
    this.#child.send({ id: this.#waiting.size, path, args })
    return this.#answer() as Promise<Result>
  }

  call<Result>(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[] = [],
    options = {},
  ): Promise<Result> {
    return this.ask('node.call', type, name, method, args, { ...PATIENT, ...options })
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
