// Requests to a running node over its control socket. Errors are ControlErrors with the node's code.

import type { ExpelOptions, InviteOptions, RotateOptions } from '../api/membership.ts'
import { ControlSocket } from './socket.ts'
import {
  type CallRequest,
  type ControlMethods,
  type ControlRoute,
  errorFromWire,
  type ForkRequest,
  type HistoryRequest,
  KV_WATCH_ROUTE,
  type KvWatchLine,
  type KvWatchRequest,
} from './wire.ts'

/** A healthy node answers from memory. If it takes longer, it is stopped, or its machine is overloaded. */
const ANSWER_MS = 10_000
/** The hand-over of actors waits for other peers. */
const LEAVE_MS = 60_000
/** Every keeper has time to answer, and then every boot is recovered. */
const GIVE_UP_MS = 90_000
/** The node's own deadline fires first and says more. */
const CALL_MARGIN_MS = 5_000
const DEFAULT_CALL_MS = 30_000
/** Enough for a hundred gigabytes. */
const COPY_MS = 6 * 3600_000
/** Longer than a usual failover. */
const SLOW_MS = 3000

export class ControlClient {
  readonly #socket: ControlSocket
  readonly #onSlow: () => void

  /** `onSlow` is called for each order to the node that has no answer after three seconds. */
  constructor(dataDir: string, onSlow: () => void = () => {}) {
    this.#onSlow = onSlow
    this.#socket = new ControlSocket(dataDir, {
      what: `the node in ${dataDir}`,
      notRunning: `no node is running in ${dataDir}: start one with "mesh node --data-dir ${dataDir}", or name another with --data-dir`,
    })
  }

  status = (): Promise<ControlMethods['GET /v1/status']['response']> => this.#send('GET /v1/status')
  members = (): Promise<ControlMethods['GET /v1/members']['response']> => this.#send('GET /v1/members')
  actors = (): Promise<ControlMethods['GET /v1/actors']['response']> => this.#send('GET /v1/actors')
  reports = (): Promise<ControlMethods['GET /v1/reports']['response']> => this.#send('GET /v1/reports')
  figures = (): Promise<ControlMethods['GET /v1/figures']['response']> => this.#send('GET /v1/figures')

  invites = (): Promise<ControlMethods['GET /v1/invites']['response']> => this.#send('GET /v1/invites')

  invite(options: InviteOptions = {}): Promise<ControlMethods['POST /v1/invite']['response']> {
    return this.#send('POST /v1/invite', options, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async withdrawInvite(id: string): Promise<void> {
    await this.#send('POST /v1/withdraw', { id }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  rotateSecret(options: RotateOptions): Promise<ControlMethods['POST /v1/rotate']['response']> {
    return this.#send('POST /v1/rotate', options, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  expel(peer: string, options: ExpelOptions): Promise<ControlMethods['POST /v1/expel']['response']> {
    return this.#send('POST /v1/expel', { peer, ...options }, GIVE_UP_MS)
  }

  /** The result as readable JSON; undefined when the method returned undefined. */
  async call(call: CallRequest): Promise<unknown> {
    const waitMs = (call.timeoutMs ?? DEFAULT_CALL_MS) + CALL_MARGIN_MS
    return (await this.#send('POST /v1/call', call, waitMs)).result
  }

  async createActor(
    type: string,
    name: string,
    init: readonly unknown[],
    options: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    await this.#send('POST /v1/create', { type, name, init, options }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async stopActor(type: string, name: string): Promise<void> {
    await this.#send('POST /v1/stop', { type, name }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async restartActor(type: string, name: string): Promise<void> {
    await this.#send('POST /v1/restart', { type, name }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async killActor(type: string, name: string, restart: boolean): Promise<void> {
    await this.#send('POST /v1/kill', { type, name, restart }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async deleteActor(type: string, name: string): Promise<void> {
    await this.#send('POST /v1/delete', { type, name }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  history(question: HistoryRequest): Promise<ControlMethods['POST /v1/history']['response']> {
    return this.#send('POST /v1/history', question, DEFAULT_CALL_MS)
  }

  state(
    type: string,
    name: string,
    record: number | undefined,
  ): Promise<ControlMethods['POST /v1/state']['response']> {
    const question = { type, name, ...(record !== undefined && { record }) }
    return this.#send('POST /v1/state', question, DEFAULT_CALL_MS)
  }

  explain(type: string, name: string): Promise<ControlMethods['POST /v1/explain']['response']> {
    return this.#send('POST /v1/explain', { type, name }, DEFAULT_CALL_MS)
  }

  deadLetters(
    query: ControlMethods['POST /v1/dead-letters']['request'],
  ): Promise<ControlMethods['POST /v1/dead-letters']['response']> {
    return this.#send('POST /v1/dead-letters', query, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  async endDeadLetters(how: 'retry' | 'drop', ids: readonly number[]): Promise<void> {
    await this.#send(`POST /v1/dead-letters/${how}`, { ids }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  /** Resolves with the number of the new record. */
  async restore(type: string, name: string, record: number): Promise<number> {
    const wait = DEFAULT_CALL_MS + CALL_MARGIN_MS
    return (await this.#send('POST /v1/restore', { type, name, record }, wait)).record
  }

  /** Waits until the whole backup is written. */
  backup(file: string): Promise<ControlMethods['POST /v1/backup']['response']> {
    return this.#send('POST /v1/backup', { file }, COPY_MS)
  }

  async backupPeer(file: string): Promise<void> {
    await this.#send('POST /v1/backup-peer', { file })
  }

  async restoreActor(file: string, type: string, name: string): Promise<void> {
    await this.#send('POST /v1/restore-actor', { file, type, name }, COPY_MS)
  }

  async fork(question: ForkRequest): Promise<void> {
    await this.#send('POST /v1/fork', question, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  rescue(acceptLoss: boolean): Promise<ControlMethods['POST /v1/rescue']['response']> {
    return this.#send('POST /v1/rescue', { acceptLoss }, GIVE_UP_MS)
  }

  recover(target: string, acceptLoss: boolean): Promise<ControlMethods['POST /v1/recover']['response']> {
    return this.#send('POST /v1/recover', { target, acceptLoss }, GIVE_UP_MS)
  }

  kvGet(key: string): Promise<ControlMethods['POST /v1/kv/get']['response']> {
    return this.#send('POST /v1/kv/get', { key }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  kvPut(key: string, value: unknown): Promise<ControlMethods['POST /v1/kv/put']['response']> {
    return this.#send('POST /v1/kv/put', { key, value }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  kvSwap(
    key: string,
    expected: number | null,
    value: unknown,
  ): Promise<ControlMethods['POST /v1/kv/swap']['response']> {
    return this.#send('POST /v1/kv/swap', { key, expected, value }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  kvDelete(
    key: string,
    ifVersion: number | undefined,
  ): Promise<ControlMethods['POST /v1/kv/delete']['response']> {
    const body = ifVersion === undefined ? { key } : { key, ifVersion }
    return this.#send('POST /v1/kv/delete', body, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  kvKeys(prefix: string): Promise<ControlMethods['POST /v1/kv/keys']['response']> {
    return this.#send('POST /v1/kv/keys', { prefix }, DEFAULT_CALL_MS + CALL_MARGIN_MS)
  }

  /** Resolves when the signal is aborted. Rejects with the error that ended the watch, or `NO_ANSWER` if the node is gone. */
  kvWatch(
    watched: KvWatchRequest,
    onChange: (change: NonNullable<KvWatchLine['change']>) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const heard = (line: unknown): void => {
      const { change, error } = line as KvWatchLine
      if (error !== undefined) throw errorFromWire({ error })
      if (change !== undefined) onChange(change)
    }
    return this.#socket.lines(KV_WATCH_ROUTE, watched, heard, signal)
  }

  /** False: not all was handed over, and the others recover its actors. */
  async leave(): Promise<boolean> {
    return (await this.#send('POST /v1/leave', undefined, LEAVE_MS)).handedOver
  }

  #send<R extends ControlRoute>(
    route: R,
    body?: ControlMethods[R]['request'],
    waitMs: number = ANSWER_MS,
  ): Promise<ControlMethods[R]['response']> {
    const timer = route.startsWith('POST') ? setTimeout(this.#onSlow, SLOW_MS) : undefined
    const answer = this.#socket.send(route, body, waitMs) as Promise<ControlMethods[R]['response']>
    return answer.finally(() => clearTimeout(timer))
  }
}
