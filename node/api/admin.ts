// The operators' side of a node, and the types of its answers. Apps import them from `actor-mesh/admin`.

import type { MigrationStatus } from '../../mesh/registry/migrations.ts'
import type { Role } from '../../mesh/registry/roles.ts'
import type { Report } from '../../mesh/registry/types.ts'
import type { ActorClass, AnyActor, StateOf } from './actor.ts'
import type { ActorPage, ActorQuery } from './actor-list.ts'
import type { RestartOptions } from './actor-options.ts'
import type { ArchiveGap, ArchiveStatus, ArchiveVerified, Lack, Progress } from './archive.ts'
import type {
  DeadLetter,
  DeadLetterGroup,
  DeadLetterQuery,
  DeadLetterRetryOptions,
  DeadLetterRetryResult,
} from './dead-letters.ts'
import type { JobStatus } from './definition.ts'
import type { Duration, Time } from './durations.ts'
import type { ActorHistory, HistoryOptions } from './history.ts'
import type { ActorExplained, ActorState, ImportedActor, ImportOptions, StateOptions } from './inspection.ts'
import type {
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
import type { PoolAdmin } from './pools.ts'
import type { RestoreActorsOptions, RestoredActors } from './restoring.ts'
import type {
  ActorStatus,
  CopyStatus,
  GroupStatus,
  IndexNotice,
  PeerRef,
  Risk,
  WarningDetail,
} from './status.ts'
import type { FinalizeOutcome, UpgradeStatus } from './upgrade.ts'
import type { WorkflowPage, WorkflowQuery } from './workflow-types.ts'

/** What an operator does with a mesh, grouped as the commands are: `node.admin.members.invite()` is `mesh members invite`. */
export interface Admin {
  status(): NodeStatus
  /** Reports on the shards of lost peers, oldest first. Only the newest reports are kept. */
  reports(): readonly Report[]
  /**
   * The measurements of every peer: its methods, its busy actors, its load and its disk. Takes up to two seconds if
   * a peer does not answer. A peer begins to count with the first request, unless it has a control socket, and stops a
   * minute after the last one.
   */
  metrics(): Promise<readonly PeerMetrics[]>
  /**
   * Writes a backup of the whole mesh, as a consistent cut, into a file that this process creates. `restoreMesh` makes a new
   * mesh from it. It has every call that was answered before. No call waits for it, so a plain method that is running can be
   * half done in it, as after a crash. After ten seconds it passes journals that are out of reach, and the result names their
   * types in `lacks`. Rejects with MESH_UNAVAILABLE if the registry has no quorum for a minute, and with BAD_INPUT
   * if the file cannot be written, or if there is no key although another peer's archive has one.
   */
  backup(file: string, options?: BackupOptions): Promise<BackupOutcome>
  /**
   * Ends the pause of a restored mesh, on all peers and for good: its alarms, jobs and workflows start,
   * and what is overdue runs once. Resolves when that is durable, also if the mesh was not paused. Rejects with ROLE_TOO_LOW
   * below the role `host`, and with MESH_UNAVAILABLE if the mesh has no head.
   */
  resume(): Promise<void>
  readonly actors: {
    /**
     * One page of the mesh's actors, also stopped ones. An actor that exists from the first page to the last is
     * on exactly one of them. The mesh's own actors, whose types begin with `mesh:`, are listed only by their `type`.
     * It reads the logs, also at other peers. Rejects with BAD_INPUT, and with MESH_UNAVAILABLE if some of those logs stay out
     * of reach for 30 s.
     */
    list(query?: ActorQuery): Promise<ActorPage>
    /** The owners and replicas of all shards, from the local registry. Sends no request, so it works in a broken mesh. */
    groups(): readonly GroupStatus[]
    /**
     * Reads an actor's state from its log, on any peer and without running its code: also if this peer lacks the class, or
     * if the actor is busy, passivated, stopped or does not start. `notes` says if it may lack something. Rejects with
     * NOT_FOUND if there is no such actor, with BAD_INPUT if there is no such record,
     * and with MESH_UNAVAILABLE if no replica of the log answers. The state is not migrated: it has the class's type only
     * if `version` is that of the class.
     */
    state<A extends AnyActor>(
      type: ActorClass<A>,
      name: string,
      options?: StateOptions,
    ): Promise<ActorState<StateOf<A>>>
    state(type: ActorClass | string, name: string, options?: StateOptions): Promise<ActorState>
    /**
     * Explains in sentences whether an actor answers and what it waits for, where it lives and why, who keeps it, and what
     * to do. Rejects with NOT_FOUND if there is no such actor.
     */
    explain(type: ActorClass | string, name: string): Promise<ActorExplained>
    /**
     * Starts an actor again with its state, once its running calls have ended, and forgets its failures. This is how an
     * actor that is halted by `maxRestarts` continues. Rejects with NOT_FOUND if it does not exist, BAD_INPUT if it is stopped.
     */
    restart(type: ActorClass | string, name: string, options?: RestartOptions): Promise<void>
    /**
     * Gives the actors of a type, or some of them, the states that they had at a time, in a backup or at a record, while calls
     * go on. Each gets a new record, even if it cannot start. One that was deleted since comes back, with its alarms and
     * workflows. Answered calls stay answered. It is not atomic, but can be repeated. If some actors of a range fail, the
     * result names them. With `name`, it rejects with that actor's failure, such as TAKEN.
     * Rejects before any change with BAD_INPUT if that time or record is gone, with NOT_FOUND for a record of
     * an actor that does not exist, and with MESH_UNAVAILABLE if its logs are out of reach.
     * MESH_UNAVAILABLE with `executed: 'unknown'` means that it was cut short.
     */
    restore(type: ActorClass | string, options: RestoreActorsOptions): Promise<RestoredActors>
    /**
     * Creates an actor with the given state, which is migrated if it is older than the class. With `replace`, it overwrites one
     * that exists, even if that cannot start. Its alarms, workflows and sends stay. Resolves with whether anything was changed.
     * Rejects like a call: with TAKEN, and with BAD_INPUT if the state is too new, or `migrate` or an index fails on it.
     */
    import(type: ActorClass | string, actor: ImportedActor, options?: ImportOptions): Promise<boolean>
    /**
     * Deletes all actors of a type whose class is gone, with their states, alarms and undelivered sends. Rejects with
     * BAD_INPUT if it has none, or while a host has the class, even one that is away. After MESH_UNAVAILABLE, call it again.
     */
    deleteAll(type: string): Promise<void>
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
     * Where the actor lives or would live, at once from this peer's copy of the registry. Undefined if its name has no place
     * yet. `node.hasActor` says whether it exists.
     */
    status(type: ActorClass | string, name: string): ActorStatus | undefined
    /** Lists the actor's durable records that still exist, newest first. Rejects with NOT_FOUND if the actor does not exist. */
    history(type: ActorClass | string, name: string, options?: HistoryOptions): Promise<ActorHistory>
  }
  readonly members: {
    list(): readonly MemberStatus[]
    /**
     * Makes a string with which one peer can join within a day, unless `options` say otherwise. Treat it like a password.
     * Rejects with ROLE_TOO_LOW unless this peer is an admin, and with MESH_UNAVAILABLE if the mesh has no head.
     */
    invite(options?: InviteOptions): Promise<string>
    /** The open invites of the mesh and the last that have ended, oldest first, according to this peer's copy of the registry. */
    invites(): readonly InviteStatus[]
    /** Ends an invite, given by its ID or as a whole. Peers that have used it stay. Rejects with BAD_INPUT if there is none. */
    withdraw(invite: string): Promise<void>
    /**
     * Gives a member another role, by its name or ID. Taking a right away ends all invites, and for an admin it changes the secret.
     * While no admin runs, most of the running hosts can make one, each by this call. Rejects like `admin.members.expel`.
     */
    setRole(peer: string, role: Role): Promise<RoleOutcome>
    /**
     * Takes a peer out of the mesh, by its name or ID, whether it runs or not. Resolves once others have all its replicas. A
     * running peer then stops, as by `leave`. If too few peers remain, the mesh keeps fewer replicas from now on.
     * Only an admin removes another peer than itself (ROLE_TOO_LOW). Rejects with BAD_INPUT if there is no such peer, and with
     * MESH_UNAVAILABLE without a majority, if nobody can take its replicas, or if copying goes on after ten minutes.
     */
    remove(peer: string): Promise<RemoveOutcome>
    /**
     * Removes another peer for good, by its name or ID. All invites end, and for an admin the secret changes.
     * Its links are cut, its actors are
     * recovered, and its replicas are replaced. Rejects like `admin.members.invite`, with BAD_INPUT if there is no such peer, and with
     * MESH_UNAVAILABLE if some log would lack a majority of its replicas.
     */
    expel(peer: string, options?: ExpelOptions): Promise<ExpelOutcome>
    /**
     * Gives the mesh a new secret while it runs. The old one and all invites then admit nobody. Members stay. Only this
     * peer has the new secret. Rejects like `admin.members.invite`.
     */
    rotateSecret(): Promise<RotateOutcome>
  }
  readonly workflows: {
    /**
     * The open workflows of all actors: their numbers by method, and one page of them. It wakes no actor. Failed ones are
     * `admin.deadLetters.list`. If any may be missing, `unreadable` says why. Rejects with ROLE_TOO_LOW below the role `host`, and
     * with BAD_INPUT.
     */
    list(query?: WorkflowQuery): Promise<WorkflowPage>
    /**
     * Removes a workflow, whatever it is doing. Running steps get their signal, and no `catch` or `finally` runs. One that is
     * queued behind it begins. Rejects like a call, and with BAD_INPUT if the actor has none with that ID.
     */
    terminate(type: ActorClass | string, name: string, id: string): Promise<void>
  }
  readonly jobs: {
    /** The jobs that running hosts declare, sorted by name. Rejects like a call. */
    list(): Promise<readonly JobStatus[]>
    /**
     * Begins a run of the job now, besides those of its calendar, also in a paused mesh. Resolves when that is durable:
     * `admin.jobs.list` shows how it ends. Rejects with BAD_INPUT if no running host declares the job, or if a run of it is under way.
     */
    run(name: string): Promise<void>
  }
  readonly pools: PoolAdmin
  readonly deadLetters: {
    /** The sends, alarms and workflows of the whole mesh that have failed for good, oldest first. Rejects like a call. */
    list(query?: DeadLetterQuery): Promise<readonly DeadLetter[]>
    /** The same by cause, the largest group first. Rejects like a call. */
    groups(query?: DeadLetterQuery): Promise<readonly DeadLetterGroup[]>
    /**
     * Sends these dead letters again, with new attempts. Resolves when that is durable. One that fails again returns with
     * another ID. So does a send that later ones have overtaken, with the code OVERTAKEN and without having run.
     * Without `force`, a letter with `repeats` stays, and is listed in `refused`. Rejects with BAD_INPUT, and does nothing, if an ID is unknown.
     */
    retry(ids: readonly number[], options?: DeadLetterRetryOptions): Promise<DeadLetterRetryResult>
    /** Deletes these dead letters. Rejects like `admin.deadLetters.retry`. */
    drop(ids: readonly number[]): Promise<void>
  }
  readonly archive: {
    /**
     * Reads the whole archive, and names each object that is missing, damaged or forged. The mesh then uploads again what it
     * still uses. Rejects with BAD_INPUT if this peer lacks the option `archive`, and with MESH_UNAVAILABLE if the store is away.
     */
    verify(options?: VerifyOptions): Promise<ArchiveVerified>
    /**
     * Lets this mesh go on at an address that has the archive of another one, which is gone for good. It begins a timeline of
     * its own there, which restores then prefer. The older one is deleted after the retention. Needs the role `admin`.
     */
    takeOver(): Promise<void>
    /**
     * Sets how many days the archive keeps; fractions are allowed. Older restore points are deleted for good. Rejects with BAD_INPUT while
     * a running peer has a higher `retentionDays`, and with MESH_UNAVAILABLE if the archive cannot be written. Needs the role `host`.
     */
    setRetention(days: number): Promise<void>
  }
  readonly upgrade: {
    /**
     * Raises the mesh version to the newest that this release knows. Older releases then refuse the peers, their data directories,
     * and all further backups and archives. Resolves when the version is in force, also if it was already. Needs the role
     * `admin`. Rejects, and changes nothing, with INCOMPATIBLE_VERSION while a peer runs an older release, and with
     * MESH_UNAVAILABLE while one is absent. `admin.status().upgrade` says which.
     */
    finalize(): Promise<FinalizeOutcome>
  }
  readonly rescue: {
    /**
     * Continues without a lost majority of the registry. Run it on one peer only. Commits that no reachable peer has are
     * lost. Without `acceptLoss` it only returns what it would do. Rejects with NOT_NEEDED while a majority is there.
     */
    registry(options: { readonly acceptLoss: boolean }): Promise<RegistryRescue>
    /**
     * Continues without a lost majority of a lost peer's journals: its actors are recovered from the replicas that are
     * left. `target`: the ID or name of the peer, or one of its boots. Rejects with NOT_NEEDED if nothing needs to be
     * lost.
     */
    actors(target: string, options: { readonly acceptLoss: boolean }): Promise<ActorsRescue>
  }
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
   * False if the counts of actors, here and in `admin.members.list()` and `admin.actors.groups()`, may be further behind: after a start, without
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
  /** Left out until the peer begins to leave. */
  readonly stopping?: true
  /** Pairs of peers that do not reach each other, each once; empty if all is well. */
  readonly missingLinks: readonly MissingLink[]
  /** Pairs of live peers that reach each other only through a third one. */
  readonly relayedLinks: readonly RelayedLink[]
  /** A sentence for each live peer whose replicas are behind or damaged; empty if all is well. */
  readonly unsoundCopies: readonly string[]
  /** The progress of the peers that are fetching their replicas; left out if none is. */
  readonly copying?: readonly CopyStatus[]
  /** What one more lost peer would stop or lose; empty if the mesh survives the loss of any one. */
  readonly risks: readonly Risk[]
  /** The whole mesh is one dev server, such as `mesh dev`. So `mesh status` and the dashboard leave its `risks` out. */
  readonly development?: true
  /** The number of dead letters in the mesh. It may be a moment behind. */
  readonly deadLetters: number
  /** The mesh was restored, and begins no work by itself until `admin.resume`. */
  readonly paused: boolean
  /** How far the continuous backup has got. Left out if this peer lacks the option, and no archiver has reported to it. */
  readonly archive?: ArchiveStatus
  /** While live processes with the same classes run different releases, such as `1 of 3 on v2, 2 on v1`; left out otherwise. */
  readonly rollOut?: string
  /** The peers' releases of actor-mesh, and the mesh version. Left out until the peer knows the registry. */
  readonly upgrade?: UpgradeStatus
  /** The migrations that wait, run or have failed, and downgrades until their rollback is over. Left out if there is none. */
  readonly migrations?: readonly MigrationStatus[]
  /** Of the index replicas on this peer; left out if all is well. `admin.metrics()` has those of all peers. */
  readonly indexes?: readonly IndexNotice[]
  /**
   * The retired logs that this peer keeps for `admin.actors.history` and `admin.actors.restore`: their size, and when the oldest was retired, in
   * wall-clock milliseconds. They reach back at least so far. Left out if there is none.
   */
  readonly retained?: { readonly bytes: number; readonly since: number }
  /** Sentences for people about what is wrong, including the risks that are not intended, and the warnings of attached processes. */
  readonly warnings: readonly string[]
  /** The holder's own warnings as data. `admin.metrics()` has those of all processes. Left out if there is none. */
  readonly warningDetails?: readonly WarningDetail[]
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
  /** It has joined without saying whether it keeps replicas, so it keeps none. See the option `keep`. */
  readonly visitor?: true
  /** For how many milliseconds it has had this liveness; 0 if that is unknown. */
  readonly sinceMs: number
}

/** For `admin.actors.erase`. */
export interface EraseOptions {
  /** The longest wait in milliseconds; default: ten minutes. The erasure goes on afterwards. */
  readonly waitMs?: Duration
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
  /** Its restore point, in wall-clock milliseconds: every call that was answered before, and none that began later. */
  readonly at: number
  readonly actors: number
  /** Set if the archive has no restore point at the wanted time, so that this one is earlier. */
  readonly gap?: ArchiveGap
  /** Set if the restore point is incomplete, because some journals were out of reach at its time. */
  readonly lacks?: readonly Lack[]
  /** Set if a backup of 0.3 or earlier has used features that are gone. Each warning says what to do. */
  readonly warnings?: readonly string[]
}

/** Options of `verifyArchive`. */
export interface VerifyOptions {
  /** Is called after every few megabytes. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
}

/** Options of `restoreMesh`. */
export interface RestoreOptions extends VerifyOptions {
  /** Restores the newest restore point up to this time. A number is in milliseconds, like `Date.now()`. Default: the newest of all. */
  readonly at?: Time | undefined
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
