// The public types of a node: its options, methods and events. Only types are here, so that the command line and the
// control socket can use the API without depending on how a node is built.

import type { MigrationStatus } from '../../mesh/registry/migrations.ts'
import type { Role } from '../../mesh/registry/roles.ts'
import type { Report } from '../../mesh/registry/types.ts'
import type { MeshSettings } from '../../mesh/settings.ts'
import type { ActorClass, ActorClasses, AnyActor, AnyRef, RefOf, StateOf } from './actor.ts'
import type { ActorPage, ActorQuery } from './actor-list.ts'
import type { CreateOptions, DeleteOptions, RestartOptions } from './actor-options.ts'
import type { ArchiveGap, ArchiveOptions, ArchiveStatus, ArchiveVerified, Lack, Progress } from './archive.ts'
import type { CallOptions } from './call-options.ts'
import type { CLOSE } from './close.ts'
import type { ConsumerStatus } from './consumers.ts'
import type { DeadLetter, DeadLetterGroup, DeadLetterQuery, DeadLetterRetryOptions } from './dead-letters.ts'
import type { JobStatus, MeshDefinition } from './definition.ts'
import type { Change, ChangesOptions, IndexOf, StatesOf } from './indexes.ts'
import type { ActorExplained, ActorState, ImportedActor, ImportOptions, StateOptions } from './inspection.ts'
import type { KeyValueStore } from './kv.ts'
import type { Logger } from './logger.ts'
import type {
  Audit,
  ExpelOptions,
  ExpelOutcome,
  InviteOptions,
  InviteStatus,
  RemoveOutcome,
  RoleOutcome,
  RotateOutcome,
} from './membership.ts'
import type { PeerMetrics } from './metrics.ts'
import type { MigrateOptions } from './migrations.ts'
import type { RestoreActorsOptions, RestoredActors } from './restoring.ts'
import type { Services } from './services.ts'
import type { ActorName, CopyStatus, GroupStatus, IndexNotice, PeerRef, Risk } from './status.ts'
import type { TakingTx, TransactionOptions, TransactionWork } from './transactions.ts'
import type { WorkflowPage, WorkflowQuery } from './workflow-types.ts'

/** Time-outs and limits of the protocol, explained in mesh/settings.ts. Omitted ones keep their defaults. */
export type NodeSettings = Partial<MeshSettings>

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
   * Backs the mesh up continuously, so that any moment of the last week can be restored (docs/operating/backup.md). A text is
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
   * A peer with this option founds no mesh, unless it has `expect`. One that finds itself at one of them is a server: see `keep`.
   */
  readonly join?: readonly string[]
  /**
   * For identical machines, which all have the same `secret` and `join`: once this many are there, they found one mesh.
   * They do so only if every address behind `join` answers, and none leads to a mesh. Later peers simply join. Usually 3.
   */
  readonly expect?: number
  /**
   * Milliseconds after which a first join fails with `JOIN_FAILED`, because nobody answers or the mesh has no head.
   * Meanwhile the log says what the peer waits for. Default 45,000; `Infinity`: never. A peer that returns to its mesh
   * does not wait.
   */
  readonly joinTimeoutMs?: number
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
   * Keep copies, and count for the quorum. Say `true` for a server that joins, and never for a script.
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
   * What the retired logs of the last day may take on this peer's disk. `history()` and `restoreActors` read them
   * (docs/reference/history.md). They give way when the disk gets short. 0 keeps none. Default: a tenth of the disk.
   */
  readonly retainedBytes?: number
  readonly settings?: NodeSettings
  /** Default: warnings on stderr. */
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

/** The current state of this peer and its mesh, as the peer sees them. */
export interface NodeStatus {
  readonly peerId: string
  readonly name: string
  readonly boot: string
  /** The processes on this data directory: its holder, then the others in the order of succession. Left out if there is only one. */
  readonly processes?: readonly (ProcessStatus & { readonly pid: number })[]
  /** This process is not the holder. All else here is the holder's status, from up to a second ago. */
  readonly attached?: true
  /** ID of the mesh; empty until the peer has seen the registry. */
  readonly meshId: string
  readonly head: PeerRef | null
  readonly isHead: boolean
  /** How often the registry was rescued. Its terms begin at 0 after each rescue. */
  readonly generation: number
  /** Term of the registry that this peer knows; -1 if there is none yet. */
  readonly term: number
  /** Machines that are alive or suspect, including this one. */
  readonly members: number
  /** In all processes of this machine. */
  readonly actorsHere: number
  /** Actors of the app that are neither stopped nor dead. All counts of actors may be a second behind. */
  readonly actorsTotal: number
  /**
   * False if the counts of actors, here and in `members()` and `groups()`, may be further behind: after a start, without
   * a head, and until the journals of a lost host have been read.
   */
  readonly countsComplete: boolean
  /** The resources that this peer offers, by name. */
  readonly resources: Readonly<Record<string, ResourceStatus>>
  readonly registryReplicas: number
  /**
   * The registry has as many live replicas as possible. Otherwise, the loss of another peer may leave the mesh without
   * a head.
   */
  readonly registrySafe: boolean
  /** The mesh has accepted this start of the peer, which may now run actors and keep replicas. */
  readonly admitted: boolean
  /** Pairs of peers that do not reach each other, each once; empty if all is well. */
  readonly missingLinks: readonly MissingLink[]
  /** Pairs of live peers that reach each other only through a third one. */
  readonly relayedLinks: readonly RelayedLink[]
  /** A sentence for each live peer whose replicas are behind or damaged; empty if all is well. */
  readonly unsoundCopies: readonly string[]
  /** The progress of the peers that are fetching their copies; left out if none is. */
  readonly copying?: readonly CopyStatus[]
  /** What one more lost peer would stop or lose; empty if the mesh survives the loss of any one. */
  readonly risks: readonly Risk[]
  /** The whole mesh is one dev server, such as `mesh dev`. So `mesh status` and the dashboard leave its `risks` out. */
  readonly development?: true
  /** The number of dead letters in the mesh. It may be a moment behind. */
  readonly deadLetters: number
  /** The mesh was restored, and begins no work by itself until {@link MeshNode.resume}. */
  readonly paused: boolean
  /** How far the continuous backup has got. Left out if this peer lacks the option, and no archiver has reported to it. */
  readonly archive?: ArchiveStatus
  /** While live processes with the same classes run different releases, such as `1 of 3 on v2, 2 on v1`; left out otherwise. */
  readonly rollOut?: string
  /** The migrations that wait, run or have failed, and downgrades until their rollback is over. Left out if there is none. */
  readonly migrations?: readonly MigrationStatus[]
  /** Of the index replicas on this peer; left out if all is well. `metrics()` has those of all peers. */
  readonly indexes?: readonly IndexNotice[]
  /**
   * The retired logs that this peer keeps for `history()` and `restoreActors`: their size, and when the oldest was retired, in
   * wall-clock milliseconds. They reach back at least so far. Left out if there is none.
   */
  readonly retained?: { readonly bytes: number; readonly since: number }
  /** Sentences for people about what is wrong, including the risks that are not intended, and the warnings of attached processes. */
  readonly warnings: readonly string[]
  readonly uptimeMs: number
  /** Bytes. */
  readonly memory: { readonly rss: number; readonly heapUsed: number }
  /** Messages since the start, of the protocol and of calls. */
  readonly messages: { readonly sent: number; readonly received: number }
}

/** Two peers of the mesh without a working link between them. */
export interface MissingLink {
  /** This peer, if it is one of the two. */
  readonly from: PeerRef
  readonly to: PeerRef
  /** This peer considers `to` lost. Of two other peers, neither is lost: such pairs are left out. */
  readonly lost: boolean
  /** The cause, if this peer knows it, such as `10.0.0.5:4001: connection refused`. */
  readonly cause?: string
  /** The suggested remedy, in sentences; left out if `cause` says it. */
  readonly help?: string
  /** Their last link passed through this peer, which is missing too; left out otherwise. */
  readonly relay?: PeerRef
}

/** A link that passes through a third member, because neither peer can dial the other. */
export interface RelayedLink {
  readonly from: PeerRef
  readonly to: PeerRef
  readonly relay: PeerRef
  /** No other member could take the relay's place. */
  readonly onlyRelay: boolean
}

/** A resource of a peer. `used` is the share of the actors there. */
export interface ResourceStatus {
  readonly offered: number
  readonly used: number
}

/** One of several processes on a data directory (docs/operating/one-machine.md). */
export interface ProcessStatus {
  /** The holder has the ID of its machine. A process that is or was attached is called `<machine>:<pid>`. */
  readonly peerId: string
  readonly name: string
  readonly release?: string
  readonly actors: number
  /** It runs actors. Otherwise it only calls. */
  readonly host: boolean
  /** Left out unless it is attached, and does not answer its holder. */
  readonly silent?: true
}

/** A machine, as this peer sees it: a data directory with all its processes. `actors`, `types` and `host` cover them all. */
export interface MemberStatus {
  readonly peerId: string
  readonly name: string
  /** `busy`: it does not answer, but its process is there. It keeps its actors for `settings.busyTimeoutMs`. */
  readonly liveness: 'alive' | 'suspect' | 'busy' | 'dead' | 'left'
  /** Left out if its key cannot open a link. A member that has not started yet is `left`. */
  readonly role?: Role
  /** Left out if it came by the secret. */
  readonly invitedBy?: PeerRef
  /** Left out unless it was expelled. Its liveness is `left` then. */
  readonly expelled?: true
  readonly self: boolean
  readonly head: boolean
  readonly addresses: readonly string[]
  /** The member through which this peer reaches it; left out unless their link is relayed. */
  readonly relay?: PeerRef
  readonly labels: Readonly<Record<string, string>>
  /** The resources that it offers, by name. */
  readonly resources: Readonly<Record<string, ResourceStatus>>
  /** Its {@link NodeOptions.release}; left out if it has neither a name nor classes, or is not known. */
  readonly release?: string
  /** The actor types that can run there, without the mesh's own. */
  readonly types: readonly string[]
  /** The indexes that its classes declare; left out if there are none. */
  readonly indexes?: readonly { readonly type: string; readonly name: string }[]
  /** Number of actors there. */
  readonly actors: number
  /** The holder first. Left out if there is only one, or the machine is lost. */
  readonly processes?: readonly ProcessStatus[]
  readonly host: boolean
  readonly keep: boolean
  /** It has joined without saying whether it keeps copies, so it keeps none. See the option `keep`. */
  readonly visitor?: true
  /** For how many milliseconds it has had this liveness; 0 if that is unknown. */
  readonly sinceMs: number
}

/** For {@link MeshNode.erase}. */
export interface EraseOptions {
  /** The longest wait in milliseconds; default: ten minutes. The erasure goes on afterwards. */
  readonly waitMs?: number
  /** Begins no erasure, and reports on the last one. */
  readonly check?: boolean | undefined
  /** Rewrites all data, which also removes the overwritten values of living actors. */
  readonly all?: boolean | undefined
}

/** How far an erasure has come (docs/operating/erasing.md). */
export interface EraseOutcome {
  /** It covers what was deleted before this time, in wall-clock milliseconds. */
  readonly at: number
  /** All peers have finished, so the three lists are empty. */
  readonly done: boolean
  /** When the peers will purge their files, in wall-clock milliseconds. Only while an automatic erasure waits for that time. */
  readonly purgeAt?: number
  /** The peers that have not erased yet. One that is away does it when it returns. */
  readonly pending: readonly PeerRef[]
  /** The peers with logs from before a rescue, which the mesh never deletes. */
  readonly retaining: readonly PeerRef[]
  /** The shards that still need a segment with erased data. If that lasts, each needs a host with its key and labels. */
  readonly shards: readonly string[]
}

/** Options of a backup. */
export interface BackupOptions {
  /** Encrypts the file, like the `key` of an archive. Default: the key of this peer's `archive`, if that has one. */
  readonly key?: Uint8Array | string
}

/** The result of a backup (docs/operating/backup.md). */
export interface BackupOutcome {
  readonly file: string
  /** The time of its consistent cut, in wall-clock milliseconds. */
  readonly at: number
  readonly actors: number
  readonly bytes: number
  /** Set if the file is not whole, because some journals were out of reach. */
  readonly lacks?: readonly Lack[]
}

/** The result of a restore. */
export interface RestoreOutcome {
  /** ID of the new mesh's first peer. */
  readonly peerId: string
  readonly meshId: string
  /** The moment that it has, in wall-clock milliseconds: every call that was answered before, and none that began later. */
  readonly at: number
  readonly actors: number
  /** Set if the archive has no moment at the wanted time, so that this one is earlier. */
  readonly gap?: ArchiveGap
  /** Set if the moment is not whole, because some journals were out of reach at its time. */
  readonly lacks?: readonly Lack[]
}

/** Options of `verifyArchive`. */
export interface VerifyOptions {
  /** Is called after every few megabytes. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
}

/** Options of `restoreMesh`. */
export interface RestoreOptions extends VerifyOptions {
  /** Restores the newest moment up to this time. A number is in milliseconds, like `Date.now()`. Default: the newest of all. */
  readonly at?: Date | number | undefined
  /** The number of a timeline. Only needed if two meshes have written to the address at the same time. */
  readonly timeline?: number | undefined
  /**
   * The mesh that wrote the archive is gone for good, and the new one may go on at the same address, in a timeline of its own.
   * Default false: it is a copy, and writes nothing there.
   */
  readonly takeOver?: boolean | undefined
}

/** The expected or actual result of a rescue of the registry (docs/adr/0009). */
export interface RegistryRescue {
  readonly done: boolean
  /** The longest replica of the registry that was found: its generation, term and records, and the peer that has it. */
  readonly generation: number
  readonly term: number
  readonly records: number
  readonly holder: PeerRef
  /** The previous replicas of the registry, and those that did not answer. */
  readonly replicas: readonly PeerRef[]
  readonly missing: readonly PeerRef[]
  /** The outcome for every actor; empty if nothing was done. */
  readonly reports: readonly Report[]
}

/** The expected or actual result of a rescue of a lost peer's actors. */
export interface ActorsRescue {
  readonly done: boolean
  readonly boot: string
  readonly peer: PeerRef
  /** The actors that may lose changes, by shard: `<type> shard <n>`, or `<type>/<name>` for a dedicated one. */
  readonly actors: readonly string[]
  /** The reason why the recovery waits, if this peer is the head; else empty. */
  readonly waitingFor: string
  readonly reports: readonly Report[]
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
  readonly 'peer:joined': PeerRef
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
  /** On every running peer. The logger gets it too, as `info`. */
  readonly audit: Audit
  readonly 'head:changed': { readonly head: PeerRef | null; readonly term: number }
  /** The others considered this peer lost: it dropped its actors and continues as if newly started. */
  readonly fenced: { readonly boot: string }
  /** A one-way call by an actor on this peer, or by this app, failed. */
  readonly 'send:failed': SendFailure
  /** The method of an alarm threw, for an actor on this peer. */
  readonly 'alarm:failed': AlarmFailure
  /** A workflow of an actor on this peer has failed, and becomes a dead letter. */
  readonly 'workflow:failed': WorkflowFailure
  readonly warning: { readonly code: string; readonly text: string }
}

/** A one-way call that failed. */
export interface SendFailure extends ActorName {
  /** The actor that sent it; undefined if the app did. */
  readonly from: ActorName | undefined
  readonly method: string
  /** Counts from 1. */
  readonly attempt: number
  /** False: it has failed for good. It becomes a dead letter, unless the app sent it and has cancelled it, or its node has stopped. */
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

  status(): NodeStatus
  members(): readonly MemberStatus[]
  /**
   * One page of the mesh's actors, also stopped ones. An actor that exists from the first page to the last is
   * on exactly one of them. The mesh's own actors, whose types begin with `mesh:`, are listed only by their `type`.
   * It reads the logs, also at other peers. Rejects with BAD_INPUT, and with MESH_UNAVAILABLE if some of those logs stay out
   * of reach for 30 s.
   */
  actors(query?: ActorQuery): Promise<ActorPage>
  /** The owners and replicas of all shards, from the local registry. Sends no request, so it works in a broken mesh. */
  groups(): readonly GroupStatus[]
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
  changes<A extends AnyActor>(
    type: ActorClass<A>,
    options?: ChangesOptions,
  ): AsyncIterable<Change<StateOf<A>>>
  changes(type: string, options?: ChangesOptions): AsyncIterable<Change>
  /** Reports on the shards of lost peers, oldest first. Only the newest reports are kept. */
  reports(): readonly Report[]
  /**
   * The measurements of every peer: its methods, its busy actors, its load and its disk. Takes up to two seconds if
   * a peer does not answer. A peer begins to count with the first request, unless it has a control socket, and stops a
   * minute after the last one.
   */
  metrics(): Promise<readonly PeerMetrics[]>
  /**
   * Reads an actor's state from its log, on any peer and without running its code: also if this peer lacks the class, or
   * if the actor is busy, passivated, stopped or does not start. `notes` says if it may lack something. Rejects with
   * NOT_FOUND if there is no such actor, with BAD_INPUT if there is no such record,
   * and with MESH_UNAVAILABLE if no replica of the log answers. The state is not migrated: it has the class's type only
   * if `version` is that of the class.
   */
  actorState<A extends AnyActor>(
    type: ActorClass<A>,
    name: string,
    options?: StateOptions,
  ): Promise<ActorState<StateOf<A>>>
  actorState(type: ActorClass | string, name: string, options?: StateOptions): Promise<ActorState>
  /**
   * Explains in sentences whether an actor answers and what it waits for, where it lives and why, who keeps it, and what
   * to do. Rejects with NOT_FOUND if there is no such actor.
   */
  explainActor(type: ActorClass | string, name: string): Promise<ActorExplained>
  /**
   * The open workflows of all actors: their numbers by method, and one page of them. It wakes no actor. Failed ones are
   * {@link deadLetters}. If any may be missing, `unreadable` says why. Rejects with ROLE_TOO_LOW below the role `host`, and
   * with BAD_INPUT.
   */
  workflows(query?: WorkflowQuery): Promise<WorkflowPage>
  /** The consumers that any host declares, by name, each as its host sees it. Rejects with ROLE_TOO_LOW below the role `host`. */
  consumers(): Promise<readonly ConsumerStatus[]>
  /**
   * Has a consumer begin anew: its `reset` runs, and it gets all states again. Resolves when that request is durable. Rejects
   * like a call, and with BAD_INPUT if no host declares it.
   */
  resetConsumer(name: string): Promise<void>
  /** The sends, alarms, workflows and changes of the whole mesh that have failed for good, oldest first. Rejects like a call. */
  deadLetters(query?: DeadLetterQuery): Promise<readonly DeadLetter[]>
  /** The same by cause, the largest group first. Rejects like a call. */
  deadLetterGroups(query?: DeadLetterQuery): Promise<readonly DeadLetterGroup[]>
  /**
   * Sends these dead letters again, with new attempts. Resolves when that is durable. One that fails again returns with
   * another ID. So does an actor's send that later ones have overtaken, with the code OVERTAKEN and without having run.
   * Rejects with BAD_INPUT, and does nothing, if an ID is unknown.
   */
  retryDeadLetters(ids: readonly number[], options?: DeadLetterRetryOptions): Promise<void>
  /** Deletes these dead letters. Rejects like {@link retryDeadLetters}. */
  dropDeadLetters(ids: readonly number[]): Promise<void>
  /**
   * Removes a workflow, whatever it is doing. Running steps get their signal, and no `catch` or `finally` runs. One that is
   * queued behind it begins. Rejects like a call, and with BAD_INPUT if the actor has none with that ID.
   */
  terminateWorkflow(type: ActorClass | string, name: string, id: string): Promise<void>
  /** The jobs that running hosts declare, sorted by name. Rejects like a call. */
  jobs(): Promise<readonly JobStatus[]>
  /**
   * Begins a run of the job now, besides those of its calendar, also in a paused mesh. Resolves when that is durable:
   * {@link jobs} shows how it ends. Rejects with BAD_INPUT if no running host declares the job, or if a run of it is under way.
   */
  runJob(name: string): Promise<void>
  /**
   * Ends the pause of a restored mesh, on all peers and for good: its alarms, jobs, workflows and consumers start,
   * and what is overdue runs once. Resolves when that is durable, also if the mesh was not paused. Rejects with ROLE_TOO_LOW
   * below the role `host`, and with MESH_UNAVAILABLE if the mesh has no head.
   */
  resume(): Promise<void>
  /**
   * Makes a string with which one peer can join within a day, unless `options` say otherwise. Treat it like a password.
   * Rejects with ROLE_TOO_LOW unless this peer is an admin, and with MESH_UNAVAILABLE if the mesh has no head.
   */
  invite(options?: InviteOptions): Promise<string>
  /** The open invites of the mesh and the last that have ended, oldest first, according to this peer's copy of the registry. */
  invites(): readonly InviteStatus[]
  /** Ends an invite, given by its ID or as a whole. Peers that have used it stay. Rejects with BAD_INPUT if there is none. */
  withdrawInvite(invite: string): Promise<void>
  /**
   * Gives the mesh a new secret while it runs. The old one and all invites then admit nobody. Members stay. Only this
   * peer has the new secret. Rejects like {@link invite}.
   */
  rotateSecret(): Promise<RotateOutcome>
  /**
   * Gives a member another role, by its name or ID. Taking a right away ends all invites, and for an admin it changes the secret.
   * While no admin runs, most of the running hosts can make one, each by this call. Rejects like {@link expel}.
   */
  setRole(peer: string, role: Role): Promise<RoleOutcome>
  /**
   * Takes a peer out of the mesh, by its name or ID, whether it runs or not. Resolves once others have all its replicas. A
   * running peer then stops, as by {@link leave}. If too few peers remain, the mesh keeps fewer replicas from now on.
   * Only an admin removes another peer than itself (ROLE_TOO_LOW). Rejects with BAD_INPUT if there is no such peer, and with
   * MESH_UNAVAILABLE without a majority, if nobody can take its replicas, or if copying goes on after ten minutes.
   */
  removePeer(peer: string): Promise<RemoveOutcome>
  /**
   * Removes another peer for good, by its name or ID. All invites end, and for an admin the secret changes.
   * Its links are cut, its actors are
   * recovered, and its replicas are replaced. Rejects like {@link invite}, with BAD_INPUT if there is no such peer, and with
   * MESH_UNAVAILABLE if some log would lack a majority of its replicas.
   */
  expel(peer: string, options?: ExpelOptions): Promise<ExpelOutcome>
  /**
   * Creates an actor before its first call, or again after a deletion with `keepName`.
   * Resolves when it has started and is durable. Rejects like a call, and with BAD_INPUT if the actor exists.
   */
  createActor(type: string | ActorClass, name: string, options?: CreateOptions): Promise<void>
  /**
   * Starts an actor again with its state, once its running calls have ended, and forgets its failures. This is how an
   * actor that is halted by `maxRestarts` continues. Rejects with NOT_FOUND if it does not exist, BAD_INPUT if it is stopped.
   */
  restartActor(type: ActorClass | string, name: string, options?: RestartOptions): Promise<void>
  /**
   * Deletes an actor with its state, once its running calls have ended. The next call makes a new actor. So does one that
   * was waiting. Rejects like a call, and with NOT_FOUND if it does not exist. It waits for the actor's undelivered sends,
   * and goes on after a time-out.
   */
  deleteActor(type: ActorClass | string, name: string, options?: DeleteOptions): Promise<void>
  /**
   * Deletes all actors of a type whose class is gone, with their states, alarms and undelivered sends. Rejects with
   * BAD_INPUT if it has none, or while a host has the class, even one that is away. After MESH_UNAVAILABLE, call it again.
   */
  deleteType(type: string): Promise<void>
  /**
   * Resolves when all states of the type have been brought to the shape of its class, or have failed. The mesh does that by
   * itself after a deployment, so without `to` this only waits. With `to`, it takes the states back to that version for a
   * rollback (docs/operating/upgrades.md). Rejects with BAD_INPUT if the class has no `downgrade`, with UNKNOWN_TYPE, and
   * with MESH_UNAVAILABLE if no running host has the class.
   */
  migrate(type: string | ActorClass, options?: MigrateOptions): Promise<MigrationStatus>
  /** How far that is for each type with a running host, in this peer's copy of the registry. */
  migrations(): readonly MigrationStatus[]
  /**
   * Removes the data of deleted actors from the files of all peers now, instead of within a week. It rewrites the segments
   * with such data while calls go on, and resolves when the running peers have finished. A repeat of a call to such an actor,
   * or of any earlier transaction with a key, may then get CALL_EXPIRED. Rejects with MESH_UNAVAILABLE if there is no head.
   */
  erase(options?: EraseOptions): Promise<EraseOutcome>
  /**
   * Writes a backup of the whole mesh, as a consistent cut, into a file on this machine. {@link restoreMesh} makes a new
   * mesh from it. It has every call that was answered before. No call waits for it, so a plain method that is running can be
   * half done in it, as after a crash. After ten seconds it passes journals that are out of reach, and the result names their
   * types in `lacks`. Rejects with MESH_UNAVAILABLE if the registry has no quorum for a minute, and with BAD_INPUT
   * if the file cannot be written, or if there is no key although another peer's archive has one.
   */
  backup(file: string, options?: BackupOptions): Promise<BackupOutcome>
  /**
   * Reads the whole archive, and names each object that is missing, damaged or forged. The mesh then uploads again what it
   * still uses. Rejects with BAD_INPUT if this peer lacks the option `archive`, and with MESH_UNAVAILABLE if the store is away.
   */
  verifyArchive(options?: VerifyOptions): Promise<ArchiveVerified>
  /**
   * Lets this mesh go on at an address that has the archive of another one, which is gone for good. It begins a timeline of
   * its own there, which restores then prefer. The older one is deleted after the retention. Needs the role `admin`.
   */
  takeOverArchive(): Promise<void>
  /**
   * Sets how many days the archive keeps; fractions are allowed. Older moments are deleted for good. Rejects with BAD_INPUT while
   * a running peer has a higher `retentionDays`, and with MESH_UNAVAILABLE if the archive cannot be written. Needs the role `host`.
   */
  setArchiveRetention(days: number): Promise<void>
  /**
   * Gives the actors of a type, or some of them, the states that they had at a time, in a backup or at a record, while calls
   * go on. Each gets a new record, even if it cannot start. One that was deleted since comes back, with its alarms and
   * workflows. Answered calls stay answered. It is not atomic, but can be repeated. If some actors of a range fail, the
   * result names them. With `name`, it rejects with that actor's failure, such as TAKEN.
   * Rejects before any change with BAD_INPUT if that time or record is gone, with NOT_FOUND for a record of
   * an actor that does not exist, and with MESH_UNAVAILABLE if its logs are out of reach.
   * MESH_UNAVAILABLE with `executed: 'unknown'` means that it was cut short.
   */
  restoreActors(type: ActorClass | string, options: RestoreActorsOptions): Promise<RestoredActors>
  /**
   * Creates an actor with the given state, which is migrated if it is older than the class. With `replace`, it overwrites one
   * that exists, even if that cannot start. Its alarms, workflows and sends stay. Resolves with whether anything was changed.
   * Rejects like a call: with TAKEN, and with BAD_INPUT if the state is too new, or `migrate` or an index fails on it.
   */
  importActor(type: ActorClass | string, actor: ImportedActor, options?: ImportOptions): Promise<boolean>
  /**
   * Continues without a lost majority of the registry. Run it on one peer only. Commits that no reachable peer has are
   * lost. Without `acceptLoss` it only returns what it would do. Rejects with NOT_NEEDED while a majority is there.
   */
  rescueRegistry(options: { readonly acceptLoss: boolean }): Promise<RegistryRescue>
  /**
   * Continues without a lost majority of a lost peer's journals: its actors are recovered from the replicas that are
   * left. `target`: the ID or name of the peer, or one of its boots. Rejects with NOT_NEEDED if nothing needs to be
   * lost.
   */
  rescueActors(target: string, options: { readonly acceptLoss: boolean }): Promise<ActorsRescue>
  /**
   * Finishes the calls and sends that this peer makes and runs, hands the actors over to other peers, and
   * closes, after at most `settings.leaveTimeoutMs` and a few seconds. Calls that the app makes too late reject with
   * MESH_UNAVAILABLE and `executed: 'no'`. The last peer, and peers that all leave at once, keep everything on their disks, including the changes of
   * `onDeactivate`. The peer keeps its vote and its replicas, so two of three have to run; see {@link removePeer}.
   * Since it waits for running calls, a method of an actor must not await it.
   */
  leave(): Promise<LeaveOutcome>
  /** @internal */
  [CLOSE](): Promise<void>
  /** Subscribes to an event. Returns the function that ends the subscription. Throws BAD_INPUT for an unknown event. */
  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void
}
