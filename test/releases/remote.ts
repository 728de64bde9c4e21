// A program in a process of its own, whose functions a test calls. Two releases of actor-mesh cannot share a process, and a
// test has to kill them.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { flushCompileCache } from 'node:module'

type Requests = Record<string, (...args: never[]) => unknown>

interface Reply {
  readonly id: number
  readonly result?: unknown
  readonly error?: { readonly code: string | undefined; readonly message: string }
}

/** The test's side. */
export class Remote<Offered extends Requests> {
  /** All that the program has printed. */
  output = ''
  /** What the program has passed to {@link tell}. */
  readonly told: string[] = []
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #serving = Promise.withResolvers<unknown>()
  readonly #waiting = new Map([[0, this.#serving]])

  /** `command` is put before Node.js, and must exec it. */
  constructor(
    program: URL,
    args: readonly string[],
    env: NodeJS.ProcessEnv = {},
    command: readonly string[] = [],
  ) {
    const words = [...command, process.execPath]
    const [execPath, ...execArgv] = words
    const options = { silent: true, execPath, execArgv, env: { ...process.env, ...env } }
    this.#child = fork(program, args, { ...options, serialization: 'advanced' })
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (text: Buffer) => {
        this.output += text
      })
    this.#child.on('message', (message: Reply | string) => {
      if (typeof message === 'string') return void this.told.push(message)
      const { resolve, reject } = this.#waiting.get(message.id)!
      if (message.error === undefined) resolve(message.result)
      else reject(Object.assign(new Error(message.error.message), message.error))
    })
    this.#serving.promise.catch(() => {}) // The next request reports it.
    this.#ended = once(this.#child, 'close').then(() => {
      for (const { reject } of this.#waiting.values())
        reject(new Error(`the process has ended: ${this.output}`))
    })
  }

  /** Resolves when the program has called {@link serve}. */
  get serving(): Promise<unknown> {
    return this.#serving.promise
  }

  /** Rejects with the code and the message of the function's error. */
  async ask<Name extends keyof Offered>(
    name: Name,
    ...args: Parameters<Offered[Name]>
  ): Promise<Awaited<ReturnType<Offered[Name]>>> {
    await this.serving
    const id = this.#waiting.size
    const answer = Promise.withResolvers<unknown>()
    this.#waiting.set(id, answer)
    this.#child.send({ id, name, args }, (error) => error && answer.reject(error))
    return (await answer.promise) as Awaited<ReturnType<Offered[Name]>>
  }

  freeze(): void {
    this.#child.kill('SIGSTOP')
  }

  thaw(): void {
    this.#child.kill('SIGCONT')
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#ended
  }
}

/** The program's side. The process ends with its parent. */
export function serve(requests: Requests): void {
  process.on('message', async ({ id, name, args }: { id: number; name: string; args: never[] }) => {
    try {
      process.send!({ id, result: await requests[name]!(...args) } satisfies Reply)
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      process.send!({ id, error: { code, message } } satisfies Reply)
    }
    if (id === 1) flushCompileCache() // Node.js does this only when a process ends by itself.
  })
  process.on('disconnect', () => process.exit())
  process.send!({ id: 0 } satisfies Reply)
}

/** Adds a note to {@link Remote.told}. */
export function tell(note: string): void {
  process.send!(note)
}
