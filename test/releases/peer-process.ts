// The parent's side of peer.ts.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { NodeOptions } from '../../node/index.ts'
import type { Peer } from './peer.ts'

interface Answer {
  readonly id: number
  readonly result?: unknown
  readonly error?: string
}

export class PeerProcess {
  /** Resolves when `createNode` has. Rejects with the output of a process that ends before. */
  readonly started: Promise<unknown>
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #output = ''

  constructor(options: NodeOptions) {
    const program = new URL('./peer.ts', import.meta.url)
    this.#child = fork(program, [JSON.stringify(options)], { silent: true, execArgv: [] })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (text: Buffer) => {
        this.#output += text
      })
    this.#child.on('message', ({ id, result, error }: Answer) => {
      if (error === undefined) this.#waiting.get(id)?.resolve(result)
      else this.#waiting.get(id)?.reject(new Error(`${options.name}: ${error}`))
    })
    this.#ended = once(this.#child, 'close').then(() => {
      for (const { reject } of this.#waiting.values())
        reject(new Error(`${options.name} ended: ${this.#output}`))
    })
    this.started = this.#answer()
  }

  ask<Method extends keyof Peer>(
    method: Method,
    ...args: Parameters<Peer[Method]>
  ): Promise<Awaited<ReturnType<Peer[Method]>>> {
    this.#child.send({ id: this.#waiting.size, method, args })
    return this.#answer() as Promise<Awaited<ReturnType<Peer[Method]>>>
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
