// The client, as an app sees it.

import type { Duration } from '../../api/durations.ts'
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
  /**
   * By the name of a type, or `lists/<name>`: the `version` of its class for which this page was made. Default: the version at the first
   * gateway that the client reaches. A gateway whose class means something else refuses with PAGE_OUTDATED.
   */
  readonly versions?: Readonly<Record<string, number>> | undefined
}

/** Access to the actors, for whoever is signed in. It is connected only while it has something to do. */
export interface Client<Gateway extends HasApi> {
  actor<Type extends keyof ApiOf<Gateway> & string>(type: Type, name: string): ClientRef<ApiOf<Gateway>[Type]>
  /** One of the gateway's `lists`, with the arguments for its range. */
  list<Name extends keyof ListsOf<Gateway> & string>(
    name: Name,
    ...args: ListsOf<Gateway>[Name]['args']
  ): ClientList<ListsOf<Gateway>[Name]['row']>
  /** Without Better Auth, call it after this page has signed in or out. Watches drop their values and begin anew. Later calls are the new user's. */
  loginChanged(): void
  /** Ends all watches and connections, and rejects open and later calls with CLIENT_CLOSED. What an open connection has sent still leaves. To know that it has arrived, first close that connection, and await its `ended`. */
  close(): void
}

export interface ClientCallOptions {
  /** This user's calls of an actor with the same key take effect once within 24 hours, also from other clients. */
  readonly idempotencyKey?: string
  /** How long the client tries. Default and most: five minutes. */
  readonly timeoutMs?: Duration
  /** Ends the waiting. A call that was sent may still take effect. */
  readonly signal?: AbortSignal
}

type ConnectTo<Messages> = Messages extends { readonly input: infer Input; readonly output: infer Output }
  ? () => ClientConnection<Input, Output>
  : never

/** The exposed methods of one actor. */
export type ClientRef<Api extends ActorApi> = {
  readonly [K in keyof Api['methods']]: (
    ...args: Api['methods'][K]['args']
  ) => Promise<Awaited<Api['methods'][K]['returns']>>
} & {
  /** For the reads. */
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
  /** Opens a new connection, which lasts until `close()`. It needs the option `connect` of `expose`. */
  readonly connect: ConnectTo<Api['connection']>
  /** Equal for references of one client to one actor. No method has such a name. */
  readonly '~key': string
}

/** Some rows of a list, each `{ name, key, value }`. */
export interface ClientPage<Row> {
  readonly rows: readonly Row[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
  /** Only with `allowPartial`, or in a watch: the server cannot make the rows of some actor, which may be missing or old. */
  readonly incomplete?: true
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
  /** How often a value was taken back, as by a failover under a relaxed `durability`. It grows together with the older value. */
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

/** How a connection has ended: as the actor or the client has closed it, or with the `error` that has refused or ended it. */
export interface ClientConnectionEnd {
  /** From 1000 to 4999, as for a WebSocket. */
  readonly code: number
  readonly reason: string
  readonly error?: ClientError
}

/** What a client's connection knows at one moment. */
export interface ClientConnectionStatus {
  /** True while the actor's host has the connection. Otherwise the client keeps trying, until `end`. */
  readonly live: boolean
  /** The actor's `connection.id`. Undefined until the connection has opened. */
  readonly id: string | undefined
  /** How often it has gone on with another gateway, host or object. Only then can messages that were sent have been lost. */
  readonly resumes: number
  /** How often it could not be resumed, and has become a new connection: with another `id`, and another `onConnect`. */
  readonly restarts: number
  readonly end: ClientConnectionEnd | undefined
}

type TypeField<Message> = Message extends { readonly type: infer Type } ? Type : never

type WithType<Message, Type> = Message extends unknown
  ? Type extends TypeField<Message>
    ? Message
    : never
  : never

/** A connection to an actor. It sends `Input` and gets `Output`, in order and at most once, through any gateway and host. */
export interface ClientConnection<Input, Output> {
  /** The same object until something changes. */
  readonly status: ClientConnectionStatus
  /** Never rejects. */
  readonly ended: Promise<ClientConnectionEnd>
  /**
   * While no gateway has the connection, up to 64 messages wait. False if the message was dropped: beyond those, or after the
   * end, or because it is too large. Throws BAD_INPUT for what is no plain data.
   */
  send(message: Input): boolean
  /** `listener` gets each message from now on. Returns the function that unsubscribes. */
  subscribe(listener: (message: Output) => void): () => void
  /** Like `subscribe`, for the messages whose field `type` has this value. */
  on<const Type extends TypeField<Output>>(
    type: Type,
    listener: (message: WithType<Output, Type>) => void,
  ): () => void
  /** `listener` hears each change of `status`, in order with the messages. Returns the function that unsubscribes. */
  onStatus(listener: (status: ClientConnectionStatus) => void): () => void
  /**
   * `listener` hears why a message was refused: by a PublicError of `onMessage`, by the schema, or for its size. It also hears if
   * messages keep waiting for a budget. The connection goes on. Returns the function that unsubscribes.
   */
  onError(listener: (error: ClientError) => void): () => void
  /** Ends the connection after the messages sent so far. `onDisconnect` gets `code` (default 1000) and `reason`. */
  close(code?: number, reason?: string): void
}
