// A store in its own process, which the acceptance suite can kill. For a power failure, the suite also cuts its files
// down to their synced part.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import type { StoreHardState } from '../../mesh-types.ts'
import { HypercoreLogs } from '../hypercore-logs.ts'
import type { LogStore } from '../port.ts'
import type { CrashableDisk } from './conformance-model.ts'
import { growingFiles, lastingPath, losePower, sizeOf } from './watched-disk.ts'

type Method = Exclude<keyof LogStore, 'hardState' | 'repairs'>

export interface StoreRequest {
  readonly id: number
  readonly method: Method
  readonly args: readonly unknown[]
}
export type StoreAnswer =
  | {
      readonly kind: 'open'
      readonly hardState: StoreHardState
      readonly repairs: unknown
    }
  | { readonly kind: 'synced'; readonly path: string; readonly bytes: number }
  | { readonly kind: 'done'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'failed'; readonly id: number; readonly code: string; readonly text: string }

const PROGRAM = fileURLToPath(new URL('./store-process.ts', import.meta.url))
const METHODS: readonly Method[] = [
  'createLog',
  'append',
  'ingest',
  'length',
  'hash',
  'read',
  'prove',
  'verify',
  'sync',
  'purge',
  'moveToFile',
  'persist',
  'drop',
  'close',
]

interface Waiting {
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
}

export class RemoteDisk implements CrashableDisk {
  readonly #directory: string
  readonly #safe = new Map<string, number>()
  #process: ChildProcess | undefined

  constructor(directory: string) {
    this.#directory = directory
  }

  async open(): Promise<LogStore> {
    const child = fork(PROGRAM, [this.#directory], {
      execArgv: [],
      serialization: 'advanced',
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    this.#process = child
    const waiting = new Map<number, Waiting>()
    const opened = new Promise<StoreAnswer & { kind: 'open' }>((resolve, reject) => {
      child.once('exit', () => reject(new Error(`the process with ${this.#directory} ended`)))
      child.on('message', (answer: StoreAnswer) => {
        if (answer.kind === 'open') return resolve(answer)
        if (answer.kind === 'synced') return void this.#safe.set(answer.path, answer.bytes)
        const { resolve: done, reject: failed } = waiting.get(answer.id)!
        waiting.delete(answer.id)
        if (answer.kind === 'done') done(answer.value)
        else failed(Object.assign(new Error(answer.text), { code: answer.code }))
      })
    })
    const { hardState, repairs } = await opened
    expect(repairs, 'a crash is no damage').toEqual([])
    let next = 0
    const ask = (method: Method, args: readonly unknown[]) =>
      new Promise<unknown>((resolve, reject) => {
        const id = next++
        waiting.set(id, { resolve, reject })
        child.send({ id, method, args } satisfies StoreRequest)
      })
    const methods = METHODS.map((method) => {
      const call = (...args: readonly unknown[]) => ask(method, args)
      return [
        method,
        method === 'close' ? () => call().then(() => this.#ended(child, () => child.disconnect())) : call,
      ]
    })
    return { hardState, ...Object.fromEntries(methods) } as LogStore
  }

  async crash({ power, survives }: { readonly power: boolean; readonly survives: number }): Promise<void> {
    const child = this.#process!
    await this.#ended(child, () => child.kill('SIGKILL'))
    if (!power) return
    await losePower(this.#directory, (path) => this.#safe.get(lastingPath(path)) ?? 0, survives)
    for (const path of (await growingFiles(this.#directory)).flat())
      this.#safe.set(lastingPath(path), await sizeOf(path))
  }

  async logs(): Promise<number> {
    await (await this.open()).close()
    const logs = await HypercoreLogs.open(join(this.#directory, 'logs'), {})
    const pairs = await logs.storedKeyPairs()
    await logs.close()
    return pairs.length
  }

  async #ended(child: ChildProcess, end: () => void): Promise<void> {
    const exit = once(child, 'exit')
    end()
    await exit
  }
}
