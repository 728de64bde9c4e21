// One peer of a testnet, as the testnet sees it: a data directory, a port, and the processes on that directory, usually one.
// A peer stands for a machine, so whatever starts, ends or freezes it takes all its processes.

import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { MeshError } from '../node/api/errors.ts'
import type { LeaveOutcome } from '../node/api/node.ts'
import type { OperationEvent } from './chaos/workload.ts'
import { PeerChild, type PeerRequestKind, type RequestAnswer, type RequestBody } from './child.ts'
import type { LoadReport, PeerEvent, PeerOptions, PeerSnapshot } from './ipc.ts'

/** Starting includes joining. Longer than a node itself waits for contact and admission. */
const START_MS = 60_000
const SNAPSHOT_MS = 3_000
const LOG_TAIL_BYTES = 2_000

export const canFreeze = (): boolean => process.platform !== 'win32'

export type PeerProcessState =
  | { readonly kind: 'stopped'; readonly why: string }
  | { readonly kind: 'running' }
  | { readonly kind: 'frozen' }

type GetPeerOptions = () => Promise<Omit<PeerOptions, 'dataDir'>>

export class Peer {
  readonly number: number
  readonly dir: string
  onEvent: (event: PeerEvent) => void = () => {}
  onLoad: (report: LoadReport) => void = () => {}
  onOperation: (event: OperationEvent) => void = () => {}
  readonly #size: number
  readonly #children = new Set<PeerChild>()
  /** As the last snapshot has said. */
  #holderPid: number | undefined
  #whyStopped = 'never started'
  #peerId: string | undefined
  #addresses: readonly string[] = []
  #httpPort: number | undefined
  #starts = 0

  constructor(number: number, dir: string, processes = 1) {
    this.#size = processes
    this.number = number
    this.dir = dir
  }

  get state(): PeerProcessState {
    if (this.#children.size === 0) return { kind: 'stopped', why: this.#whyStopped }
    return { kind: this.processes.every(({ isFrozen }) => isFrozen) ? 'frozen' : 'running' }
  }
  /** @internal The holder of its data directory comes first. */
  get processes(): readonly PeerChild[] {
    const isHolder = ({ process }: PeerChild): number => Number(process.pid === this.#holderPid)
    return [...this.#children].sort((a, b) => isHolder(b) - isHolder(a))
  }
  /** @internal The number of its processes that have ended and were not replaced. */
  get missingProcesses(): number {
    return this.#size - this.#children.size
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
  /** How many processes it has had. */
  get starts(): number {
    return this.#starts
  }
  get pid(): number | undefined {
    return this.processes[0]?.process.pid
  }
  /** The output of its processes, one start after the other. */
  get logFile(): string {
    return join(this.dir, '..', `peer-${this.number}.log`)
  }

  /** The processes load their code while they wait for their options. `command` is put before their program, and must exec it. */
  async start(getOptions: GetPeerOptions, command: readonly string[] = []): Promise<PeerSnapshot> {
    if (this.#children.size > 0) throw new Error(`peer ${this.number} is running already`)
    mkdirSync(this.dir, { recursive: true, mode: 0o700 }) // synchronous: nothing may come between the check above and the children
    const [first, ...others] = Array.from({ length: this.#size }, () => this.#fork(command))
    try {
      const snapshot = await this.#startNode(first!, getOptions)
      this.#peerId = snapshot.status.peerId
      const self = snapshot.members.find((member) => member.self)
      this.#addresses = (self?.addresses ?? []).map((each) => each.replace(/\/p2p\/\w+$/, ''))
      await Promise.all(others.map((child) => this.#startNode(child, getOptions)))
      return snapshot
    } catch (error) {
      await this.kill()
      throw error
    }
  }

  /** @internal Starts one more process on its data directory. */
  async addProcess(getOptions: GetPeerOptions, command: readonly string[] = []): Promise<void> {
    const child = this.#fork(command)
    await this.#startNode(child, getOptions).catch(async (error: unknown) => {
      await child.kill()
      throw error
    })
  }

  #fork(command: readonly string[]): PeerChild {
    const child: PeerChild = new PeerChild({
      peer: this,
      serial: ++this.#starts,
      command,
      hear: (message) => {
        if (message.kind === 'event') this.onEvent(message.event)
        if (message.kind === 'load') this.onLoad(message.report)
        if (message.kind === 'operation') this.onOperation(message.event)
      },
      gone: (why) => {
        if (!this.#children.delete(child) || this.#children.size > 0) return
        this.#whyStopped = why
        this.#httpPort = undefined
      },
    })
    this.#children.add(child)
    return child
  }

  async #startNode(child: PeerChild, getOptions: GetPeerOptions): Promise<PeerSnapshot> {
    const options = await getOptions()
    if (!this.#children.has(child)) throw this.#notRunning()
    const snapshot = await child.request('start', { ...options, dataDir: this.dir }, START_MS)
    child.isServing = true
    return snapshot
  }

  async serve(actors: string): Promise<void> {
    this.#httpPort = await this.request('serve', actors)
  }

  /** @internal `leave` hands actors over first; `close` does not. Both keep the disk for the next start. */
  async stop(how: 'leave' | 'close'): Promise<LeaveOutcome | undefined> {
    const [holder, ...others] = this.processes
    if (holder === undefined) return undefined
    // As in `mesh node`, the holder goes last, because the hand-overs of the others pass through it.
    const outcomes = [...(await Promise.all(others.map((child) => child.stop(how)))), await holder.stop(how)]
    this.#whyStopped = how === 'leave' ? 'left' : 'closed'
    return how === 'leave' ? { handedOver: outcomes.every((outcome) => outcome?.handedOver) } : undefined
  }

  /** Sends SIGKILL, which also ends frozen processes. Resolves when they are gone. */
  async kill(): Promise<void> {
    await Promise.all(this.processes.map((child) => child.kill()))
  }

  freeze(): void {
    if (!canFreeze())
      throw new MeshError(
        'UNSUPPORTED_PLATFORM',
        'Windows has no signal that freezes a process. Cut the peer off or kill it instead, or run the testnet in WSL',
      )
    if (this.state.kind !== 'running') throw new Error(`peer ${this.number} is not running`)
    for (const child of this.#children) child.setFrozen(true)
  }

  thaw(): void {
    if (this.state.kind !== 'frozen') throw new Error(`peer ${this.number} is not frozen`)
    for (const child of this.#children) child.setFrozen(false)
  }

  /** Deletes its disk, so the next start makes a new peer. */
  wipe(): void {
    if (this.state.kind !== 'stopped') throw new Error(`peer ${this.number} is running`)
    rmSync(this.dir, { recursive: true, force: true })
    this.#peerId = undefined
  }

  /** Asks one process: the holder if it can answer. */
  request<K extends PeerRequestKind>(
    kind: K,
    body: RequestBody<K>,
    timeoutMs?: number,
  ): Promise<RequestAnswer<K>> {
    const { processes } = this
    const child = processes.find(({ isServing, isFrozen }) => isServing && !isFrozen) ?? processes[0]
    return child?.request(kind, body, timeoutMs) ?? Promise.reject(this.#notRunning())
  }

  /** @internal Asks all its processes. */
  async requestAll<K extends PeerRequestKind>(
    kind: K,
    body: RequestBody<K>,
    timeoutMs?: number,
  ): Promise<void> {
    if (this.#children.size === 0) throw this.#notRunning()
    await Promise.all(this.processes.map((child) => child.request(kind, body, timeoutMs)))
  }

  #notRunning(): Error {
    const lastWords = this.#whyStopped.startsWith('exit code') ? `\n${this.logTail()}` : ''
    return new Error(`peer ${this.number} is not running (${this.#whyStopped})${lastWords}`)
  }

  async snapshot(): Promise<PeerSnapshot> {
    const snapshot = await this.request('snapshot', undefined, SNAPSHOT_MS)
    this.#holderPid = snapshot.status.processes?.[0]?.pid
    return snapshot
  }

  /** The last lines of its output. */
  logTail(): string {
    if (!existsSync(this.logFile)) return ''
    return readFileSync(this.logFile, 'utf8').slice(-LOG_TAIL_BYTES)
  }

  copyLog(dir: string): void {
    if (existsSync(this.logFile)) copyFileSync(this.logFile, join(dir, basename(this.logFile)))
  }
}
