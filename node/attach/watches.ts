// Watches that go on from one holder to the next. Each holder begins them anew. Its first value is as fresh as
// a read [first-value-is-fresh], so values never go back, unless a host has lost records that a relaxed policy had deferred.
//
// Between two processes, only one state is under way at a time, as a patch. So a slow process skips values, and the holder
// keeps no queue for it.

import { encode } from '../../checkpoint/records/codec.ts'
import { VALUE } from '../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import type { ActorClass } from '../api/actor.ts'
import { wasTakenBack } from '../api/lineage.ts'
import { outside } from '../api/running-call.ts'
import type { WatchState } from '../api/watch.ts'
import { difference } from '../kernel/draft/diff.ts'
import type { Following, WatchRelay } from '../modules/watches/reader.ts'
import { NOT_BEGUN } from '../modules/watches/subscription.ts'
import { nextValue } from '../modules/watches/values.ts'
import type { Node } from '../peer/node.ts'
import type { Runtime } from '../runtime.ts'
import { type Channel, ChannelClosed, type IncomingRequest } from './channel.ts'
import { type Forwarder, nodeClosed } from './forwarder.ts'
import type { AttachRequests, Queried, WatchNews, WatchSource } from './protocol.ts'

type State = WatchState<unknown>
type Listener = (state: State) => void

export interface AttachedWatcher {
  readonly listener: Listener
  readonly relay?: WatchRelay | undefined
}

/** The holder's own class for that of another process, with the version of that. Without states, the name will do. */
export function typeAt(
  runtime: Runtime,
  type: Queried,
  readsStates = false,
): readonly [type: string | ActorClass, version?: number] {
  if (typeof type !== 'object') return [type]
  const [name, version] = type
  const own = readsStates ? runtime.parts.types.find(name) : undefined
  return own ? [own.type, version] : [name]
}

/** Follows the source in the holder's own process. Throws if it is invalid. The listener hears nothing of the peer's end. */
function followAt(peer: Node, source: WatchSource, { listener, relay }: AttachedWatcher): Following {
  const { runtime } = peer
  const hear: Listener = (state) => (state.isOver && peer.isClosing) || listener(state)
  if ('index' in source) {
    const index = runtime.queries.index(typeAt(runtime, source.type)[0], source.index)
    return outside(() => index.follow(source.selection, hear, relay))
  }
  const target = runtime.targetOf(source.target)
  const query = runtime.watches.queryOf(target, source.method, source.args)
  return runtime.watches.subscriptions.follow(
    target,
    { ...query, ...(source.isSynced && { isSynced: true }) },
    hear,
    relay,
  )
}

/** The holder's side of another process's watch. */
export class ServedWatch {
  readonly #ended = Promise.withResolvers<void>()
  readonly #back: IncomingRequest<WatchNews>['back']
  readonly #following: Following
  #newest: State = NOT_BEGUN
  #sent: State = NOT_BEGUN
  #unconfirmed = 0

  constructor(
    peer: Node,
    { source, isRelay }: AttachRequests['watch'][0],
    { signal, back }: IncomingRequest<WatchNews>,
  ) {
    this.#back = (news) => back(news).catch(() => {})
    this.#following = followAt(peer, source, {
      relay: isRelay ? { onCost: (ms, inputBytes) => this.#back({ ms, inputBytes }) } : undefined,
      listener: (state) => {
        if (!state.isOver) this.#newest = state
        if (state.isOver || this.#unconfirmed === 0) this.#send()
        if (state.error !== undefined) this.#ended.reject(state.error)
        else if (state.isOver) this.#ended.resolve()
      },
    })
    signal?.addEventListener('abort', () => this.#ended.resolve())
  }

  /** Rejects with the error of the watch. */
  run(): Promise<void> {
    return this.#ended.promise.finally(() => this.#following.stop())
  }

  async fresh(): Promise<void> {
    await this.#following.fresh()
    this.#send()
  }

  #send(): void {
    if (this.#sent === this.#newest) return
    const { value, ...state } = this.#newest
    const patch = this.#sent.hasValue ? difference(this.#sent.value, value) : [VALUE, value]
    this.#sent = this.#newest
    this.#unconfirmed++
    void this.#back([state, patch && encode(patch)]).then(() => --this.#unconfirmed === 0 && this.#send())
  }
}

export interface Holders {
  readonly forwarder: Forwarder
  readonly makeRef: MakeRef
  /** The peer, while this process holds the directory. */
  readonly peer: () => Node | undefined
}

let watches = 0

/** The side of the process that watches. */
export class LastingWatch implements Following {
  readonly #holders: Holders
  readonly #source: (channel: Channel) => WatchSource
  readonly #watcher: AttachedWatcher
  readonly #awaitingFresh = new Set<() => void>()
  /** `restarts`: what to add to this holder's count; undefined before its first value. */
  #at: { readonly channel: Channel; following?: Following; restarts?: number } | undefined
  #state: State = NOT_BEGUN
  #isLive = false

  constructor(holders: Holders, source: (channel: Channel) => WatchSource, watcher: AttachedWatcher) {
    this.#holders = holders
    this.#source = source
    this.#watcher = watcher
    holders.forwarder.listeners.add(this.#look)
    this.#look()
  }

  fresh(): Promise<void> {
    return new Promise((resolve) => {
      this.#awaitingFresh.add(resolve)
      if (this.#at?.restarts !== undefined) this.#refresh(resolve)
    })
  }

  why(): string | Error {
    const { forwarder } = this.#holders
    return forwarder.channel && !forwarder.isSilent ? (this.#at?.following?.why() ?? '') : forwarder.why
  }

  stop(): void {
    this.#holders.forwarder.listeners.delete(this.#look)
    this.#at?.following?.stop()
    this.#at = undefined
  }

  readonly #look = (): void => {
    const { channel, isClosed, isSilent } = this.#holders.forwarder
    if (isClosed) return this.#fail(nodeClosed('no'))
    if (channel !== undefined && channel !== this.#at?.channel) this.#begin(channel)
    else if (this.#isLive !== (this.#state.live && !isSilent)) this.#show(this.#state)
  }

  #begin(channel: Channel): void {
    this.#at?.following?.stop()
    this.#at = { channel }
    const at = this.#at
    const listener: Listener = (state) => {
      if (this.#at !== at) return
      const isFirst = at.restarts === undefined
      const { hasValue, restarts, lineage } = this.#state
      at.restarts ??= hasValue ? restarts - state.restarts + Number(wasTakenBack(lineage, state.lineage)) : 0
      const waiting = isFirst ? [...this.#awaitingFresh] : []
      this.#show(at.restarts === 0 ? state : { ...state, restarts: state.restarts + at.restarts })
      for (const resolve of waiting) this.#refresh(resolve)
    }
    const peer = channel.isLocal ? this.#holders.peer() : undefined
    if (peer?.isClosing) return
    try {
      const source = this.#source(channel)
      at.following = peer
        ? followAt(peer, source, { ...this.#watcher, listener })
        : this.#followOver(channel, source, listener)
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  #followOver(channel: Channel, source: WatchSource, listener: Listener): Following {
    const { relay } = this.#watcher
    const [id, stopped] = [++watches, new AbortController()]
    const back = (news: WatchNews): void => {
      if ('ms' in news) return relay?.onCost?.(news.ms, news.inputBytes)
      const [[state, patch], { value }] = [news, this.#state]
      listener({ ...state, value: patch ? nextValue(value, patch, this.#holders.makeRef) : value })
    }
    const end = (error: unknown): void => {
      if (!(error instanceof ChannelClosed)) listener({ ...this.#state, isOver: true, error: error as Error })
    }
    const body: AttachRequests['watch'][0] = {
      id,
      source,
      isRelay: relay !== undefined,
    }
    channel.ask('watch', { body, options: {} }, { signal: stopped.signal, back }).then(end, end)
    return {
      fresh: async () => void (await channel.ask('fresh', { body: { id }, options: {} })),
      why: () => '',
      stop: () => stopped.abort(),
    }
  }

  /** If this holder ends first, the next one is asked. */
  #refresh(resolve: () => void): void {
    const at = this.#at
    const done = (): void => {
      if (!at?.channel.isOpen || (at.channel.isLocal && this.#holders.peer()?.isClosing)) return
      this.#awaitingFresh.delete(resolve)
      resolve()
    }
    at?.following?.fresh().then(done, () => {})
  }

  #show(state: State): void {
    this.#state = state
    this.#isLive = state.live && !this.#holders.forwarder.isSilent
    this.#watcher.listener(this.#isLive === state.live ? state : { ...state, live: false })
  }

  #fail(error: Error): void {
    queueMicrotask(() => this.#show({ ...this.#state, isOver: true, error }))
  }
}
