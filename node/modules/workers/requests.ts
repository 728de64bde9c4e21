// Carries out the requests of a worker: calls, sends, watches, queries, and uses of a run's task queue and connections.
// Each runs in the scope of its run. That gives calls their IDs, gates and limits, as if the method ran here.

import { decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { type MakeRef, Reference } from '../../../checkpoint/records/reference.ts'
import { share } from '../../../checkpoint/shared-buffers.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { MeshError } from '../../api/errors.ts'
import type { ChangesOptions, QueryOptions } from '../../api/indexes.ts'
import { type AlarmTime, outside } from '../../api/running-call.ts'
import type { Watch } from '../../api/watch.ts'
import { answerOnce, drawId, readTime, takeKey } from '../../kernel/call/outside-effects.ts'
import type { CallScope, TaskQueueView } from '../../kernel/call/scope.ts'
import type { VersionedReferent } from '../../kernel/call/target.ts'
import type { Context } from '../../kernel/execute/context.ts'
import { type ErrorFrame, fromFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import type { RunConnections } from '../connections/run-connections.ts'
import type { RelayedBatch } from '../queries/feed/changes.ts'
import type { Selection } from '../queries/query-requests.ts'
import type { InvokeIndex } from '../queries/reads/index-ref.ts'
import { type FlowRequest, flowOf } from '../workflows/flow-requests.ts'
import type { AnswerTo, FromWorker, ToWorker, WorkerRequest } from './messages.ts'
import { RelayedWatch } from './watches.ts'

/** Makes calls from this peer, with encoded arguments and results, in the current scope. */
export interface PeerCalls {
  call(target: VersionedReferent, method: string, args: Uint8Array, options: CallOptions): Promise<Uint8Array>
  send(target: VersionedReferent, method: string, args: Uint8Array, options: CallOptions): Promise<void>
  watch(target: VersionedReferent, method: string, args: Uint8Array, options: CallOptions): Watch<unknown>
  index(type: string, name: string): InvokeIndex
  states(type: string, names: readonly string[], options: QueryOptions): Promise<unknown>
  changes(type: string, options: ChangesOptions): AsyncIterable<RelayedBatch>

  connections(scope: CallScope | undefined, context: Context): RunConnections
}

export interface WorkerRequestsInit {
  readonly calls: PeerCalls
  readonly context: Context
  /** Undefined if the run is over. */
  readonly scope: (run: number) => CallScope | undefined
  /** See `RunRecord.pending`. */
  readonly pendingRecord: (run: number) => Promise<void> | undefined
  /** See `PeerProxy.claim`. */
  readonly claim: (run: number) => readonly number[]
  readonly post: (message: ToWorker) => void
}

/** A signal cannot cross a pipe, so the worker listens to it, and sends the notice `abort`. */
type PlainOptions = Omit<CallOptions, 'signal'>

export interface Querying {
  /** The run that makes the request. Undefined for code outside of any method. */
  readonly run: number | undefined
  readonly type: string
  readonly options: PlainOptions
}

export interface Calling extends Omit<Querying, 'type'> {
  readonly target: VersionedReferent
  readonly method: string
  readonly args: Uint8Array
}

type WorkOutcome = { readonly result: Uint8Array } | { readonly error: ErrorFrame }

interface RunningWork {
  readonly outcome: PromiseWithResolvers<Uint8Array>
  /** Settles like `outcome`, once that is stored. */
  readonly answer: Promise<Uint8Array>
}

const handle = (handlers: object, name: string, args: readonly unknown[]): unknown =>
  Reflect.get(handlers, name)(...args)

const nothing = (): undefined => undefined

const overText = (what: string): MeshError<'BAD_STATE_CHANGE'> =>
  new MeshError('BAD_STATE_CHANGE', `${what} was used after the method returned: use it before`)

/** References in arguments are only encoded again, so they need not be usable. */
const asReference: MakeRef = (referent) => new Reference(referent)

export class WorkerRequests {
  readonly #init: WorkerRequestsInit
  readonly #aborts = new Map<number, AbortController>()
  /** The waiting calls that code outside of any method has made to its own actor. */
  readonly #ownCalls = new Set<number>()
  readonly #watches = new Map<number, RelayedWatch>()
  readonly #feeds = new Map<number, AsyncIterator<RelayedBatch>>()
  /** The works of `context.once` that the worker is running. */
  readonly #works = new Map<number, RunningWork>()
  /** The number of requests that have no answer yet. */
  open = 0

  constructor(init: WorkerRequestsInit) {
    this.#init = init
  }

  /**
   * Each handler's first argument is the number of the request. peer-proxy.ts derives its types from the three tables of
   * handlers.
   */
  readonly asyncHandlers = {
    call: (call: number, { run, target, method, args, options }: Calling) => {
      if (run === undefined && actorKey(target.type, target.name) === this.#init.context.key)
        this.#ownCalls.add(call)
      return this.#inScope(run, () =>
        this.#init.calls.call(target, method, share(args), this.#abortable(call, options)),
      )
    },
    send: (call: number, { run, target, method, args, options }: Calling) =>
      this.#inScope(run, () =>
        this.#init.calls.send(target, method, args, this.#abortable(call, options)).then(nothing),
      ),
    /** Without a `selection`, the answer is the status of the index. */
    query: (
      call: number,
      { run, type, options }: Querying,
      index: string,
      selection: Selection | undefined,
    ) =>
      this.#inScope(run, async () => {
        const [invoke, abortable] = [this.#init.calls.index(type, index), this.#abortable(call, options)]
        return encode(await (selection ? invoke.select(selection, abortable) : invoke.status(abortable)))
      }),
    states: (call: number, { run, type, options }: Querying, names: readonly string[]) =>
      this.#inScope(run, async () =>
        encode(await this.#init.calls.states(type, names, this.#abortable(call, options))),
      ),
    /** The first request opens the feed. No scope is needed, because the worker closes a feed or a watch when its run ends. */
    nextChanges: (_: number, feed: number, type: string, options: Omit<ChangesOptions, 'signal'>) =>
      outside(async () => {
        const changes =
          this.#feeds.get(feed) ?? this.#init.calls.changes(type, options)[Symbol.asyncIterator]()
        this.#feeds.set(feed, changes)
        return encode((await changes.next()).value?.[0])
      }),
    /** The next state of a watch. With `isFresh`: a state that is as fresh as a read. */
    nextState: (_: number, watch: number, isFresh: boolean) =>
      outside(async () => this.#watches.get(watch)?.[isFresh ? 'fresh' : 'next']()),
    /** Waits for the record of a run that has returned. */
    record: async (_: number, run: number) => this.#init.pendingRecord(run)?.then(nothing),
    /** Waits at the output gate. */
    pass: async (_: number, run: number) => {
      const scope = this.#init.scope(run)
      if (scope?.open !== true) throw overText('a feed or a watch')
      return scope.pass().then(nothing)
    },
    /** The stored result of `context.once`. Undefined if the worker has to run the work, and then to ask `endOnce`. */
    beginOnce: async (once: number, run: number, name: string) => {
      const scope = this.#init.scope(run)
      if (scope?.open !== true) throw overText('this.context.once')
      const wanted = Promise.withResolvers<undefined>()
      const answer: Promise<Uint8Array> = answerOnce(scope, name, () => {
        const outcome = Promise.withResolvers<Uint8Array>()
        this.#works.set(once, { outcome, answer })
        wanted.resolve(undefined)
        return outcome.promise
      })
      return Promise.race([wanted.promise, answer])
    },
    /** `once`: the number of the request `beginOnce`. Resolves with the result when that is stored. */
    endOnce: async (_: number, once: number, ended: WorkOutcome) => {
      const { outcome, answer } = must(this.#works.get(once), 'the work that a worker has run')
      this.#works.delete(once)
      if ('result' in ended) outcome.resolve(ended.result)
      else outcome.reject(fromFrame(ended.error, asReference))
      return answer
    },
    flow: (_: number, run: number, request: FlowRequest) =>
      outside(async () => flowOf(this.#init.scope(run))?.ask(request)),
  } satisfies Record<string, (call: number, ...args: never[]) => Promise<Uint8Array | undefined>>

  readonly noticeHandlers = {
    watch: (watch: number, { target, method, args, options }: Calling) =>
      this.#relay(watch, () => this.#init.calls.watch(target, method, args, options)),
    watchIndex: (watch: number, type: string, index: string, selection: Selection) =>
      this.#relay(watch, () => this.#init.calls.index(type, index).watch(selection, {})),
    close: (watchOrFeed: number) => {
      void this.#feeds.get(watchOrFeed)?.return?.()
      this.#feeds.delete(watchOrFeed)
      this.#watches.get(watchOrFeed)?.close()
      this.#watches.delete(watchOrFeed)
    },
    /** The run has opened a feed or a watch, which the peer follows outside of the run's scope. */
    unstorable: (run: number | undefined, what: string) =>
      (run === undefined ? undefined : this.#init.scope(run))?.usesUnstorable(what),
    drawId: (run: number) => {
      const scope = this.#init.scope(run)
      if (scope !== undefined) drawId(scope)
    },
    readTime: (run: number) => {
      const scope = this.#init.scope(run)
      if (scope !== undefined) readTime(scope)
    },
    takeKey: (run: number) => {
      const scope = this.#init.scope(run)
      if (scope !== undefined) takeKey(scope)
    },
    abort: (call: number) => this.#aborts.get(call)?.abort(),
  }

  /** The worker blocks until it has the answer, because a method uses its task queue in the middle of a statement. */
  readonly syncHandlers = {
    claim: (run: number) => this.#init.claim(run),
    alarms: (run: number) => encodeUser(this.#init.scope(run)?.alarms(), 'list'),
    setAlarm: (run: number, id: string | undefined, when: AlarmTime, method: string, args: Uint8Array) =>
      this.#taskQueue(run).set(id, when, method, decodeUser(args, asReference) as unknown[]),
    cancelAlarm: (run: number, id: string) => this.#taskQueue(run).cancel(id),
    deleteSelf: (run: number) => void this.#taskQueue(run).deleteSelf(),
    workflows: (run: number) => this.#init.scope(run)?.workflows(),
    startWorkflow: (run: number, id: string, method: string, args: Uint8Array) =>
      this.#taskQueue(run).workflows.start(id, method, decodeUser(args, asReference) as unknown[]),
    cancelWorkflow: (run: number, id: string) => this.#taskQueue(run).workflows.cancel(id),
    connections: (run: number | undefined, name: keyof RunConnections, args: readonly unknown[]): unknown => {
      const scope = run === undefined ? undefined : this.#init.scope(run)
      if (run !== undefined && scope?.open !== true) throw overText('this.connections')
      const connections = this.#init.calls.connections(scope, this.#init.context)
      return Reflect.apply(connections[name], connections, args)
    },
  }

  hear(message: FromWorker): void {
    if (message.t === 'notice') handle(this.noticeHandlers, message.name, message.args)
    if (message.t !== 'request') return
    const { call, name, args } = message
    this.#settle(call, handle(this.asyncHandlers, name, [call, ...args]) as Promise<Uint8Array | undefined>)
  }

  answer({ name, args }: WorkerRequest): AnswerTo {
    try {
      return { value: handle(this.syncHandlers, name, args) }
    } catch (error) {
      return { error: toFrame(error) }
    }
  }

  /** The worker has ended, so its watches and feeds are closed. Its calls to other actors continue, like those of a lost host. */
  end(): void {
    for (const call of this.#ownCalls) this.#aborts.get(call)?.abort() // [timer-ends-with-object]
    for (const watch of this.#watches.values()) watch.close()
    this.#watches.clear()
    for (const feed of this.#feeds.values()) void feed.return?.()
    this.#feeds.clear()
    this.#aborts.clear()
  }

  #abortable(call: number, options: PlainOptions): CallOptions {
    const controller = new AbortController()
    this.#aborts.set(call, controller)
    return { ...options, signal: controller.signal }
  }

  #relay(watch: number, open: () => Watch<unknown>): void {
    const relayed = outside(() => new RelayedWatch(open))
    this.#watches.set(watch, relayed)
  }

  #settle(call: number, work: Promise<Uint8Array | undefined>): void {
    this.open++
    work
      .then(
        (value) => this.#init.post({ t: 'answer', call, value }),
        (error: unknown) => this.#init.post({ t: 'failed', call, error: toFrame(error) }),
      )
      .finally(() => {
        this.open--
        this.#aborts.delete(call)
        this.#ownCalls.delete(call)
      })
  }

  /**
   * Runs `work` in the scope of `run`. Callbacks that a finished method has left behind make their calls outside of any scope, as
   * they would without a worker.
   */
  async #inScope<T>(run: number | undefined, work: () => Promise<T>): Promise<T> {
    const scope = run === undefined ? undefined : this.#init.scope(run)
    return scope === undefined ? outside(work) : scope.run(work)
  }

  #taskQueue(run: number): TaskQueueView {
    const scope = this.#init.scope(run)
    if (scope?.open !== true) throw overText('this.schedule')
    return scope.changing('use this.schedule')
  }
}
