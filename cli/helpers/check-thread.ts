// Runs a release for `mesh check` in a thread (check-main.ts). So the command outlives code that hangs, exits or fills the
// heap, and can name the actor. The thread says which one it is about to try.

import { Worker } from 'node:worker_threads'
import type { ActorKey } from '../../mesh/ids.ts'
import { entryUrl } from '../../node/entries.ts'
import type { Outline, ReleaseProblem, ReleaseTrial } from '../../node/modules/release-check/index.ts'
import { ControlError, type WireError } from '../../node/ops/control/wire.ts'
import { ActorsModuleError } from './errors.ts'

export interface ReleaseStart {
  readonly module: string
  /** How errors call the module. */
  readonly flag: string
  readonly cwd: string
  /** The types to check; all if it is empty. */
  readonly only: readonly string[]
}

export interface StatesToTry {
  /** A file. */
  readonly backup: { readonly url: string; readonly key?: string }
  /** For temporary files. */
  readonly directory: string
}

export type FromRelease =
  | { readonly t: 'loaded'; readonly outline: Outline }
  | { readonly t: 'head'; readonly at: number; readonly problems: readonly ReleaseProblem[] }
  | { readonly t: 'reading' }
  | { readonly t: 'trying'; readonly actor: ActorKey }
  | { readonly t: 'tried'; readonly trial: ReleaseTrial }
  | { readonly t: 'done' }
  | { readonly t: 'failed'; readonly error: WireError }

/** The code of the release has ended its thread, or blocks it. */
export interface ReleaseCrash {
  /** Undefined if no actor was being tried. */
  readonly actor: ActorKey | undefined
  /** Follows "the release". */
  readonly why: string
}

type Listener = (message: FromRelease) => void

export class ReleaseThread {
  readonly #start: ReleaseStart
  readonly #timeoutMs: number
  readonly #worker: Worker
  /** Resolves with the reason once the thread has ended, after all its messages. */
  readonly #ended: Promise<string>

  /** `print` gets what the release writes, which must not get between the lines of a report. */
  constructor(start: ReleaseStart, timeoutMs: number, print: (text: string) => void) {
    this.#start = start
    this.#timeoutMs = timeoutMs
    const worker = new Worker(new URL(entryUrl('check')), { workerData: start, stdout: true, stderr: true })
    for (const output of [worker.stdout, worker.stderr]) output.setEncoding('utf8').on('data', print)
    this.#worker = worker
    this.#ended = new Promise((resolve) => {
      let why: string | undefined
      worker.on('error', (error) => {
        why ??= `has crashed: ${error}`
      })
      worker.on('exit', (code) => resolve(why ?? `has ended the process, with exit code ${code}`))
    })
  }

  /** Call it at once. Rejects if no peer would start with the module. */
  async load(): Promise<Outline> {
    let outline: Outline = []
    const crash = await this.#until('loaded', (message) => {
      if (message.t === 'loaded') outline = message.outline
    })
    if (crash === undefined) return outline
    throw new ActorsModuleError(`${this.#start.flag}: ${this.#start.module} fails to load: it ${crash.why}`)
  }

  /** Resolves with undefined if all actors were tried. Rejects if the states cannot be read. */
  try(states: StatesToTry, listener: Listener): Promise<ReleaseCrash | undefined> {
    this.#worker.postMessage(states)
    return this.#until('done', listener)
  }

  /** Does not wait, because a thread that is stuck outside of JavaScript never ends. */
  end(): void {
    void this.#worker.terminate()
    this.#worker.unref()
  }

  #until(last: FromRelease['t'], listener: Listener): Promise<ReleaseCrash | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<ReleaseCrash | undefined>()
    let actor: ActorKey | undefined
    const why = `has not gone on for ${this.#timeoutMs} ms. If it is only slow, raise --timeout`
    const timer = setTimeout(() => resolve({ actor, why }), this.#timeoutMs)
    const hear: Listener = (message) => {
      timer.refresh()
      actor = message.t === 'trying' ? message.actor : undefined
      try {
        if (message.t === 'failed') throw new ControlError(message.error)
        listener(message)
        if (message.t === last) resolve(undefined)
      } catch (error) {
        reject(error)
      }
    }
    this.#worker.on('message', hear)
    void this.#ended.then((why) => resolve({ actor, why }))
    return promise.finally(() => {
      clearTimeout(timer)
      this.#worker.off('message', hear)
    })
  }
}
