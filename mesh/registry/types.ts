// The registry: the mesh's own replicated table of peers, boots, journals and actors, and the commands that change
// it. `apply` (apply.ts) is the only code that changes a RegistryState, and it is a pure function of state and command.

import type { Abilities } from '../abilities.ts'
import type { ActorKey, BootId, LogKey, PeerId, StoreId } from '../ids.ts'
import type { JournalClass, Keeper } from '../log-types.ts'
import type { Occupancy, Placement } from '../placement/occupancy.ts'
import type { Resources } from '../resources.ts'
import type { Role } from './roles.ts'

export interface PeerEntry {
  readonly peer: PeerId
  readonly name: string
  readonly store: StoreId
  /** The newest admitted boot. */
  readonly boot: BootId
  readonly addresses: readonly string[]
  readonly labels: Readonly<Record<string, string>>
  readonly types: readonly string[]
  /** The abilities of its classes, which stay the same for a boot's whole life. */
  readonly abilities?: Abilities
  /** What its release can do: features.ts. It may name features that this release does not know. */
  readonly features?: readonly string[]
  /** The resources that its actors share; left out if there are none. They stay the same for a boot's whole life. */
  readonly resources?: Resources
  /** ID of the encryption key that it wants the mesh to use, and those of its other keys. */
  readonly keyId?: string
  readonly previousKeyIds?: readonly string[]
  readonly canHost: boolean
  readonly canKeep: boolean
  /** It is stopping, or has stopped: its actors move away. It keeps its copies until others replace them. */
  readonly leaving: boolean
  /** A person has taken it out of the mesh. It gives up its copies, and then stops. */
  readonly removed?: true
  /**
   * The entry is from before a rescue. The registry may be older than this peer's disk, and cannot tell whether the
   * disk is a copy.
   */
  readonly outdated?: true
}

export interface BootEntry {
  readonly boot: BootId
  /**
   * Null once its store left the mesh, or the registry was rescued: then the registry cannot recognize an older state
   * of that disk.
   */
  readonly store: StoreId | null
  /** `superseded`: a newer boot of the same peer was admitted; this one waits to be recovered. */
  readonly status: 'live' | 'superseded' | 'dead'
  /** Somebody accepted the loss: its journals are recovered from the keepers that answer. Removed when that is done. */
  readonly lossAccepted?: true
  /** It is being stopped on purpose, or was, so its end is no crash (recover E2). */
  readonly planned?: true
}

export interface JournalEntry {
  readonly key: LogKey
  readonly boot: BootId
  readonly class: JournalClass
  readonly keepers: readonly Keeper[]
  /** Opening order over the whole mesh, from 1. */
  readonly order: number
  readonly status:
    | { readonly kind: 'open' }
    /** Rolled by its writer: everything up to `length` was acknowledged. */
    | { readonly kind: 'closed'; readonly length: number }
    /** Sealed by recovery at `length` blocks with tree hash `hash`. */
    | ({ readonly kind: 'sealed' } & JournalEnd)
  /** It has ended, and stays because actors sleep in it (mesh/archives.ts). */
  readonly archive?: Archive
}

export interface Archive {
  /** The size of its blocks. */
  readonly bytes: number
  /** The keepers that it should have. */
  readonly wanted: readonly Keeper[]
  /** The keepers that have all of it on their disks. */
  readonly whole: readonly StoreId[]
}

/** The end of a journal, as recovery found it. */
export interface JournalEnd {
  readonly length: number
  readonly hash: string
  /** Set if so few keepers answered that acknowledged records beyond `length` may be lost. */
  readonly loss?: { readonly answered: number; readonly keepers: number }
}

/** A place with records of a group: blocks below `length` of a journal, written under `epoch` or a later one. */
export interface Source {
  readonly journal: LogKey
  readonly length: number
  readonly epoch: number
  readonly order: number
  /** Of an archive: all its actors that were due before this time have newer records elsewhere. */
  readonly dueFrom?: number | undefined
}

/** The options of an actor, fixed when it is created. Only its key can change. */
export interface GroupOptions {
  /** Failed starts in a row after which the actor is still started again; -1: no limit. */
  readonly maxRestarts: number
  readonly class: JournalClass
  /** Only peers with all these labels may host. */
  readonly labels: Readonly<Record<string, string>>
  /** Other demands of its type on a home, if it has any. */
  readonly placement?: Placement
  /** ID of the key that encrypts `init`, and its records unless the key is changing. Only peers with it can run the actor. */
  readonly keyId?: string
}

/** A group of actors with one home: a shard, or a single actor (shards.ts). */
export interface ActorEntry {
  readonly key: ActorKey
  /** Higher each time the name is created again after a delete or stop. */
  readonly incarnation: number
  readonly options: GroupOptions
  /** Arguments of the first activation, encoded by the caller. */
  readonly init: Uint8Array
  /** Higher after every change of home. */
  readonly epoch: number
  readonly home: BootId | null
  readonly sources: readonly Source[]
  /** The highest incarnation by which a call can mean this life (life-numbers.ts). Left out if that is its own. */
  readonly last?: number
  /** Only of a shard. */
  readonly census?: Census
  /** Only of an actor that has come out of its shard. */
  readonly detached?: Detached | undefined
  readonly restarts: number
  /** How many recoveries may have lost some of its records; 0 if left out. Its watches then begin anew. */
  readonly losses?: number
  /** The newest version of its class that its records may have (apply A9); 0 if left out. */
  readonly version?: number
  /** Boots whose class could not start it with its state. It lives elsewhere if possible. */
  readonly unfit?: readonly BootId[]
  /** Failed starts in a row, because of an error or the loss of the host. Removed after a steady run. */
  readonly failures?: Failures | undefined
  /** Work that is retried because a host was lost with it, or that is set aside: trials.ts. */
  readonly trials?: readonly Trial[] | undefined
  /** What it wants people to know, also while it sleeps. Every peer shows it as a warning. */
  readonly notice?: string | undefined
  readonly status:
    | { readonly kind: 'running' }
    /** Its host drains it (or drops it, if it was killed), appends its release record, and reports it. Then it gets a new home. */
    | { readonly kind: 'moving'; readonly to?: PeerId; readonly killed?: true }
    /** The same, but afterwards it is stopped; or dead, if it was killed or there is a `cause`; or forgotten, if it was deleted. */
    | {
        readonly kind: 'stopping'
        readonly killed?: true
        readonly deleted?: true
        readonly cause?: string
      }
    | { readonly kind: 'stopped' }
    /** It will not return: it was killed for good, or its very first object could not be made. */
    | { readonly kind: 'dead'; readonly cause: string }
}

/** What a shard's homes have said about its members. Only for people: it follows the logs by a moment. */
export interface Census {
  readonly count: number
  /** A few of them, so that reports can name the actors of a small mesh. */
  readonly known: readonly ActorKey[]
  /** How many were born in each epoch that still has sources. */
  readonly births: readonly Births[]
}

export type Births = readonly [epoch: number, count: number]

/** The epochs at the moment when an actor got an entry of its own. Calls with the shard's may still be on their way. */
export interface Detached {
  readonly epoch: number
  readonly shardEpoch: number
}

/** A member of a shard, as its home or its sources know it. */
export interface ShardMember extends LifeNumbers {
  readonly actor: ActorKey
  readonly shardEpoch: number
  /** {@link Forgotten.next} when it was seen alive. */
  readonly asOf: number
  /** Its first arguments, while it has no acknowledged record. */
  readonly init?: Uint8Array | undefined
  /** The version of its state, if that is known. */
  readonly version?: number | undefined
  /** It was awake when its shard lost a host, which therefore counts as a failed start. */
  readonly wasLost?: true | undefined
}

export interface Failures {
  readonly count: number
  /** The error of the last start, unless one has worked since; else empty. */
  readonly cause: string
}

/** A task of an actor's host: a call, or the start of the actor's object. */
export interface Work {
  /** Empty for a start. */
  readonly method: string
  /** A hash of the arguments; empty if they are secret. */
  readonly args: string
}

export interface Trial extends Work {
  /** In a shard: the member whose work it is. */
  readonly actor?: ActorKey
  /** Hosts that were lost while it was on record. */
  readonly lost: number
  /** Wall-clock milliseconds of the last such loss; 0 before the first one. */
  readonly lostAt: number
  /** The actor's epoch when the work last began. */
  readonly epoch: number
}

/** Work of a certain actor, in a certain epoch. */
export interface ActorWork extends Work {
  readonly actor: ActorKey
  readonly epoch: number
}

/** The outcome for one actor of a lost boot (guarantees G6). */
export interface ActorReport {
  /** An actor, or a shard for those of its members that are not named. */
  readonly actor: ActorKey
  /** For a shard: about how many members that is. */
  readonly count?: number
  /**
   * `recovered`: with all answered calls. After an accepted loss, `uncertain`: some or all of them may be missing, and
   * `lost`: no record is left, so it begins anew.
   */
  readonly outcome: 'recovered' | 'uncertain' | 'lost' | 'waiting' | 'stopped' | 'dead'
  readonly detail: string
}
export interface Report {
  readonly id: number
  /** `lost`: a boot, with the outcome for its actors. `rescue`: `boot` rescued the registry itself. */
  readonly kind: 'lost' | 'rescue'
  /** Wall-clock milliseconds, for people. */
  readonly at: number
  readonly boot: BootId
  readonly cause: string
  readonly actors: readonly ActorReport[]
  /** Actors beyond the limit of a report, counted by outcome. */
  readonly more: number
}

/** Actors of one type that ask the same of their home and their keepers. */
export interface AlikeActors {
  readonly type: string
  readonly options: GroupOptions
  readonly version: number
  readonly count: number
}

/** All groups, and the resources that those of one boot use there. */
export interface Actors extends ReadonlyMap<ActorKey, ActorEntry> {
  /** The number of shards of each type. */
  readonly shards: number
  shardOf(actor: ActorKey): ActorKey
  /** The actor's own entry, or else that of its shard. The latter does not say that the actor exists. */
  groupOf(actor: ActorKey): ActorEntry | undefined
  /** The same, if that boot has the actor in that epoch. A member's epoch can be above its shard's. */
  servedBy(boot: BootId, actor: ActorKey, epoch: number): ActorEntry | undefined
  at(boot: BootId): Occupancy
  /** The actors whose home is that boot, in a few groups. */
  alikeAt(boot: BootId): readonly AlikeActors[]
  /**
   * The actors that are moving or need a home, and running ones that may need the head or a person: those with a
   * version, with a start that throws, with work that was blamed, or with failures and a limit for them. Their order can differ between peers.
   */
  unusual(): readonly ActorEntry[]
}

/** The incarnation and epoch of an actor. */
export interface LifeNumbers {
  readonly incarnation: number
  readonly epoch: number
}

/** The last numbers of deleted actors. The next actor with such a name gets higher ones (apply A7). */
export interface Forgotten {
  /** The newest deleted actors, each with its last numbers. */
  readonly names: ReadonlyMap<ActorKey, LifeNumbers>
  /** The highest numbers of all older ones. A name without an entry begins above them. */
  readonly floor: LifeNumbers
  /** No member of a shard has higher numbers, unless its shard's epoch is. Every deleted actor had lower ones. */
  readonly next: LifeNumbers
  /** Those of the names whose shard's log does not have the deletion yet (shards S3). */
  readonly unburied: ReadonlySet<ActorKey>
}

/** A running change of the encryption key: keys.ts. */
export interface KeyChange {
  /** ID of the old key. */
  readonly from: string
  /** Journals with this opening order or a later one have nothing under the old key. */
  readonly order: number
}

export interface InviteEntry {
  readonly id: string
  /** Its public key. */
  readonly key: string
  readonly role: Role
  /** The peer that made it. */
  readonly by: PeerId
  readonly uses: number
  readonly usedBy: readonly PeerId[]
  /** Wall-clock milliseconds. */
  readonly endsAt: number
}

/** A key that can open links, whether it is in the table of peers or not. */
export interface MemberEntry {
  readonly peer: PeerId
  readonly name: string
  readonly role: Role
  /** Left out if it came by the secret. */
  readonly invitedBy?: PeerId
  /** `kept`: it could keep copies when it left, so the others miss it. */
  readonly left?: { readonly kept: boolean; readonly addresses: readonly string[] }
  /** The member that this host wants as an admin (access X5). */
  readonly votesFor?: PeerId
}

/** Who belongs to the mesh: access.ts. A new object after each change. */
export interface Access {
  /** Counts the changes. */
  readonly version: number
  readonly members: readonly MemberEntry[]
  readonly invites: readonly InviteEntry[]
  readonly expelled: readonly { readonly peer: PeerId; readonly name: string; readonly at: number }[]
  /** The public keys of the present secret, and of a few earlier ones. */
  readonly secrets: readonly string[]
}

export interface RegistryState {
  readonly meshId: LogKey
  /** ID of the key that encrypts every actor's data; undefined if nothing is encrypted (apply A8). */
  readonly keyId: string | undefined
  readonly keyChange: KeyChange | undefined
  /** Features that are in use. A peer that lacks one is not admitted (apply A10). */
  readonly usedFeatures: readonly string[]
  readonly access: Access
  /** No new log has fewer keepers, unless its class says so: copies.ts. */
  readonly copies: number
  /** The keepers of the registry in this term. */
  readonly keepers: readonly Keeper[]
  readonly peers: ReadonlyMap<PeerId, PeerEntry>
  readonly boots: ReadonlyMap<BootId, BootEntry>
  readonly journals: ReadonlyMap<LogKey, JournalEntry>
  readonly actors: Actors
  readonly forgotten: Forgotten
  readonly reports: readonly Report[]
  readonly nextOrder: number
  readonly nextReport: number
  /** For each generation that ended in a rescue: the first opening order that the registry does not know. */
  readonly lostOrders: readonly number[]
  /** Journals that ended with possible loss, and at which length. Longer copies are kept aside for people, and never deleted. */
  readonly cutJournals: ReadonlyMap<LogKey, number>
  /** For each issuer: results that it has not acknowledged yet, so that each command is applied exactly once. */
  readonly issued: ReadonlyMap<
    BootId,
    { readonly floor: number; readonly results: ReadonlyMap<number, CommandResult> }
  >
}

export type Command =
  /**
   * Changes nothing. Its result shows that everything committed before it is applied here. `unlogged`: the head may
   * answer without writing it (head H4).
   */
  | { readonly kind: 'noop'; readonly unlogged?: true }
  /** Comes before anything that needs a feature, which older peers would misread (apply A10). */
  | { readonly kind: 'use'; readonly feature: string }
  | {
      readonly kind: 'admit'
      readonly entry: Omit<PeerEntry, 'leaving' | 'removed' | 'outdated'>
      /** Boots under which this store may have been admitted before. One of them must be the registry's, or the store is foreign. */
      readonly previous: readonly BootId[]
      /** The last boot of this store that was stopped on purpose. */
      readonly stopped?: BootId
    }
  /** The boot is being stopped on purpose, without a hand-over. */
  | { readonly kind: 'stopping'; readonly boot: BootId }
  | { readonly kind: 'leaving'; readonly peer: PeerId; readonly boot: BootId }
  /** The boot ends, after its actors moved. If the peer keeps nothing, its entry goes too. */
  | { readonly kind: 'left'; readonly peer: PeerId; readonly boot: BootId }
  /** A person takes the peer out, whether it runs or not. That can lower the number of copies. */
  | { readonly kind: 'remove'; readonly peer: PeerId }
  /** `at` and `endsAt`, here and below, are wall-clock milliseconds. */
  | {
      readonly kind: 'invite'
      readonly id: string
      readonly key: string
      readonly role: Role
      readonly uses: number
      readonly at: number
      readonly endsAt: number
    }
  /** `peer` has the secret or the invite with that public key. The head checks `proof`, and sets `at`. */
  | {
      readonly kind: 'redeem'
      readonly key: string
      readonly proof: string
      readonly peer: PeerId
      readonly name: string
      readonly at: number
    }
  | { readonly kind: 'withdraw'; readonly id: string }
  /** `key`, here and below, is the public key of a new secret, which the issuer has. */
  | { readonly kind: 'rotate'; readonly key: string }
  | { readonly kind: 'expel'; readonly peer: PeerId; readonly at: number; readonly key?: string }
  | { readonly kind: 'role'; readonly peer: PeerId; readonly role: Role; readonly key?: string }
  /** A host wants that member as an admin, because none runs. */
  | { readonly kind: 'nominate'; readonly peer: PeerId }
  /** The head chooses the keepers when it appends the command; issuers leave them empty. */
  | {
      readonly kind: 'open'
      readonly journal: LogKey
      readonly boot: BootId
      readonly class: JournalClass
      readonly keepers: readonly Keeper[]
    }
  | { readonly kind: 'close'; readonly journal: LogKey; readonly length: number }
  | { readonly kind: 'retire'; readonly journals: readonly LogKey[] }
  /** These groups do not need their sources in `journal` any more, up to those of the epoch `upTo`. */
  | {
      readonly kind: 'trim'
      readonly journal: LogKey
      readonly boot: BootId
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number; readonly upTo: number }[]
    }
  | { readonly kind: 'archive'; readonly journal: LogKey; readonly bytes: number }
  /** The head has chosen these keepers for an archive. `stored`: one of them has all of it on its disk. */
  | { readonly kind: 'rekeep'; readonly journal: LogKey; readonly keepers: readonly Keeper[] }
  | { readonly kind: 'stored'; readonly journal: LogKey; readonly store: StoreId }
  /** Raises {@link Source.dueFrom}. */
  | {
      readonly kind: 'woken'
      readonly journal: LogKey
      readonly dueFrom: number
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number }[]
    }
  /** Makes the shard of an actor that somebody is about to call. */
  | {
      readonly kind: 'shard'
      readonly actor: ActorKey
      readonly options: GroupOptions
      readonly home: BootId | null
    }
  /** Removes a shard that has neither a home nor members. */
  | { readonly kind: 'dissolve'; readonly actor: ActorKey; readonly epoch: number }
  /** Gives members of shards entries of their own. */
  | { readonly kind: 'detach'; readonly actors: readonly ShardMember[] }
  /** These actors return to their shards. All that they need is in `journal`, on the disks of a majority. */
  | {
      readonly kind: 'attach'
      readonly journal: LogKey
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number }[]
    }
  /** The logs of their shards have the deletions of these names. `epoch` is the shard's. */
  | {
      readonly kind: 'buried'
      readonly actors: readonly ({ readonly actor: ActorKey } & LifeNumbers)[]
    }
  /** So many members of these shards were born in that epoch. `known`: some of them. */
  | {
      readonly kind: 'counted'
      readonly actors: readonly {
        readonly actor: ActorKey
        readonly births: Births
        readonly known: readonly { readonly actor: ActorKey; readonly incarnation: number }[]
      }[]
    }
  | {
      readonly kind: 'recover'
      readonly boot: BootId
      readonly journals: Readonly<Record<LogKey, JournalEnd>>
      readonly cause: string
      readonly at: number
      /** The host was only cut off, so none of its work has ended the process. */
      readonly hostLives?: true
      /** The head has no reason to believe that the host crashed. */
      readonly noCrash?: true
      /** New homes for the boot's actors, chosen by the head. Actors that are not named wait without a home. */
      readonly homes: Readonly<Record<ActorKey, BootId>>
    }
  /** Accepts the loss of a boot's missing data. The head adds a refusal if the boot can be recovered without loss. */
  | { readonly kind: 'acceptLoss'; readonly boot: BootId; readonly refusal: string | null }
  | {
      readonly kind: 'create'
      /** Create it even if the name was stopped. A first call creates only an actor that never existed. */
      readonly again: boolean
      readonly actor: ActorKey
      readonly options: GroupOptions
      readonly init: Uint8Array
      readonly home: BootId | null
      /** The home of the name's shard says so, in that epoch: no member has the name (shards S2). */
      readonly shardEpoch?: number
    }
  | {
      readonly kind: 'assign'
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number; readonly home: BootId }[]
    }
  | { readonly kind: 'move'; readonly actor: ActorKey; readonly epoch: number; readonly to?: PeerId }
  /** Names the incarnation, so that a late repetition cannot stop the next one. */
  | { readonly kind: 'stop'; readonly actor: ActorKey; readonly incarnation: number }
  /** Ends the life with that epoch, without waiting for its calls. Without `restart`, the actor is dead. */
  | {
      readonly kind: 'kill'
      readonly actor: ActorKey
      readonly incarnation: number
      readonly epoch: number
      readonly restart: boolean
    }
  /** Forgets the actor's failures, and starts it again once its running calls have ended. */
  | { readonly kind: 'restart'; readonly actor: ActorKey; readonly incarnation: number }
  /** Stops the actor and then forgets it, so its name is free. With `force`, its calls are interrupted. */
  | {
      readonly kind: 'delete'
      readonly actor: ActorKey
      readonly incarnation: number
      readonly force?: boolean
    }
  /** The host has drained these actors. Their release records are acknowledged below `length` of `journal`. */
  | {
      readonly kind: 'released'
      readonly boot: BootId
      readonly journal: LogKey
      readonly length: number
      readonly actors: readonly {
        readonly actor: ActorKey
        readonly epoch: number
        readonly home: BootId | null
        /** Its older sources are needed too: it is a shard, or its type promises a history. */
        readonly keepsSources?: true
        /** For a shard whose class has changed. */
        readonly options?: GroupOptions
        /** Version of the state in the release record, if the host has read it. */
        readonly version?: number
      }[]
    }
  /** From now on, records of these actors may have states of that version. */
  | {
      readonly kind: 'migrating'
      readonly boot: BootId
      readonly version: number
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number }[]
    }
  /**
   * A start of the actor failed, for the given reason. With `again` it is retried, unless its restarts are used up;
   * this one is counted among them if `counts` is set. Otherwise the actor ends, and `ActorDiedError` has the cause.
   * `unfit`: the class there cannot use the actor's state, but another one may.
   */
  | {
      readonly kind: 'failed'
      readonly actor: ActorKey
      readonly epoch: number
      readonly cause: string
      readonly again: boolean
      readonly counts: boolean
      readonly unfit?: true
    }
  /** Starts that worked. With `steady` they have run for a while, so earlier failures are forgiven. */
  | {
      readonly kind: 'started'
      readonly boot: BootId
      readonly steady: boolean
      readonly actors: readonly { readonly actor: ActorKey; readonly epoch: number }[]
    }
  /** Replaces the notice of an actor in that epoch. Empty: it has none. */
  | { readonly kind: 'notice'; readonly actor: ActorKey; readonly epoch: number; readonly text: string }
  /** Retried work begins once this is committed. `tried` ends it; with `lostAt`, its thread was lost then. */
  | { readonly kind: 'trying'; readonly boot: BootId; readonly works: readonly ActorWork[] }
  | {
      readonly kind: 'tried'
      readonly boot: BootId
      /** Wall-clock milliseconds. */
      readonly lostAt?: number
      readonly works: readonly ActorWork[]
    }
  /** Begins a change to this key, and ends a change from this key. */
  | { readonly kind: 'useKey'; readonly keyId: string }
  | { readonly kind: 'dropKey'; readonly keyId: string }
  /** The first arguments of these actors, under the new key. */
  | {
      readonly kind: 'rekey'
      readonly keyId: string
      readonly actors: readonly {
        readonly actor: ActorKey
        readonly incarnation: number
        readonly init: Uint8Array
      }[]
    }

/** A command with its issuer's number. `floor` is the issuer's lowest number without an answer. */
export interface IssuedCommand {
  readonly boot: BootId
  readonly n: number
  readonly floor: number
  readonly command: Command
}

export type CommandResult =
  | { readonly ok: true }
  /** `why` is a stable code; `detail` is for people. */
  | { readonly ok: false; readonly why: RejectReason; readonly detail: string }

export type RejectReason =
  | 'expired'
  | 'boot-dead'
  | 'store-foreign'
  | 'wrong-key'
  | 'name-taken'
  | 'in-shard'
  | 'stale-epoch'
  | 'unknown-actor'
  | 'unknown-journal'
  | 'unknown-boot'
  | 'recoverable'
  | 'journal-in-use'
  | 'journals-changed'
  | 'not-home'
  | 'not-leaving'
  | 'no-keepers'
  | 'not-storable'
  | 'needs-upgrade'
  | 'expelled'
  | 'not-allowed'
  | 'unknown-invite'
  | 'invite-used'
  | 'invite-expired'

export type MoveCommand = Command & { readonly kind: 'move' }
