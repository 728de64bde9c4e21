// The watches of a client. Equal ones share one feed, which lives while it has listeners.
//
// - [sharing-is-unseen] A new listener gets no value before the gateway has answered a request that left after it came.
//   So its first value is as fresh as a read. And each has its own copies [watcher-cannot-corrupt].

import { frozen, OwnCopies } from '../../../checkpoint/records/frozen.ts'
import { type Patch, patched } from '../../../checkpoint/records/patches.ts'
import { wasTakenBack } from '../../api/lineage.ts'
import { type GatewayMessage, isPassing } from '../http/protocol.ts'
import { type ClientError, isSameError } from './error.ts'
import { tell } from './listeners.ts'
import type { ClientSession, ClientTarget, Lasting } from './session.ts'
import type { ClientWatch, ClientWatchState } from './types.ts'

type State = ClientWatchState<unknown>
type FeedMessage = Extract<GatewayMessage, { kind: 'fresh' | 'value' | 'patch' | 'status' }>

export const NOTHING_YET: ClientWatchState<never> = Object.freeze({
  value: undefined,
  hasValue: false,
  live: false,
  isOver: false,
  error: undefined,
  restarts: 0,
})

interface Subscriber {
  readonly listener: (state: State) => void
  /** It was the n-th to join. */
  readonly n: number
  readonly copies: OwnCopies
  state: State
}

const differs = (a: State, b: State): boolean =>
  Object.entries(a).some(([name, value]) => !Object.is(value, b[name as keyof State]))

class SharedFeed implements Lasting {
  readonly request: Lasting['request']
  readonly body: string
  readonly subscribers = new Set<Subscriber>()
  joined = 0
  #served = 0
  #state: State = NOTHING_YET
  /** Each attempt counts from 0. */
  #earlierRestarts = 0
  #lineage: string | undefined
  /** The next value is the first of an attempt, so its gateway does not know what this feed has shown. */
  #isPaused = false

  constructor(target: ClientTarget, args: string) {
    this.request = { kind: 'watch', ...target }
    this.body = args
  }

  hear(message: FeedMessage, body: unknown, served: number): void {
    if (message.kind === 'fresh') return this.#change({}, served)
    const { kind, live, restarts, lineage } = message
    if (this.#isPaused && wasTakenBack(this.#lineage, lineage)) this.#earlierRestarts++
    this.#isPaused = false
    this.#lineage = lineage
    const status = { live, restarts: this.#earlierRestarts + restarts }
    if (kind === 'status') return this.#change(status)
    const value = kind === 'value' ? body : patched(this.#state.value, body as Patch, new WeakSet())
    this.#change({ ...status, value: frozen(value), hasValue: true, error: undefined }, served)
  }

  pause(error?: ClientError): void {
    const { restarts, hasValue, error: before } = this.#state
    this.#earlierRestarts = restarts
    this.#isPaused = true
    if (error === undefined || (isPassing(error) && hasValue)) this.#change({ live: false })
    else
      this.#change(
        { ...NOTHING_YET, restarts, error: isSameError(before, error) ? before : error },
        this.joined,
      )
  }

  forget(): void {
    this.#change({ ...NOTHING_YET, restarts: this.#state.restarts })
  }

  end(): void {
    this.#change({ live: false, isOver: true, error: undefined })
  }

  #change(changes: Partial<State>, served = 0): void {
    this.#state = { ...this.#state, ...changes }
    this.#served = Math.max(this.#served, served)
    for (const subscriber of this.subscribers) {
      const { value, isOver } = this.#state
      const state =
        subscriber.n <= this.#served // [sharing-is-unseen]
          ? { ...this.#state, value: subscriber.copies.of(value) }
          : { ...NOTHING_YET, isOver }
      if (!differs(state, subscriber.state)) continue
      subscriber.state = Object.freeze(state)
      tell(subscriber.listener, state)
    }
  }
}

export class ClientWatches {
  readonly #session: ClientSession
  readonly #feeds = new Map<string, SharedFeed>()

  constructor(session: ClientSession) {
    this.#session = session
  }

  /** Has no effect, so a render may call it. */
  watch(target: ClientTarget, args: string): ClientWatch<unknown> {
    const feeds = this.#feeds
    const key = JSON.stringify([this.#session.id, target.type, target.name, target.method]) + args
    const own = new Set<Subscriber>()
    const subscribe = (listener: Subscriber['listener']): (() => void) => {
      const feed = feeds.get(key) ?? new SharedFeed(target, args)
      const subscriber = { listener, n: ++feed.joined, copies: new OwnCopies(), state: NOTHING_YET }
      feeds.set(key, feed)
      feed.subscribers.add(subscriber)
      own.add(subscriber)
      tell(listener, NOTHING_YET)
      this.#session.keep(feed)
      return () => {
        feed.subscribers.delete(subscriber)
        own.delete(subscriber)
        // Deferred, because React unmounts one component just before it mounts the next.
        queueMicrotask(() => {
          if (feed.subscribers.size > 0 || feeds.get(key) !== feed) return
          feeds.delete(key)
          this.#session.end(feed)
        })
      }
    }
    return {
      key,
      get state() {
        const [oldest] = own.size > 0 ? own : (feeds.get(key)?.subscribers ?? [])
        return oldest?.state ?? NOTHING_YET
      },
      subscribe,
      [Symbol.asyncIterator]: () => valuesOf(subscribe),
    }
  }
}

/** Holds only the newest value, however slow the loop is. */
async function* valuesOf(subscribe: ClientWatch<unknown>['subscribe']): AsyncGenerator<unknown> {
  let state: State = NOTHING_YET
  let given: State = NOTHING_YET
  let wake = (): void => {}
  const unsubscribe = subscribe((next) => {
    state = next
    wake()
  })
  try {
    for (;;) {
      if (state.hasValue && !(given.hasValue && Object.is(given.value, state.value))) {
        given = state
        yield state.value
      } else if (state.error !== undefined && !isPassing(state.error)) throw state.error
      else if (state.isOver) return
      else
        await new Promise<void>((resolve) => {
          wake = resolve
        })
    }
  } finally {
    unsubscribe()
  }
}
