// One process of a testnet's peer, as the testnet sees it: its requests, and its signals.

import { type ChildProcess, fork } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { MeshError } from '../node/api/errors.ts'
import { entryUrl } from '../node/entries.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { IN_A_BUNDLE } from '../node/peer/platform/system.ts'
import { youngGenerationFlags } from '../node/ports/heap-flags.ts'
import { compileCache } from './compile-cache.ts'
import { notForIpc, type PeerMessage } from './ipc.ts'
import { guardChild } from './orphans.ts'
import type { PeerHandlers } from './peer-process.ts'

/** A leave with the default settings, the close, and the last upload to an archive. */
const CLOSE_MS = 60_000
const DEFAULT_REQUEST_MS = 60_000

const PROGRAM = fileURLToPath(entryUrl('peer-process'))

export type PeerRequestKind = keyof PeerHandlers
export type RequestBody<K extends PeerRequestKind> = Parameters<PeerHandlers[K]>[0]
export type RequestAnswer<K extends PeerRequestKind> = Awaited<ReturnType<PeerHandlers[K]>>

interface PendingPeerRequest {
  readonly resolve: (value: never) => void
  readonly reject: (error: Error) => void
  readonly timer: NodeJS.Timeout
}

interface PeerChildInit {
  readonly peer: { readonly number: number; readonly logFile: string; logTail(): string }
  readonly serial: number
  /** It is put before the program, and must exec it. */
  readonly command: readonly string[]
  /** Gets the messages that are no answers. */
  readonly hear: (message: PeerMessage) => void
  readonly gone: (why: string) => void
}

export class PeerChild {
  readonly process: ChildProcess
  /** Counts the processes that its peer has had, from 1. */
  readonly serial: number
  /** Its node has started, and has not been asked to end. */
  isServing = false
  isFrozen = false
  readonly #init: PeerChildInit
  readonly #waiting = new Map<number, PendingPeerRequest>()
  readonly #gone = Promise.withResolvers<void>()
  #requests = 0

  constructor(init: PeerChildInit) {
    if (!existsSync(PROGRAM)) throw new MeshError('UNSUPPORTED_PLATFORM', IN_A_BUNDLE)
    this.#init = init
    this.serial = init.serial
    const log = openSync(init.peer.logFile, 'a')
    const [execPath, ...execArgv] = [...init.command, process.execPath] // without the arguments of a test runner
    this.process = fork(PROGRAM, [], {
      execPath: execPath!,
      execArgv: [...execArgv, ...youngGenerationFlags()],
      env: { ...process.env, NODE_COMPILE_CACHE: compileCache() },
      serialization: 'advanced',
      windowsHide: true, // In the background, each peer would open a console.
      stdio: ['ignore', log, log, 'ipc'],
    })
    closeSync(log)
    guardChild(this.process)
    this.process.on('message', (message: PeerMessage) => this.#receive(message))
    this.process.on('exit', (code, signal) => this.#end(signal ?? `exit code ${code}`))
    this.process.on('error', (error) => this.#end(error.message))
  }

  /** Sends SIGKILL, which also ends a frozen process. Resolves when the process is gone. */
  kill(): Promise<void> {
    this.process.kill('SIGKILL')
    return this.#gone.promise
  }

  setFrozen(isFrozen: boolean): void {
    this.process.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT')
    this.isFrozen = isFrozen
  }

  /** `leave` hands actors over first; `close` does not. */
  async stop<How extends 'leave' | 'close'>(how: How): Promise<RequestAnswer<How>> {
    this.isServing = false
    const outcome = await this.request(how, undefined, CLOSE_MS)
    await this.kill()
    return outcome
  }

  request<K extends PeerRequestKind>(
    kind: K,
    body: RequestBody<K>,
    timeoutMs: number = DEFAULT_REQUEST_MS,
  ): Promise<RequestAnswer<K>> {
    const { peer } = this.#init
    const id = ++this.#requests
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(id)
        reject(
          new Error(`peer ${peer.number} did not answer "${kind}" within ${timeoutMs} ms\n${peer.logTail()}`),
        )
      }, timeoutMs)
      this.#waiting.set(id, { resolve: resolve as (value: never) => void, reject, timer })
      try {
        this.process.send({ id, kind, body }, (error) => {
          if (error !== null) this.#settle(id)?.reject(error)
        })
      } catch (cause) {
        this.#settle(id)?.reject(notForIpc('an argument', 'no', cause))
      }
    })
  }

  #receive(message: PeerMessage): void {
    if (message.kind === 'answer') this.#settle(message.id)?.resolve(message.value as never)
    else if (message.kind === 'failure')
      this.#settle(message.id)?.reject(
        Object.assign(new ControlError(message.error), { executed: message.error.executed }),
      )
    else this.#init.hear(message)
  }

  #settle(id: number): PendingPeerRequest | undefined {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    clearTimeout(waiting?.timer)
    return waiting
  }

  #end(why: string): void {
    const { peer, gone } = this.#init
    gone(why)
    for (const id of [...this.#waiting.keys()])
      this.#settle(id)?.reject(new Error(`peer ${peer.number} ended (${why})\n${peer.logTail()}`))
    this.#gone.resolve()
  }
}
