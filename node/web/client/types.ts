// The client, as an app sees it.

import type { Watcher } from '../../api/watcher.ts'
import type { ActorApi, ApiOf, HasApi, ListsOf, Paging } from '../http/api.ts'
import type { ClientError } from './error.ts'

export interface ClientOptions {
  /** The gateway, such as `https://example.com/mesh`, or `/mesh` in a page. Several are tried in their order. */
  readonly url: string | readonly string[]
  /** The gateway's `user` sees it as `Authorization: Bearer <token>`. A function is asked at each use of the client, so it should cache. */
  readonly token?: string | (() => string | null | undefined | Promise<string | null | undefined>) | undefined
  /** Use only this one. Default: a WebSocket, or else an event stream over `http`, which can do the same. */
  readonly transport?: 'websocket' | 'http'
}

/** Access to the actors, for whoever is signed in. It is connected only while it has something to do. */
export interface Client<Gateway extends HasApi> {
  actor<Type extends keyof ApiOf<Gateway> & string>(type: Type, name: string): ClientRef<ApiOf<Gateway>[Type]>
  /** One of the gateway's `lists`, with the arguments for its range. */
  list<Name extends keyof ListsOf<Gateway> & string>(
    name: Name,
    ...args: ListsOf<Gateway>[Name]['args']
  ): ClientList<ListsOf<Gateway>[Name]['row']>
  /** Call it after this page has signed in or out. Watches drop their values and begin anew. Later calls are the new user's. */
  loginChanged(): void
  /** Ends all watches, and rejects open and later calls with CLIENT_CLOSED. */
  close(): void
}

export interface ClientCallOptions {
  /** This user's calls of an actor with the same key take effect once within 24 hours, also from other clients. */
  readonly idempotencyKey?: string
  /** How long the client tries. Default and most: five minutes. */
  readonly timeoutMs?: number
  /** Ends the waiting. A call that was sent may still take effect. */
  readonly signal?: AbortSignal
}

/** The exposed methods of one actor. */
export type ClientRef<Api extends ActorApi> = {
  readonly [K in keyof Api['methods']]: (
    ...args: Api['methods'][K]['args']
  ) => Promise<Awaited<Api['methods'][K]['returns']>>
} & {
  /** For the methods in `readOnly`. */
  readonly watch: {
    readonly [K in keyof Api['methods']]: Watcher<
      K & string,
      Api['reads'],
      Api['methods'][K]['args'],
      ClientWatch<Awaited<Api['methods'][K]['returns']>>
    >
  }
  /** The same actor with other options for its calls. */
  with(options: ClientCallOptions): ClientRef<Api>
}

/** Some rows of a list, each `{ name, key, value }`. */
export interface ClientPage<Row> {
  readonly rows: readonly Row[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
}

/** The rows of an index that the gateway chooses for this user. While the index is not ready, the client keeps trying. */
export interface ClientList<Row> {
  page(paging?: Paging): Promise<ClientPage<Row>>
  count(): Promise<number>
  /** When a call of this client resolves, the watch has its changes, unless that takes over a second. */
  watch(paging?: Paging): ClientWatch<ClientPage<Row>>
  watchCount(): ClientWatch<number>
  /** The same list with other options for `page` and `count`. */
  with(options: Omit<ClientCallOptions, 'idempotencyKey'>): ClientList<Row>
}

/** What a client's watch knows at one moment. */
export interface ClientWatchState<T> {
  /** Undefined until `hasValue`. It is frozen. A Map, Set, Date or typed array cannot be, so each listener has its own copies. */
  readonly value: T | undefined
  readonly hasValue: boolean
  /** False before the first value, and while the value may be old. The watch keeps trying. */
  readonly live: boolean
  /** The client was closed. */
  readonly isOver: boolean
  /** Why it has no value. The watch keeps trying. */
  readonly error: ClientError | undefined
  /** How often a value was taken back, as by a failover under a relaxed `checkpoint`. It grows together with the older value. */
  readonly restarts: number
}

/** A read that stays fresh. Making one costs nothing: it runs while a loop or a listener uses it. */
export interface ClientWatch<T> extends AsyncIterable<T> {
  /** Equal for watches with the same client, actor, method and arguments. */
  readonly key: string
  /** What its oldest listener has heard last, or else that of an equal watch. The same object until something changes. */
  readonly state: ClientWatchState<T>
  /** `listener` is called at once, and at each change of `state`. Returns the function that unsubscribes. */
  subscribe(listener: (state: ClientWatchState<T>) => void): () => void
}
