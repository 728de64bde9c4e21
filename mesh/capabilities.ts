// What a peer can do with the actors of a type. During an upgrade, peers have different classes of the same name.

import type { PeerId } from './ids.ts'
import type { JournalClass } from './log-types.ts'
import type { PlacementDemands } from './placement/occupancy.ts'

/** What a class asks of the owners and replicas of its shards. */
export interface ClassOptions {
  readonly class: JournalClass
  /** Only peers with all these labels may host. */
  readonly labels: Readonly<Record<string, string>>
  /** Other demands on an owner, if it has any. */
  readonly placement?: PlacementDemands
  /** Each actor has a worker of its own [workers-spread]. */
  readonly isolated?: true
}

export interface TypeEntry {
  /** `hashed`: names share shards. `dedicated`: each has its own. */
  readonly layout: 'hashed' | 'dedicated'
  readonly options: ClassOptions
  /** The part of a name before this text is its placement key (registry/placement-keys.ts). 0.6 has not stored it. */
  readonly keySeparator?: string
}

/**
 * The last block of a journal with such a deletion. The journal had ended before the one with the ordinal `endedBefore` was
 * opened. That is left out as long as the registry has not seen it end.
 */
export type Forgotten = readonly [ordinal: number, block: number, endedBefore?: number]

/** A type in the registry. The readers of its changes learn from it what they may have missed [cursor-expires]. */
export interface KnownType extends TypeEntry {
  /** The number of its hashed shards, if that is not the usual one. */
  readonly shards?: number
  /** Set while its placement key changes. */
  readonly rekeying?: Rekeying
  /** The epoch in which its placement key last changed. Segments of lower epochs are inherited from its former shards. */
  readonly firstEpoch?: number
  /** Where the deletions were recorded whose tombstones are gone. */
  readonly forgotten?: readonly Forgotten[]
  /** Since mesh version 3: a stamp that no deletion without a tombstone is above [forgotten-deletion-refuses]. */
  readonly forgottenUpTo?: number
  /** Since mesh version 3: the last names that were deleted before they had a host, oldest first. Only their hashes, because no erasure removes them. */
  readonly unplaced?: readonly (readonly [hash: number, deletionStamp: number])[]
  /** Rises when records are lost, or dropped without tombstones. */
  readonly resets?: number
  /** The latest pass over its states. */
  readonly migration?: Migration
  /** An operator wants its states in this older version. */
  readonly downgradeTo?: number
  /** The last downgrade has ended while these newer hosts had crashed. It goes on if one of them returns as it was. */
  readonly suspended?: { readonly to: number; readonly peers: readonly PeerId[] }
}

/** See registry/rekeying.ts. */
export interface Rekeying {
  /** The actors have to leave the journals with a lower ordinal. */
  readonly below: number
  /** The type's count of resets and losses when that began. */
  readonly losses: number
  /** The shards get no owners. */
  readonly isPaused?: true
}

/** A pass that brings all states of a type to the shape of its class (registry/migrations.ts). */
export interface Migration {
  /** A hash of that shape. Another one needs a new pass. */
  readonly goal: string
  readonly version: number
  /** A hash of the boots that have run it, and of the actors that had no host. Other boots may have a repaired class. */
  readonly hosts: string
  /** Where it goes on, as a cursor of the change feed. Left out when it has ended. */
  readonly cursor?: string
  readonly progress: number
  readonly read: number
  readonly converted: number
  readonly failed: number
  /** How many of those that have failed had a notice when it ended. */
  readonly listed: number
}

/** Describes one peer's class. */
export interface Capability extends TypeEntry {
  /** Version of the states that it writes. It can migrate older states, but not read newer ones. */
  readonly version: number
  /** It has `downgrade`. */
  readonly canDowngrade?: true
  /** It has a hook for connections. */
  readonly takesConnections?: true
  /** Names of its methods, including those that only its alarms call. */
  readonly methods: readonly string[]
  /** The methods that create the actor if it does not exist. */
  readonly creates: readonly string[]
  /** The methods that callers may use to write, besides those in `creates`. Left out if there are none. 0.6 has not stored it. */
  readonly otherWrites?: readonly string[]
  /** The methods with `replay: false`, for callers that lack the class. Left out if there are none. 0.6 has not stored it. */
  readonly notReplayed?: readonly string[]
  /** It has `sendsInOrder: false`, for outboxes on peers that lack the class. 0.7 does not know this field. */
  readonly takesSendsInAnyOrder?: true
  /** The most weight of one actor at this peer, in bytes: of objects, or of typed arrays. 0.6 has not stored it. */
  readonly bound?: readonly [stateBytes: number, arrayBytes: number]
  /** The definition of each index, by name, such as `2 unique`. Left out if it has none. */
  readonly indexes?: Readonly<Record<string, string>>
  /** A hash of the source text of each unique index's function, by name. Left out if it has none. 0.7 does not know this field. */
  readonly uniqueTexts?: Readonly<Record<string, string>>
}

/** By type. If a type is missing, its version is 0 and its methods are unknown. */
export type Capabilities = Readonly<Record<string, Capability>>

export interface Able {
  readonly capabilities?: Capabilities
}

export const capabilityAt = ({ capabilities }: Able, type: string): Capability | undefined =>
  capabilities && Object.hasOwn(capabilities, type) ? capabilities[type] : undefined

export const versionAt = (peer: Able, type: string): number => capabilityAt(peer, type)?.version ?? 0

export const hasWrite = ({ creates, otherWrites }: Capability, method: string): boolean =>
  creates.includes(method) || otherWrites?.includes(method) === true

export const hasMethod = (peer: Able, type: string, method: string): boolean =>
  capabilityAt(peer, type)?.methods.includes(method) === true
