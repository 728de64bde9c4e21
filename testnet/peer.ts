// One peer of a testnet, as the testnet sees it: a data directory, a port, and a child process that may be running,
// frozen or gone.

import { type ChildProcess, fork } from 'node:child_process'
import { closeSync, copyFileSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UnsupportedPlatformError } from '../node/api/errors.ts'
import type { LeaveOutcome } from '../node/api/node.ts'
import { entryUrl } from '../node/entries.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { IN_A_BUNDLE } from '../node/peer/platform/system.ts'
import { youngGenerationFlags } from '../node/ports/young-generation.ts'
import type { OperationEvent } from './chaos/workload.ts'
import { compileCache } from './compile-cache.ts'
import {
  type LoadReport,
  notForIpc,
  type PeerEvent,
  type PeerMessage,
  type PeerOptions,
  type PeerSnapshot,
} from './ipc.ts'
import { guardChild } from './orphans.ts'
import type { PeerHandlers } from './peer-process.ts'

/** Starting includes joining. Longer than a node itself waits for contact and admission. */
const START_MS = 60_000
const CLOSE_MS = 30_000
const SNAPSHOT_MS = 3_000
const DEFAULT_REQUEST_MS = 60_000
const LOG_TAIL_BYTES = 2_000

const PROGRAM = fileURLToPath(entryUrl('peer-process'))

export const canFreeze = (): boolean => process.platform !== 'win32'

export type PeerProcessState =
  | { readonly kind: 'stopped'; readonly why: string }
  | { readonly kind: 'running'; readonly child: ChildProcess }
  | { readonly kind: 'frozen'; readonly child: ChildProcess }

interface PendingPeerRequest {
  readonly resolve: (value: never) => void
  readonly reject: (error: Error) => void
  readonly timer: NodeJS.Timeout
}

export class Peer {
  readonly number: number
  readonly dir: string
  onEvent: (event: PeerEvent) => void = () => {}
  onLoad: (report: LoadReport) => void = () => {}
  onOperation: (event: OperationEvent) => void = () => {}
  #state: PeerProcessState = { kind: 'stopped', why: 'never started' }
  #peerId: string | undefined
  #addresses: readonly string[] = []
  #httpPort: number | undefined
  #starts = 0
  #requests = 0
  readonly #waiting = new Map<number, PendingPeerRequest>()

  constructor(number: number, dir: string) {
    this.number = number
    this.dir = dir
  }

  get state(): PeerProcessState {
    return this.#state
  }
  /** Undefined before the first start. A start with a wiped disk gives it another ID. */
  get peerId(): string | undefined {
    return this.#peerId
  }
  /** Its addresses, which stay the same through restarts. */
  get addresses(): readonly string[] {
    return this.#addresses
  }
  /** The port of its gateway, while it serves one. */
  get httpPort(): number | undefined {
    return this.#httpPort
  }
  /** How often it was started. */
  get starts(): number {
    return this.#starts
  }
  get pid(): number | undefined {
    return this.#state.kind === 'stopped' ? undefined : this.#state.child.pid
  }
  /** The output of its processes, one start after the other. */
  get logFile(): string {
    return join(this.dir, '..', `peer-${this.number}.log`)
  }

  /** The process loads its code while it waits for its options. `command` is put before its program, and must exec it. */
  async start(
    getOptions: () => Promise<Omit<PeerOptions, 'dataDir'>>,
    command: readonly string[] = [],
  ): Promise<PeerSnapshot> {
    if (this.#state.kind !== 'stopped') throw new Error(`peer ${this.number} is running already`)
    if (!existsSync(PROGRAM)) throw new UnsupportedPlatformError(IN_A_BUNDLE)
    mkdirSync(this.dir, { recursive: true, mode: 0o700 }) // synchronous: nothing may come between the check above and the child
    const log = openSync(this.logFile, 'a')
    const [execPath, ...execArgv] = [...command, process.execPath] // without the arguments of a test runner
    const child = fork(PROGRAM, [], {
      execPath: execPath!,
      execArgv: [...execArgv, ...youngGenerationFlags()],
      env: { ...process.env, NODE_COMPILE_CACHE: compileCache() },
      serialization: 'advanced',
      windowsHide: true, // In the background, each peer would open a console.
      stdio: ['ignore', log, log, 'ipc'],
    })
    closeSync(log)
    guardChild(child)
    this.#starts += 1
    this.#state = { kind: 'running', child }
    child.on('message', (message: PeerMessage) => this.#receive(message))
    child.on('exit', (code, signal) => this.#gone(child, signal ?? `exit code ${code}`))
    child.on('error', (error) => this.#gone(child, error.message))
    try {
      const options = await getOptions()
      const snapshot = await this.request('start', { ...options, dataDir: this.dir }, START_MS)
      this.#peerId = snapshot.status.peerId
      const self = snapshot.members.find((member) => member.self)
      this.#addresses = (self?.addresses ?? []).map((each) => each.replace(/\/p2p\/\w+$/, ''))
      return snapshot
    } catch (error) {
      await this.kill()
      throw error
    }
  }

  async serve(actors: string): Promise<void> {
    this.#httpPort = await this.request('serve', actors)
  }

  /** @internal `leave` hands actors over first; `close` does not. Both keep the disk for the next start. */
  async stop(how: 'leave' | 'close'): Promise<LeaveOutcome | undefined> {
    if (this.#state.kind === 'stopped') return undefined
    const outcome = await this.request(how, undefined, CLOSE_MS)
    await this.kill()
    this.#state = { kind: 'stopped', why: how === 'leave' ? 'left' : 'closed' }
    return outcome
  }

  /** Sends SIGKILL, which also ends a frozen process. Resolves when the process is gone. */
  kill(): Promise<void> {
    const state = this.#state
    if (state.kind === 'stopped') return Promise.resolve()
    return new Promise((resolve) => {
      state.child.once('exit', () => resolve())
      state.child.kill('SIGKILL')
    })
  }

  freeze(): void {
    if (!canFreeze())
      throw new UnsupportedPlatformError(
        'Windows has no signal that freezes a process. Cut the peer off or kill it instead, or run the testnet in WSL',
      )
    if (this.#state.kind !== 'running') throw new Error(`peer ${this.number} is not running`)
    this.#state.child.kill('SIGSTOP')
    this.#state = { kind: 'frozen', child: this.#state.child }
  }

  thaw(): void {
    if (this.#state.kind !== 'frozen') throw new Error(`peer ${this.number} is not frozen`)
    this.#state.child.kill('SIGCONT')
    this.#state = { kind: 'running', child: this.#state.child }
  }

  /** Deletes its disk, so the next start makes a new peer. */
  wipe(): void {
    if (this.#state.kind !== 'stopped') throw new Error(`peer ${this.number} is running`)
    rmSync(this.dir, { recursive: true, force: true })
    this.#peerId = undefined
  }

  request<K extends keyof PeerHandlers>(
    kind: K,
    body: Parameters<PeerHandlers[K]>[0],
    timeoutMs: number = DEFAULT_REQUEST_MS,
  ): Promise<Awaited<ReturnType<PeerHandlers[K]>>> {
    const state = this.#state
    if (state.kind === 'stopped') {
      const lastWords = state.why.startsWith('exit code') ? `\n${this.logTail()}` : ''
      return Promise.reject(new Error(`peer ${this.number} is not running (${state.why})${lastWords}`))
    }
    this.#requests += 1
    const id = this.#requests
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(id)
        reject(
          new Error(`peer ${this.number} did not answer "${kind}" within ${timeoutMs} ms\n${this.logTail()}`),
        )
      }, timeoutMs)
      this.#waiting.set(id, { resolve: resolve as (value: never) => void, reject, timer })
      try {
        state.child.send({ id, kind, body }, (error) => {
          if (error !== null) this.#settle(id)?.reject(error)
        })
      } catch (cause) {
        this.#settle(id)?.reject(notForIpc('an argument', 'no', cause))
      }
    })
  }

  snapshot(): Promise<PeerSnapshot> {
    return this.request('snapshot', undefined, SNAPSHOT_MS)
  }

  /** The last lines of its output. */
  logTail(): string {
    if (!existsSync(this.logFile)) return ''
    return readFileSync(this.logFile, 'utf8').slice(-LOG_TAIL_BYTES)
  }

  copyLog(dir: string): void {
    if (existsSync(this.logFile)) copyFileSync(this.logFile, join(dir, basename(this.logFile)))
  }

  #receive(message: PeerMessage): void {
    switch (message.kind) {
      case 'answer':
        this.#settle(message.id)?.resolve(message.value as never)
        break
      case 'failure':
        this.#settle(message.id)?.reject(
          Object.assign(new ControlError(message.error), { executed: message.error.executed }),
        )
        break
      case 'event':
        this.onEvent(message.event)
        break
      case 'load':
        this.onLoad(message.report)
        break
      case 'operation':
        this.onOperation(message.event)
        break
    }
  }

  #settle(id: number): PendingPeerRequest | undefined {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    clearTimeout(waiting?.timer)
    return waiting
  }

  #gone(child: ChildProcess, why: string): void {
    if (this.#state.kind === 'stopped' || this.#state.child !== child) return
    this.#state = { kind: 'stopped', why }
    this.#httpPort = undefined
    for (const id of [...this.#waiting.keys()]) {
      this.#settle(id)?.reject(new Error(`peer ${this.number} ended (${why})\n${this.logTail()}`))
    }
  }
}
