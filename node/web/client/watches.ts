// The watches of a client. Equal ones share one feed, which lives while it has listeners.

import { type Patch, patched } from '../../../checkpoint/records/patches.ts'
import type { ClientSession, Target } from './session.ts'
import type { ClientWatch, ClientWatchState } from './types.ts'

type State = ClientWatchState<unknown>
type Listener = (state: State) => void

export const NOTHING_YET: ClientWatchState<never> = {
  value: undefined,
  hasValue: false,
  live: false,
  isOver: false,
  error: undefined,
  restarts: 0,
}

interface Feed {
  state: State
  readonly listeners: Set<Listener>
  /** Its ID in the session, once it has begun. */
  id: number | undefined
}

export class ClientWatches {
  readonly #session: ClientSession
  readonly #feeds = new Map<string, Feed>()

  constructor(session: ClientSession) {
    this.#session = session
  }

  /** Has no effect, so a render may call it. */
  watch(target: Target, args: string): ClientWatch<unknown> {
    const feeds = this.#feeds
    const key = JSON.stringify([this.#session.id, target.type, target.name, target.method]) + args
    const subscribe = (listener: Listener): (() => void) => {
      const feed = feeds.get(key) ?? { state: NOTHING_YET, listeners: new Set(), id: undefined }
      feeds.set(key, feed)
      // A failed watch gets another try: the user may have logged in since.
      if (feed.id === undefined || feed.state.isOver) this.#begin(feed, target, args)
      const own = guarded(listener)
      feed.listeners.add(own)
      own(feed.state)
      return () => {
        feed.listeners.delete(own)
        // Deferred, because React unmounts one component just before it mounts the next.
        queueMicrotask(() => {
          if (feed.listeners.size > 0 || feeds.get(key) !== feed) return
          feeds.delete(key)
          this.#session.end(feed.id!)
        })
      }
    }
    return {
      key,
      get state() {
        return feeds.get(key)?.state ?? NOTHING_YET
      },
      subscribe,
      [Symbol.asyncIterator]: () => valuesOf(subscribe),
    }
  }

  #begin(feed: Feed, target: Target, args: string): void {
    const change = (changes: Partial<State>): void => {
      feed.state = { ...feed.state, ...changes }
      for (const listener of [...feed.listeners]) if (feed.listeners.has(listener)) listener(feed.state)
    }
    /** Each connection counts from 0. */
    let earlierRestarts = 0
    feed.state = NOTHING_YET
    feed.id = this.#session.begin({
      request: { kind: 'watch', ...target },
      body: args,
      hear({ kind, live, restarts }, body) {
        const status = { live, restarts: earlierRestarts + restarts }
        if (kind === 'status') return change(status)
        const value = kind === 'value' ? body : patched(feed.state.value, body as Patch, new WeakSet())
        change({ ...status, value, hasValue: true })
      },
      pause() {
        earlierRestarts = feed.state.restarts
        if (feed.state.live) change({ live: false })
      },
      end: (error) => change({ live: false, isOver: true, error }),
    })
  }
}

/** A listener's error is uncaught, as with any event. It must not keep the others from hearing, or break the connection. */
const guarded =
  (listener: Listener): Listener =>
  (state) => {
    try {
      listener(state)
    } catch (error) {
      queueMicrotask(() => {
        throw error
      })
    }
  }

/** Holds only the newest value, however slow the loop is. */
async function* valuesOf(subscribe: ClientWatch<unknown>['subscribe']): AsyncGenerator<unknown> {
  let state: State = NOTHING_YET
  let given: State = NOTHING_YET
  let wake = (): void => {}
  const unsubscribe = subscribe((next) => {
    if (!state.isOver) state = next
    wake()
  })
  try {
    for (;;) {
      if (state.hasValue && !(given.hasValue && Object.is(given.value, state.value))) {
        given = state
        yield state.value
      } else if (state.error !== undefined) throw state.error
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
