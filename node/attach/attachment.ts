// The holder's side of one attached process: carries out its requests with the peer.
//
// - [closing-holder-is-silent] A request that fails because the peer closes gets no answer. Its process takes it to the next
//   holder, as after a crash. So a planned stop and `kill -9` take one path. The exception is a call that may have run,
//   and allows no retry.

import { once } from 'node:events'
import { type BootId, bootId } from '../../mesh/ids.ts'
import type { CallOptions } from '../api/call-options.ts'
import { MeshError, MeshUnavailableError } from '../api/errors.ts'
import type { TransactionOptions } from '../api/transactions.ts'
import { MESH } from '../driver/mesh-handle.ts'
import { forwarding, goesToNextHolder } from '../kernel/call/forwarded.ts'
import { ON_COST, SESSION } from '../kernel/call/internal-options.ts'
import { lateCall } from '../kernel/call/scope.ts'
import type { EnterScope } from '../kernel/call/through.ts'
import { toFrame } from '../kernel/messages/remote-error.ts'
import type { Committer, RunAppFunction } from '../kernel/transaction/app-transactions.ts'
import type { HostPath } from '../modules/connections/host-path.ts'
import type { MetricsResponse } from '../ops/metrics/server.ts'
import { OPERATIONS } from '../ops/operations.ts'
import type { Node } from '../peer/node.ts'
import { realRandom } from '../ports/real-world.ts'
import { routeOf } from '../web/http/streams.ts'
import type { Channel, IncomingRequest } from './channel.ts'
import { servePath } from './connections.ts'
import {
  ASK_NEXT_HOLDER,
  type AttachKind,
  type AttachRequests,
  type Envelope,
  REGISTER_AGAIN,
} from './protocol.ts'
import { ServedWatch, typeAt } from './watches.ts'

/** A process that has not confirmed this many events misses further ones. Otherwise a frozen one would fill the holder's memory. */
const MOST_EVENTS = 10_000
/** Shorter than a call waits, so that its error can name the cause. */
const REGISTER_MS = 5000

type AttachHandlers = {
  readonly [K in AttachKind]: (
    body: AttachRequests[K][0],
    options: CallOptions,
    asked: IncomingRequest<AttachRequests[K][1]>,
  ) => unknown
}

export interface AttachmentInit {
  readonly peer: Node
  readonly channel: Channel
  readonly page: (path: string) => Promise<MetricsResponse>
  /** Sends the process a new view. */
  readonly show: () => void
}

export class Attachment {
  /** The ID under which the process calls, once it has registered here. */
  caller: BootId | undefined
  /** Its running requests that the next holder could not repeat. */
  unrepeatable = 0
  readonly #init: AttachmentInit
  readonly #handlers: AttachHandlers
  readonly #watches = new Map<number, ServedWatch>()
  readonly #paths = new Map<number, HostPath>()
  /** For each running function of a transaction, the way into its attempt. */
  readonly #runs = new Map<number, EnterScope>()
  readonly #calls = new Set<Promise<unknown>>()
  #lastRun = 0

  constructor(init: AttachmentInit) {
    const { peer, page } = init
    const { runtime } = peer
    const { client, queries } = runtime
    this.#init = init
    this.#handlers = {
      register: (known) => this.#register(known),
      keepId: () => {
        this.caller = undefined
      },
      call: ({ target, method, args }, options) =>
        client.callBytes(runtime.targetOf(target), method, args, options),
      send: (...request) => this.#send(...request),
      history: ({ target, given }) => runtime.invokeOn(runtime.targetOf(target)).history(given as never),
      method: (...request) => this.#method(request[0], request[1]),
      select: ({ type, index, selection }, options) => {
        const [own, version] = typeAt(runtime, type, selection?.states)
        const invoke = queries.index(own, index, version)
        return selection ? invoke.select(selection, options) : invoke.status(options)
      },
      states: ({ type, names }, options) => {
        const [own, version] = typeAt(runtime, type, true)
        return queries.readStates(own, names, options, version)
      },
      changes: async ({ type, end, ...from }, options, { back }) => {
        const [own, version] = typeAt(runtime, type, true)
        const batches = queries.relayedChanges(own, { ...from, ...options }, version, end)
        for await (const [changes, itsEnd] of batches) {
          await back([changes, end ? undefined : itsEnd])
          end = itsEnd
        }
      },
      transaction: (_, options, asked) => this.#transaction(options, asked),
      commit: (commit, { timeoutMs = commit.timeoutMs }) =>
        runtime.transactions.commit({ ...commit, timeoutMs }),
      watch: (body, _, asked) => {
        const watch = new ServedWatch(peer, body, asked)
        this.#watches.set(body.id, watch)
        return watch.run().finally(() => this.#watches.delete(body.id))
      },
      fresh: async ({ id }) => {
        await this.#watches.get(id)?.fresh()
        if (peer.isClosing) await init.channel.closed // The end of a subscription also ends that wait.
      },
      path: (body, _, asked) =>
        servePath({ runtime, channel: init.channel, served: this.#paths }, body, asked),
      up: ({ id, frame }) => {
        const path = this.#paths.get(id)
        if (frame) path?.send(...frame)
        return path?.queued() ?? 0
      },
      events: (event, _, asked) => this.#events(event, asked),
      batch: (body) => routeOf(peer[MESH]).forward(body.peer, body.batch),
      page,
    }
  }

  /** A call has begun when this returns [forwarded-keeps-order]. */
  async handle(
    kind: AttachKind,
    { body, options: sent, call, run }: Envelope,
    asked: IncomingRequest,
  ): Promise<unknown> {
    const { peer, channel } = this.#init
    if (
      peer.isEnding &&
      run === undefined &&
      call === undefined &&
      (kind === 'transaction' || isUnrepeatable(kind, body))
    )
      throw new MeshError(ASK_NEXT_HOLDER, 'this holder is ending')
    if (call && !peer[MESH].registry?.attached.has(call.id.caller as BootId))
      throw new MeshError(REGISTER_AGAIN, 'the caller is not listed')
    const { session, callback, ...rest } = sent
    const back = (value: unknown) => void asked.back(value).catch(() => {})
    const options = {
      ...rest,
      ...(asked.signal && { signal: asked.signal }),
      ...(session && { [SESSION]: session }),
      ...(callback && { [callback === 'onCost' ? ON_COST : callback]: back }),
    }
    const work = async () => this.#handlers[kind](body as never, options, asked)
    const inRun = run === undefined ? undefined : this.#runs.get(run)
    if (run !== undefined && inRun === undefined) throw lateCall()
    const answer = inRun ? inRun(work) : call ? forwarding(call, () => !channel.isOpen, work) : work()
    if (call) this.#calls.add(answer)
    try {
      return await answer
    } catch (error) {
      if (peer.isClosing && (!call || goesToNextHolder(sent.maxRetries, error))) await channel.closed // [closing-holder-is-silent]
      throw error
    } finally {
      this.#calls.delete(answer)
    }
  }

  /** The process has ended. Its last calls and sends still need its ID. */
  async end(): Promise<void> {
    if (this.#calls.size > 0) await Promise.allSettled(this.#calls)
    if (this.caller !== undefined) detach(this.#init.peer, this.caller)
  }

  async #register(known: BootId | undefined): Promise<BootId> {
    const mesh = this.#init.peer[MESH]
    const isListed = (): boolean => mesh.registry?.attached.has(known!) === true
    this.caller = known
    if (known !== undefined) {
      if (!isListed()) await mesh.catchUp(REGISTER_MS)
      if (isListed()) return known
    }
    const boot = bootId(mesh.self, realRandom.id()) // [detached-is-final]
    this.caller = boot
    const result = await mesh.command({ kind: 'attach', boot }, REGISTER_MS)
    if (!result.ok) throw new MeshUnavailableError(result.detail)
    return boot
  }

  async #send(
    { target, method, args, workVersion }: AttachRequests['send'][0],
    options: CallOptions,
    { back }: IncomingRequest<undefined>,
  ): Promise<void> {
    const { runtime } = this.#init.peer
    const { promise, resolve } = Promise.withResolvers<void>()
    await runtime.client.send({ ...runtime.targetOf(target), workVersion }, method, args, options, () =>
      resolve(),
    )
    back(undefined).catch(() => {})
    await promise
  }

  async #method(
    { name, args, hasOptions }: AttachRequests['method'][0],
    options: CallOptions,
  ): Promise<unknown> {
    const { peer, show } = this.#init
    const { kind } = OPERATIONS[name]
    const count = Number(kind === 'once')
    this.unrepeatable += count
    try {
      return await Reflect.apply(peer[name], peer, hasOptions ? [...args, options] : args)
    } finally {
      this.unrepeatable -= count
      if (kind === 'once' || kind === 'repeatable') show() // The next `status()` shows what it has done.
    }
  }

  #transaction(
    options: CallOptions,
    { back }: IncomingRequest<AttachRequests['transaction'][1]>,
  ): Promise<unknown> {
    const work: RunAppFunction = (enter, signal) => {
      const run = ++this.#lastRun
      this.#runs.set(run, enter)
      return back(run, signal).finally(() => this.#runs.delete(run))
    }
    return this.#init.peer.runtime.transactions.coordinate(
      work,
      options as TransactionOptions,
      back as Committer,
    )
  }

  async #events(
    event: AttachRequests['events'][0],
    { signal, back }: IncomingRequest<AttachRequests['events'][1]>,
  ): Promise<void> {
    const { peer, channel, show } = this.#init
    let unconfirmed = 0
    const stop = peer.on(event, async (detail) => {
      if (channel.isLocal) return back([detail])
      // These tell an app that its own node ends.
      if ('code' in detail && ['STOPPED', 'NOT_HANDED_OVER'].includes(detail.code)) return
      if (unconfirmed >= MOST_EVENTS) return
      if (/^(peer|head):/.test(event)) show()
      unconfirmed++
      await back(
        'error' in detail ? [{ ...detail, error: undefined }, toFrame(detail.error)] : [detail],
      ).catch(() => {})
      return unconfirmed--
    })
    signal!.addEventListener('abort', stop)
    await once(signal!, 'abort')
  }
}

const isUnrepeatable = (kind: AttachKind, body: unknown): boolean =>
  kind === 'method' && OPERATIONS[(body as AttachRequests['method'][0]).name].kind === 'once'

/** If it fails, the holder's next look for dead processes repeats it. */
export function detach(peer: Node, boot: BootId): void {
  peer[MESH].command({ kind: 'detach', boot }).catch(() => {})
}
