// Carries out the requests of a worker: calls, sends, watches, queries, and requests to a run's task queue. Each runs in the
// scope of its run. That gives calls their IDs, gates and limits, as if the method ran here.

import { decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { type MakeRef, Reference, type Referent } from '../../../checkpoint/records/reference.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { StateError } from '../../api/errors.ts'
import type { ActorHistory, HistoryOptions } from '../../api/history.ts'
import type { Change, ChangesOptions, QueryOptions } from '../../api/indexes.ts'
import { outside } from '../../api/running-call.ts'
import type { ActorStatus } from '../../api/status.ts'
import type { Watch } from '../../api/watch.ts'
import type { CallScope, TaskQueueView } from '../../kernel/call/scope.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import type { InvokeIndex } from '../queries/reads/index-ref.ts'
import { flowOf } from '../workflows/flow-requests.ts'
import {
  type AnswerTo,
  type Calling,
  type FromWorker,
  moved,
  own,
  type SyncRequest,
  type ToWorker,
} from './messages.ts'
import { RelayedWatch } from './watches.ts'

/** Makes calls from this peer, with encoded arguments and results, in the current scope. */
export interface PeerCalls {
  call(target: Referent, method: string, args: Uint8Array, options: CallOptions): Promise<Uint8Array>
  send(target: Referent, method: string, args: Uint8Array, options: CallOptions): Promise<void>
  watch(target: Referent, method: string, args: Uint8Array): Watch<unknown>
  index(type: string, name: string): InvokeIndex
  states(type: string, names: readonly string[], options: QueryOptions): Promise<unknown>
  changes(type: string, options: ChangesOptions): AsyncIterable<Change>
  history(target: Referent, options: HistoryOptions | undefined): Promise<ActorHistory>
  status(target: Referent): ActorStatus | undefined
}

export interface WorkerRequestsInit {
  readonly calls: PeerCalls
  readonly present: () => ReadonlyMap<string, unknown>
  /** Undefined if the run is over. */
  readonly scope: (run: number) => CallScope | undefined
  readonly post: (message: ToWorker, buffers?: ArrayBuffer[]) => void
}

const nothing = (): undefined => undefined

const overText = (what: string): StateError =>
  new StateError(`${what} was used after the method returned: use it before`)

/** References are only passed on here, and need not be usable. */
const asReference: MakeRef = (referent) => new Reference(referent)

export class WorkerRequests {
  readonly #init: WorkerRequestsInit
  readonly #aborts = new Map<number, AbortController>()
  readonly #watches = new Map<number, RelayedWatch>()
  readonly #feeds = new Map<number, AsyncIterator<Change>>()
  /** The presences that were last sent to the worker. */
  #present: ReadonlyMap<string, unknown> | undefined

  constructor(init: WorkerRequestsInit) {
    this.#init = init
  }

  hear(message: FromWorker): void {
    switch (message.t) {
      case 'call':
      case 'send':
      case 'history':
        return this.#settle(
          message.call,
          this.#inScope(message.run, () => this.#call(message)),
        )
      case 'query':
        return this.#settle(
          message.call,
          this.#inScope(message.run, () => this.#query(message)),
        )
      case 'states':
        return this.#settle(
          message.call,
          this.#inScope(message.run, async () =>
            encode(await this.#init.calls.states(message.type, message.names, this.#abortable(message))),
          ),
        )
      case 'change':
        return this.#settle(
          message.call,
          outside(() => this.#change(message)),
        )
      case 'watch':
      case 'watchIndex':
        return this.#watch(message)
      case 'state':
        return this.#state(message)
      case 'pass':
        return this.#inOpenRun(message, (scope) => scope.pass())
      case 'checkpoint':
        return this.#inOpenRun(message, (scope) =>
          outside(() => scope.save(message.patches, message.hasUsedIds)),
        )
      case 'flow':
        return this.#settle(
          message.call,
          outside(async () => flowOf(this.#init.scope(message.run))?.ask(message.request)),
        )
      case 'close':
        void this.#feeds.get(message.call)?.return?.()
        this.#feeds.delete(message.call)
        this.#watches.get(message.call)?.close()
        return void this.#watches.delete(message.call)
      case 'abort':
        return this.#aborts.get(message.call)?.abort()
      default:
    }
  }

  /** The worker is gone, and nobody takes results any more. Its calls continue, like those of a lost host. */
  end(): void {
    for (const watch of this.#watches.values()) watch.close()
    this.#watches.clear()
    for (const feed of this.#feeds.values()) void feed.return?.()
    this.#feeds.clear()
    this.#aborts.clear()
  }

  async #call(calling: Extract<FromWorker, Calling>): Promise<Uint8Array | undefined> {
    const { calls } = this.#init
    const { t, target, method, args } = calling
    const options = this.#abortable(calling)
    if (t === 'send') return calls.send(target, method, args, options).then(nothing)
    if (t !== 'history') return calls.call(target, method, args, options)
    const [range] = decodeUser(args, asReference) as [HistoryOptions?]
    return encodeUser(await calls.history(target, range), 'result')
  }

  #abortable({ call, options }: Pick<Calling, 'call' | 'options'>): CallOptions {
    const controller = new AbortController()
    this.#aborts.set(call, controller)
    return { ...options, signal: controller.signal }
  }

  async #query(asked: FromWorker & { readonly t: 'query' }): Promise<Uint8Array> {
    const index = this.#init.calls.index(asked.type, asked.index)
    const options = this.#abortable(asked)
    return encode(await (asked.selection ? index.select(asked.selection, options) : index.status(options)))
  }

  /** Here and for a watch, the worker sees to it that it belongs to its run. */
  async #change({ feed, type, options }: FromWorker & { readonly t: 'change' }): Promise<Uint8Array> {
    if (!this.#feeds.has(feed))
      this.#feeds.set(feed, this.#init.calls.changes(type, options)[Symbol.asyncIterator]())
    return encode((await this.#feeds.get(feed)!.next()).value)
  }

  #watch(asked: Calling | (FromWorker & { readonly t: 'watchIndex' })): void {
    const { calls } = this.#init
    const open = (): Watch<unknown> =>
      'target' in asked
        ? calls.watch(asked.target, asked.method, asked.args)
        : calls.index(asked.type, asked.index).watch(asked.selection, {})
    this.#watches.set(
      asked.call,
      outside(() => new RelayedWatch(open)),
    )
  }

  #state({ call, watch, isFresh }: FromWorker & { readonly t: 'state' }): void {
    const relayed = this.#watches.get(watch)
    this.#settle(
      call,
      outside(async () => (isFresh ? relayed?.fresh() : relayed?.next())),
    )
  }

  #inOpenRun({ call, run }: { call: number; run: number }, work: (scope: CallScope) => Promise<void>): void {
    const scope = this.#init.scope(run)
    const done = scope?.open === true ? work(scope) : Promise.reject(overText('this.checkpoint'))
    this.#settle(call, done.then(nothing))
  }

  #settle(call: number, work: Promise<Uint8Array | undefined>): void {
    work
      .then(
        (result) => this.#give(call, result),
        (error: unknown) => this.#init.post({ t: 'failed', call, error: toFrame(error) }),
      )
      .finally(() => this.#aborts.delete(call))
  }

  #give(call: number, bytes: Uint8Array | undefined): void {
    const value = bytes && own(bytes)
    this.#init.post({ t: 'answer', call, value }, moved(value))
  }

  /**
   * After its end, a run makes no more calls. Callbacks that its method left behind make calls outside of any scope, as
   * they do in this thread.
   */
  async #inScope<T>(run: number | undefined, work: () => Promise<T>): Promise<T> {
    const scope = run === undefined ? undefined : this.#init.scope(run)
    return scope === undefined ? outside(work) : scope.run(work)
  }

  answer(request: SyncRequest): AnswerTo {
    try {
      return { value: this.#valueOf(request) }
    } catch (error) {
      return { error: toFrame(error) }
    }
  }

  #valueOf(request: SyncRequest): Extract<AnswerTo, { readonly value: unknown }>['value'] {
    if (request.t === 'status') return this.#init.calls.status(request.target)
    if (request.t === 'present') {
      const known = this.#present
      this.#present = this.#init.present()
      return known === this.#present ? undefined : own(encodeUser(this.#present, 'present'))
    }
    if (request.t === 'workflows') return this.#init.scope(request.run)?.workflows()
    if (request.t === 'list') return own(encodeUser(this.#init.scope(request.run)?.alarms(), 'list'))
    const taskQueue = this.#taskQueue(request.run)
    if (request.t === 'cancel') return taskQueue.workflows.cancel(request.id)
    if (request.t === 'start')
      return taskQueue.workflows.start(
        request.id,
        request.method,
        decodeUser(request.args, asReference) as unknown[],
      )
    if (request.t === 'deleteSelf') return void taskQueue.deleteSelf()
    if (request.t === 'unset') return taskQueue.cancel(request.id)
    const { id, when, method, args } = request
    return taskQueue.set(id, when, method, decodeUser(args, asReference) as unknown[])
  }

  #taskQueue(run: number): TaskQueueView {
    const scope = this.#init.scope(run)
    if (scope?.open !== true) throw overText('this.schedule')
    return scope.changing('use this.schedule')
  }
}
