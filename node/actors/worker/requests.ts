// Carries out the requests of a worker: calls, sends, watches, and requests to a run's task queue. Each runs in the
// scope of its run. That gives calls their IDs, gates and limits, as if the method ran here.

import { decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import { type MakeRef, Reference, type Referent } from '../../../checkpoint/records/reference.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { StateError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import type { ActorStatus } from '../../api/status.ts'
import type { Watch } from '../../api/watch.ts'
import type { Invoke } from '../call/ref.ts'
import type { CallScope, TaskQueueView } from '../call/scope.ts'
import { toFrame } from '../messages/remote-error.ts'
import {
  type AnswerTo,
  type Calling,
  type FromWorker,
  moved,
  own,
  type RefMember,
  type SyncRequest,
  type ToWorker,
} from './messages.ts'
import { RelayedWatch } from './watches.ts'

/** Makes calls from this peer, with encoded arguments and results, in the current scope. */
export interface PeerCalls {
  call(target: Referent, method: string, args: Uint8Array, options: CallOptions): Promise<Uint8Array>
  send(target: Referent, method: string, args: Uint8Array, options: CallOptions): Promise<void>
  watch(target: Referent, method: string, args: Uint8Array): Watch<unknown>
  members(target: Referent): Pick<Invoke, RefMember>
  status(target: Referent): ActorStatus | undefined
}

export interface WorkerRequestsInit {
  readonly calls: PeerCalls
  readonly present: () => ReadonlyMap<string, unknown>
  /** Undefined if the run is over. */
  readonly scope: (run: number) => CallScope | undefined
  readonly post: (message: ToWorker, buffers?: ArrayBuffer[]) => void
}

type AnyMember = (...args: unknown[]) => Promise<unknown>

const nothing = (): undefined => undefined

const overText = (what: string): StateError =>
  new StateError(`${what} was used after the method returned: use it before`)

/** References are only passed on here, and need not be usable. */
const asReference: MakeRef = (referent) => new Reference(referent)

export class WorkerRequests {
  readonly #init: WorkerRequestsInit
  readonly #aborts = new Map<number, AbortController>()
  readonly #watches = new Map<number, RelayedWatch>()
  /** The presences that were last sent to the worker. */
  #present: ReadonlyMap<string, unknown> | undefined

  constructor(init: WorkerRequestsInit) {
    this.#init = init
  }

  hear(message: FromWorker): void {
    switch (message.t) {
      case 'call':
        return this.#call(message)
      case 'send':
        return this.#send(message)
      case 'member':
        return this.#member(message)
      case 'watch':
        return this.#watch(message)
      case 'state':
        return this.#state(message)
      case 'pass':
        return this.#pass(message.call, message.run)
      case 'flow':
        return this.#settle(
          message.call,
          outside(async () => this.#init.scope(message.run)?.flow?.ask(message.request)),
        )
      case 'close':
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
    this.#aborts.clear()
  }

  #call(calling: Calling): void {
    const { target, method, args } = calling
    const options = this.#options(calling)
    this.#settle(
      calling.call,
      this.#inScope(calling.run, () => this.#init.calls.call(target, method, args, options)),
    )
  }

  #send(calling: Calling): void {
    const { target, method, args } = calling
    const options = this.#options(calling)
    this.#settle(
      calling.call,
      this.#inScope(calling.run, () => this.#init.calls.send(target, method, args, options)).then(nothing),
    )
  }

  #member(calling: Calling & { readonly method: RefMember }): void {
    const { target, method, args } = calling
    const options = this.#options(calling)
    const work = async (): Promise<Uint8Array> => {
      const values = decodeUser(args, asReference) as readonly unknown[]
      const members = this.#init.calls.members(target) as Readonly<Record<RefMember, AnyMember>>
      // The options come last.
      const result = await members[method](...values, ...(method === 'history' ? [] : [options]))
      return encodeUser(result, 'result')
    }
    this.#settle(calling.call, this.#inScope(calling.run, work))
  }

  /** The worker sees to it that the watch belongs to its run. */
  #watch({ call, target, method, args }: Calling): void {
    const open = (): Watch<unknown> => this.#init.calls.watch(target, method, args)
    this.#watches.set(
      call,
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

  #pass(call: number, run: number): void {
    const scope = this.#init.scope(run)
    const passed = scope?.open === true ? scope.pass() : Promise.reject(overText('this.checkpoint'))
    this.#settle(call, passed.then(nothing))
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

  #options({ call, options }: Calling): CallOptions {
    const controller = new AbortController()
    this.#aborts.set(call, controller)
    return { ...options, signal: controller.signal }
  }

  /**
   * After its end, a run makes no more calls. Callbacks that its method left behind make calls outside of any scope, as
   * they do in this thread.
   */
  async #inScope<T>(run: number | undefined, work: () => Promise<T>): Promise<T> {
    const scope = run === undefined ? undefined : this.#init.scope(run)
    return scope === undefined ? outside(work) : scope.run(work)
  }

  answer(syncRequest: SyncRequest): AnswerTo {
    try {
      return { value: this.#valueOf(syncRequest) }
    } catch (error) {
      return { error: toFrame(error) }
    }
  }

  #valueOf(syncRequest: SyncRequest): Extract<AnswerTo, { readonly value: unknown }>['value'] {
    if (syncRequest.t === 'status') return this.#init.calls.status(syncRequest.target)
    if (syncRequest.t === 'present') {
      const known = this.#present
      this.#present = this.#init.present()
      return known === this.#present ? undefined : own(encodeUser(this.#present, 'present'))
    }
    if (syncRequest.t === 'workflows') return this.#init.scope(syncRequest.run)?.workflows()
    if (syncRequest.t === 'list') return own(encodeUser(this.#init.scope(syncRequest.run)?.alarms(), 'list'))
    const taskQueue = this.#taskQueue(syncRequest.run)
    if (syncRequest.t === 'cancel') return taskQueue.workflows.cancel(syncRequest.id)
    if (syncRequest.t === 'start')
      return taskQueue.workflows.start(
        syncRequest.id,
        syncRequest.method,
        decodeUser(syncRequest.args, asReference) as unknown[],
      )
    if (syncRequest.t === 'deleteSelf') return void taskQueue.deleteSelf()
    if (syncRequest.t === 'unset') return taskQueue.cancel(syncRequest.id)
    const { id, when, method, args } = syncRequest
    return taskQueue.set(id, when, method, decodeUser(args, asReference) as unknown[])
  }

  #taskQueue(run: number): TaskQueueView {
    const scope = this.#init.scope(run)
    if (scope?.open !== true) throw overText('this.schedule')
    return scope.changing('use this.schedule')
  }
}
