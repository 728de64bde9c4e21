// The public types of a node: its options, methods and events. Only types are here, so that the command line and the
// control socket can use the API without depending on how a node is built.

import type { MeshSettings } from '../../mesh/settings.ts'
import type { ActorClass, ActorClasses, AnyActor, AnyRef, RefOf, StateOf } from './actor.ts'
import type { CreateOptions, DeleteOptions } from './actor-options.ts'
import type { Admin } from './admin.ts'
import type { ArchiveOptions } from './archive.ts'
import type { CallOptions } from './call-options.ts'
import type { CLOSE } from './close.ts'
import type { MeshDefinition } from './definition.ts'
import type { Duration } from './durations.ts'
import type { Changes, ChangesOptions, IndexOf, StatesOf } from './indexes.ts'
import type { KeyValueStore } from './kv.ts'
import type { Logger } from './logger.ts'
import type { Audit } from './membership.ts'
import type { Services } from './services.ts'
import type { ActorName, PeerRef } from './status.ts'
import type { TakingTx, TransactionOptions, TransactionWork } from './transactions.ts'

/** Each setting can be left out, also within a group such as `membership`. */
type Overrides<Settings> = {
  readonly [Name in keyof Settings]?: Name extends `${string}Ms` ? Duration : Overrides<Settings[Name]>
}

/** Timeouts and limits of the protocol (docs/reference/options-and-errors.md). Omitted ones keep their defaults. */
export interface NodeSettings
  extends Overrides<
    Pick<
      MeshSettings,
      | 'maxCopies'
      | 'shards'
      | 'leaveTimeoutMs'
      | 'eraseEveryMs'
      | 'busyTimeoutMs'
      | 'diskTimeoutMs'
      | 'rebalanceMoves'
      | 'rebalanceEveryMs'
      | 'restartGraceMs'
      | 'membership'
      | 'headTimeoutMs'
      | 'candidateStaggerMs'
      | 'stickinessMs'
      | 'stepTimeoutMs'
    >
  > {}

/** @internal Our own tests change the other settings too. */
export interface NodeSettings extends Overrides<MeshSettings> {}

/** Options of `createNode`. */
export interface NodeOptions extends Omit<MeshDefinition, 'actors'> {
  /**
   * The peer's directory with identity, secret and logs. Created if missing. If another process holds it, this one attaches
   * to that, and takes over when it ends (docs/operating/one-machine.md).
   */
  readonly dataDir: string
  /**
   * The directory is a copy, and its original will never run again. Only needed if the peer cannot find that out itself
   * (`DATA_DIR_COPIED`, docs/operating/backup.md). Default false.
   */
  readonly moved?: boolean
  /**
   * Backs the mesh up continuously, so that any point in the last week can be restored (docs/operating/backup.md). A string is
   * the `url`: a directory, or `s3://bucket/prefix`. Give it to every peer that runs actors. Default: none.
   */
  readonly archive?: string | ArchiveOptions
  /** A name for people, which need not be unique. Default: the host name and the end of the peer ID. */
  readonly name?: string
  /**
   * Names the release of the app, such as a version or a commit, in up to 128 characters. It also decides which
   * process takes a data directory over. Default: `MESH_RELEASE` of the environment.
   */
  readonly release?: string
  /** Multiaddresses or `host:port`. Default `/ip4/127.0.0.1/tcp/0`: this machine only, on the last port or any free one. */
  readonly listen?: readonly string[]
  /**
   * Where others reach this peer, in place of the addresses on which it listens: for a container with a published port,
   * or behind port forwarding. `host:port`, or only a host, with the port on which it listens. Other peers look up the
   * host name. Invites contain these addresses.
   */
  readonly announce?: readonly string[]
  /**
   * IP addresses, or networks such as `10.0.0.0/8`, that this peer dials and accepts connections from. Default: all.
   * Peers there still need the secret.
   */
  readonly allow?: readonly string[]
  /** IP addresses or networks that it neither dials nor accepts, even if `allow` has them. A member there is still reached through relays. */
  readonly deny?: readonly string[]
  /**
   * libp2p transports besides TCP, such as `[webSockets()]` of `@libp2p/websockets`. `listen`, `announce` and `join` may
   * then have their addresses (docs/operating/networks.md).
   */
  readonly transports?: readonly ((components: never) => object)[]
  /**
   * Addresses of peers of the mesh. This peer tries them, and looks up their names again, as long as a peer is missing.
   * A peer with this option bootstraps no mesh, unless it has `expect`. One that finds itself at one of them is a server: see `keep`.
   */
  readonly join?: readonly string[]
  /**
   * For identical machines, which all have the same `secret` and `join`: once this many are there, they form a cluster.
   * They do so only if every address behind `join` answers, and none leads to a mesh. Later peers simply join. Usually 3.
   */
  readonly expect?: number
  /**
   * Milliseconds after which a first join fails with `JOIN_FAILED`, because nobody answers or the mesh has no head.
   * Meanwhile the log says what the peer waits for. Default 45,000; `Infinity`: never. A peer that returns to its mesh
   * does not wait.
   */
  readonly joinTimeoutMs?: Duration
  /** From `mesh members invite`. It makes this peer a member; later starts with the same directory do not need it. */
  readonly invite?: string
  /**
   * The mesh's secret, with which any number of peers can join until it is changed. Default: the one in the data
   * directory, or a new one for a new mesh.
   */
  readonly secret?: string
  /** The actor classes that can run here, by the names of their types: `{ Counter, Cart }`. */
  readonly actors?: ActorClasses
  /** For placement: `zone`, or any other label that actors ask for. */
  readonly labels?: Readonly<Record<string, string>>
  /**
   * Resources that the actors here share, such as `{ gpu: 2 }`. Types ask for them in their options. `cpu` defaults to the
   * number of cores, and actors with `isolation` are spread in proportion to it.
   */
  readonly resources?: Readonly<Record<string, number>>
  /** Find peers of the same mesh on the local network. Default false. */
  readonly mdns?: boolean
  /**
   * Run actors here. Default true, except for a visitor: see `keep`. While another process holds the data directory, the default is
   * true only for a server: with `keep: true`, in a worker of `node:cluster`, or started by `startMesh`, `mesh node` or `mesh dev`.
   */
  readonly host?: boolean
  /**
   * Keep replicas, and count for the quorum. Say `true` for a server that joins, and never for a script.
   * Default true for the founder, for a peer whose own address is in `join` or whose role is `keep`, and for a directory that
   * was one of these or had `true` before. Any other peer without this option is a visitor: it only calls, and can end at any time.
   */
  readonly keep?: boolean
  /**
   * The memory that this peer plans with, in bytes, at least 256 MiB: for Node.js itself, actors, calls, caches and RocksDB.
   * The app's own objects come on top. Beyond their share, the least recently used actors are passivated, whatever their
   * `idleMs` says. Actors with running work stay. If V8's heap limit is above this number, the whole process
   * collects garbage more often, as it would in a small container.
   * The processes that run actors on one data directory divide it among them, so give all the same number.
   * Default: three quarters of the container's limit; without one, up to half of the machine, for actors that are in use.
   */
  readonly memoryBytes?: number
  /**
   * With less free space than this, the disk counts as full: the mesh refuses new data with `DISK_FULL`, and uses the rest
   * for deletions, compaction and failovers. Default: a tenth of the disk, from 64 MiB to 2 GiB. 0: no reserve.
   */
  readonly diskReserveBytes?: number
  /**
   * What the retired logs of the last day may take on this peer's disk. `admin.actors.history` and `admin.actors.restore` read them
   * (docs/guide/history.md). They give way when the disk gets short. 0 keeps none. Default: a tenth of the disk.
   */
  readonly retainedBytes?: number
  /** Timeouts and limits of the protocol. Omitted ones keep their defaults. */
  readonly settings?: NodeSettings
  /**
   * A pino logger, or any object with its methods `debug`, `info`, `warn`, `error` and `fatal`. Default: warnings on
   * stderr.
   */
  readonly logger?: Logger
  /** Answer the `mesh` commands on the local control socket. Default false. */
  readonly control?: boolean
  /**
   * Serve a web page about the mesh on this machine (docs/operating/observing.md), at the address {@link MeshNode.dashboard}. Also
   * serves the control socket. Default false.
   */
  readonly dashboard?: boolean
  /**
   * Where to serve `/metrics` for Prometheus, `/livez`, `/readyz` and `/servingz` over HTTP: `host:port`, or only a port, which only
   * this machine can reach. Whoever reaches it can read it. Default: nowhere.
   */
  readonly metrics?: string
}

/** The result of {@link MeshNode.leave}. */
export interface LeaveOutcome {
  /**
   * False if the hand-over did not finish, so that the others have to recover actors or replicas as after a crash. The last
   * peer, and peers that all leave at once, have nothing to finish: their disks keep everything.
   */
  readonly handedOver: boolean
}

/** The outcome for the actors in one shard of a lost peer. */
export interface ActorRecovered {
  readonly type: string
  /** Only for an actor with a dedicated shard. */
  readonly name: string | undefined
  /** `<type> shard <n>`, or `<type>/<name>` for a dedicated one. */
  readonly shard: string
  /** About how many actors it has. */
  readonly count: number
  /**
   * `recovered`: with all answered calls. After an accepted loss, `uncertain`: some or all of them may be missing, and
   * `lost`: no record is left, so it begins anew.
   */
  readonly outcome: 'recovered' | 'uncertain' | 'lost' | 'waiting'
  /** The record from which it continues, or why it was not recovered. */
  readonly detail: string
}

/** An actor on this peer. */
export interface ActorHere {
  readonly type: string
  readonly name: string
  readonly epoch: number
}

/** The events of a node, with their details. */
export interface NodeEvents {
  /** A peer has joined the mesh, or has come back. */
  readonly 'peer:joined': PeerRef
  /** A peer was declared `dead`, or has `left` in order. */
  readonly 'peer:lost': PeerRef & { readonly liveness: 'dead' | 'left' }
  /** Once for each shard that the report of a lost peer names: up to 200, the worst outcomes first. */
  readonly 'actor:recovered': ActorRecovered
  /** An actor was loaded on this peer; `restored`: with a state from a log. */
  readonly 'actor:activated': ActorHere & { readonly restored: boolean }
  /** The actor left this peer's memory: nobody called it for its `idleMs`, or the peer needed the room. */
  readonly 'actor:passivated': ActorHere
  /**
   * The actor is not on this peer any more. `stopped` comes at each deletion, also at one that frees a kept name. An
   * actor that was passivated long ago moves without this event.
   */
  readonly 'actor:left': ActorHere & { readonly reason: 'moved' | 'stopped' }
  /**
   * Nobody caught an error of an actor on this peer: in a timer, a callback, or a promise without a handler. The actor
   * and its running calls continue. `error` is the thrown value, or a copy if the actor runs in a worker.
   */
  readonly 'actor:error': ActorHere & { readonly error: unknown }
  /**
   * Somebody has changed the members, or ended an actor. It comes on every running peer, and the logger gets it as
   * `info`.
   */
  readonly audit: Audit
  /** Another peer leads the mesh now. */
  readonly 'head:changed': { readonly head: PeerRef | null; readonly term: number }
  /** The others considered this peer lost: it dropped its actors and continues as if newly started. */
  readonly fenced: { readonly boot: string }
  /** A one-way call failed, which an actor on this peer has made, or which this peer was delivering for the app. */
  readonly 'send:failed': SendFailure
  /** The method of an alarm threw, for an actor on this peer. */
  readonly 'alarm:failed': AlarmFailure
  /** A workflow of an actor on this peer has failed, and becomes a dead letter. */
  readonly 'workflow:failed': WorkflowFailure
  /** Something needs the attention of an operator. Without a listener, the logger gets it. */
  readonly warning: { readonly code: string; readonly text: string }
}

/** A one-way call that failed. */
export interface SendFailure extends ActorName {
  /** The actor that sent it; undefined if the app did. */
  readonly from: ActorName | undefined
  readonly method: string
  /** Counts from 1. */
  readonly attempt: number
  /** False: it has failed for good. It becomes a dead letter, unless its target was deleted. */
  readonly willRetry: boolean
  /** The error of the method, or the reason why it was not called. */
  readonly error: unknown
}

/** An alarm whose method threw. */
export interface AlarmFailure extends ActorName {
  readonly id: string
  readonly method: string
  /** Counts from 1. */
  readonly attempt: number
  /** False: it has failed for good, and becomes a dead letter. An interval runs again at its next time. */
  readonly willRetry: boolean
  readonly error: unknown
}

/** A workflow that has failed. It keeps its results. */
export interface WorkflowFailure extends ActorName {
  readonly id: string
  readonly method: string
  readonly error: unknown
}

/** A running peer of the mesh. */
export interface MeshNode {
  readonly peerId: string
  readonly name: string
  readonly dataDir: string
  /** The address of the web page, if there is one. Whoever has it can call and restore actors, so treat it like a password. */
  readonly dashboard: string | undefined
  /** Resolves when the node has stopped, whoever stopped it. */
  readonly closed: Promise<void>

  /** Returns a typed reference. The first call that is no read creates the actor, with `init` as its constructor's arguments. */
  actor<Class extends ActorClass>(type: Class, name: string, ...init: unknown[]): RefOf<Class>
  actor(type: string, name: string, ...init: unknown[]): AnyRef
  /** Calls a method by names, without types. Creates the actor if the method may write. Rejects with a MeshError or ActorError. */
  call(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown>

  /** A small key-value store that all peers of the mesh share. Also works on peers that run no actors. */
  readonly kv: KeyValueStore

  /** What the actors here get as `this.context.services`. Throws BAD_STATE_CHANGE if the node has none. */
  readonly services: Services
  /**
   * Whether the actor was created and not deleted; a stopped one still has its name. Creates nothing. It asks the
   * owner of the name's shard each time, so the answer was true at some moment during the call. Rejects with
   * BAD_INPUT for a name that no actor can have, and with MESH_UNAVAILABLE if there is no answer within 30 s.
   */
  hasActor(type: ActorClass | string, name: string): Promise<boolean>
  /**
   * Runs `work` as a transaction: what it does through its parameter `tx` takes effect together when it returns, or not at
   * all. It runs again after a conflict. Rejects with what `work` throws, with TAKEN, KEY_REUSED or TRANSACTION_LIMIT, or like
   * a call. Only an error with `executed: 'unknown'` leaves open whether it has committed. Needs the role `host`.
   */
  transaction<Result, Fn = unknown>(
    work: TransactionWork<Result> & TakingTx<Fn>,
    options?: TransactionOptions,
  ): Promise<Result>
  /** Finds actors by their state: `await node.index(Ticket, 'mine').page({ prefix: [me] })`. */
  readonly index: IndexOf
  /** Reads many states in one go: `await node.states(User, ['ada', 'bob'])`. */
  readonly states: StatesOf
  /**
   * The states of all actors of a type, and then their changes and deletions. It may skip values in between or repeat one,
   * but never goes back, and never misses the last. It starts no actor, and waits through failovers.
   *
   * Needs the role `host`, and the key if there is one. Rejects with CURSOR_EXPIRED if `after` is too old. With
   * `follow: false`, also with MESH_UNAVAILABLE after 30 s without progress.
   */
  changes<A extends AnyActor>(type: ActorClass<A>, options?: ChangesOptions): Changes<StateOf<A>>
  changes(type: string, options?: ChangesOptions): Changes
  /**
   * Creates an actor before its first call, or again after a deletion with `keepName`.
   * Resolves when it has started and is durable. Rejects like a call, and with BAD_INPUT if the actor exists.
   */
  createActor(type: string | ActorClass, name: string, options?: CreateOptions): Promise<void>
  /**
   * Deletes an actor with its state, once its running calls have ended. The next call makes a new actor. So does one that
   * was waiting, but no send from before the deletion. Open workflows leave dead letters.
   * Rejects like a call, and with NOT_FOUND if it does not exist. It waits for the actor's undelivered sends,
   * and goes on after a timeout.
   */
  deleteActor(type: ActorClass | string, name: string, options?: DeleteOptions): Promise<void>
  /** For operators: the status, members, backups, dead letters, and all else that the command `mesh` does. */
  readonly admin: Admin
  /**
   * Finishes the calls that this peer makes and runs, stores its app's sends, hands the actors over to other peers, and
   * closes, after at most `settings.leaveTimeoutMs` and a few seconds. Calls that the app makes too late reject with
   * MESH_UNAVAILABLE and `executed: 'no'`. The last peer, and peers that all leave at once, keep everything on their disks, including the changes of
   * `onDeactivate`. The peer keeps its vote and its replicas, so two of three have to run; see `admin.members.remove`.
   * Since it waits for running calls, a method of an actor must not await it.
   */
  leave(): Promise<LeaveOutcome>
  /** @internal */
  [CLOSE](): Promise<void>
  /** Subscribes to an event. Returns the function that ends the subscription. Throws BAD_INPUT for an unknown event. */
  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void
}
