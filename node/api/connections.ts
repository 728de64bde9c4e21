// Connections, as an actor sees them, and as the process does that holds one.

/** The methods with which a class takes connections. One of them is enough. */
export const CONNECTION_HOOKS: readonly string[] = ['onConnect', 'onMessage', 'onDisconnect']

/** The key under which an actor's context has its {@link Connections}. */
export const CONNECTIONS = Symbol('connections')

/** The second type parameter of `Actor`. All four are plain data, like the arguments of a call. */
export interface ConnectionTypes {
  /** Who has connected. */
  readonly user?: unknown
  /** What the actor stores with a connection. */
  readonly data?: unknown
  /** The messages that the actor gets. */
  readonly receives?: unknown
  /** The messages that the actor sends. */
  readonly sends?: unknown
}

/**
 * Why a connection has ended. `code` is from 1000 to 4999, as for a WebSocket. An app should take its own from 4000 on.
 * The mesh uses 1000 (closed), 1001 (the actor was deleted, or the peer has left), 1006 (lost), 1008 (refused, or a flood),
 * 1011 (`onMessage` has failed), 1012 (the actor no longer has the connection) and 1013 (overloaded).
 */
export interface CloseReason {
  readonly code: number
  readonly reason: string
}

/** One connection of an actor. The object may keep it in a field, and use it in any later method. */
export interface Connection<Types extends ConnectionTypes = ConnectionTypes> {
  /** Stays the same through failovers, moves and a resume. It is no secret, so other users may see it. */
  readonly id: string
  /** As given to `connect`. Frozen. */
  readonly user: Types['user']
  /** The last value of `setData`; undefined before. Frozen. */
  readonly data: Types['data'] | undefined
  /** Stores up to 16 KiB with the connection, as a part of the running method's change. Throws BAD_STATE_CHANGE in a read or a step. */
  setData(data: Types['data']): void
  /**
   * Sends a message of up to 16 MiB, at most once. In a method that may write, the message leaves with the method's change, and
   * never if the method throws. In a read or a step it leaves at once. Does nothing if the connection is closed.
   * Throws TOO_LARGE, or BAD_STATE_CHANGE in a watched method.
   */
  send(message: Types['sends']): void
  /** Ends the connection after the messages sent so far. `onDisconnect` follows. Default code: 1000. Throws like `setData`. */
  close(code?: number, reason?: string): void
}

/** `this.connections`: each connection from its `onConnect` until its `onDisconnect`, the oldest first. Only inside methods. */
export interface Connections<Types extends ConnectionTypes = ConnectionTypes>
  extends Iterable<Connection<Types>> {
  readonly size: number
  get(id: string): Connection<Types> | undefined
  /** Like `send` on each connection, but the message is encoded once, and travels once to each peer. */
  broadcast(message: Types['sends'], options?: BroadcastOptions): void
}

export interface BroadcastOptions {
  /** Connections, or their IDs, that do not get the message. */
  readonly except?: Pick<Connection, 'id'> | string | readonly (Pick<Connection, 'id'> | string)[] | undefined
}

/** Options of `ref.connect`. */
export interface ConnectOptions<User = unknown> {
  /** Becomes `connection.user`. At most 16 KiB. It is stored while the connection lasts. */
  readonly user?: User
  /**
   * For a server that connects on behalf of a client, which may come back through another peer. Sockets with the same `key` and
   * an equal `user` are one connection, and the one with the highest `attempt` has it. `key` is a secret of 16 to 256
   * characters, and `attempt` a whole number from 0. With `wasOpen`, a connection that has ended does not begin again: the
   * socket is closed with 1012, or with 1001 if the actor was deleted.
   */
  readonly resume?: { readonly key: string; readonly attempt: number; readonly wasOpen?: boolean }
}

export interface SocketStatus {
  /** True while the actor's host has the connection. Otherwise messages wait here. */
  readonly live: boolean
  /**
   * How often the connection has gone on with another object of the actor, or was taken over from another socket. Only then
   * can messages have been lost, in either direction.
   */
  readonly resumes: number
}

/** How a socket has ended. `error` is the cause, if there is one, such as the error of `onConnect`. */
export interface SocketEnd extends CloseReason {
  readonly error?: Error
}

/** The other end of a connection: `const socket = node.actor(Room, 'a').connect({ user })`. It follows the actor to any host. */
export interface ActorSocket<Types extends ConnectionTypes = ConnectionTypes>
  extends SocketStatus,
    Disposable {
  /** The actor's `connection.id`. */
  readonly id: string
  /** Resolves when the change of `onConnect` is durable. Rejects if the socket ends before that, with `SocketEnd.error`. */
  readonly opened: Promise<void>
  /** Never rejects. After `close`, it resolves when `onDisconnect` has run, or the host has been silent for 10 s. */
  readonly ended: Promise<SocketEnd>
  /**
   * Sends a message of up to 16 MiB, in order and at most once. It may be called before `opened`, and does nothing after `close`.
   * False asks the sender to wait for `drained()`. If 32 MiB wait, the socket is closed with code 1008. Throws TOO_LARGE or
   * UNSERIALISABLE_STATE.
   */
  send(message: Types['receives']): boolean
  /** Resolves when `send` has room again, or the socket has ended. */
  drained(): Promise<void>
  /**
   * `listener` gets each message, frozen. The first listener also gets those that came before it. All sockets of a process get the
   * same `shared` object for one broadcast, so a `WeakMap` can cache work on it. Returns the function that unsubscribes.
   */
  subscribe(listener: (message: Types['sends'], shared: object) => void): () => void
  /** `listener` hears each change of `live` and `resumes`, in order with the messages. Returns the function that unsubscribes. */
  onStatus(listener: (status: SocketStatus) => void): () => void
  /** Ends the connection after the messages sent so far. `onDisconnect` gets `code` (default 1000) and `reason`. */
  close(code?: number, reason?: string): void
  /** Ends only this socket. The actor keeps the connection for 10 s, in which another socket can `resume` it. */
  detach(): void
}

/** The arguments of `ref.connect`. The user is required if its type does not allow `undefined`. */
export type ConnectArguments<User> = undefined extends User
  ? [options?: ConnectOptions<User>]
  : [options: ConnectOptions<User> & { readonly user: User }]
