// What the mesh stores beside the states, and what becomes of it when an operator acts. Each *kind*, such as alarms, is declared
// next to its code, and node/stored-kinds.ts lists them all.
//
// Features go wrong in pairs: a pool and the pause, a dead letter and a restore. So a kind has to answer for every action, and a
// new action compiles only once every kind has answered.
//
// `mesh check`, an export and a restore loop over the kinds, and know none of them by name. Deletion and the pause reach each kind at
// another moment, so their code stays with the kind. For those, `on` only states the result.
//
// - [nothing-outside-the-table] Each place that can hold a value of the app belongs to a kind. A host reads only the sections that a
//   kind names, and a built-in actor or a change of the task queue without a kind does not compile.

import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ReplayedActor } from '../../../checkpoint/records/replay.ts'
import type { SectionType } from '../../../checkpoint/records/sections.ts'
import type { TaskQueue, TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { BuiltInType } from '../../../mesh/grants.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { TypeInfo } from './type-info.ts'

/** For each action, what can become of a kind. build/stored-reference.ts explains the words to users. */
export interface Fates {
  /** The host of its actor dies. */
  readonly crash: 'kept'
  /** The class gets a higher `version`, in which values mean something else. */
  readonly version: 'kept' | 'converted' | 'fails'
  /** The states are downgraded, and the class of the lower version returns. */
  readonly rollback: 'kept' | 'converted' | 'fails'
  /** No host has the class for a while. */
  readonly removedClass: 'kept' | 'waits' | 'closed'
  /** The class gets another `placementKey`, so its actors change their shards. */
  readonly placementKey: 'kept'
  /** Its actor is deleted. */
  readonly deletion: 'kept' | 'delivered' | 'dead letter' | 'closed' | 'dropped' | 'waits'
  /** An operator erases, while its actor lives. */
  readonly erasure: 'kept' | 'fails'
  /** Its actor goes back to an earlier state. `kept`: what the actor has now stays. */
  readonly restore: 'kept' | 'restored' | 'fails' | 'closed'
  /** A restore brings its actor back after a deletion. `kept`: what the deletion has left stays. */
  readonly restoreDeleted: 'kept' | 'restored' | 'dead letter' | 'closed' | 'dropped'
  /** The mesh is restored from a backup, and is paused. `waits`: until the resume. */
  readonly backup: 'kept' | 'waits' | 'closed'
  /** The type of its actor is exported, and imported into another mesh. */
  readonly export: 'exported' | 'counted' | 'left out'
  /** `mesh check` tries a release that could not use it. */
  readonly check: 'checked' | 'not checked'
  /** The mesh is upgraded from the former release of this package. */
  readonly upgrade: 'kept'
}

export type Action = keyof Fates

/** A place in which something is stored: a change of the task queue, a module's section, a built-in actor, or a part of a record. */
export type Place =
  Exclude<TaskQueueChange[0], 'section'> | SectionType | BuiltInType | 'state' | 'init' | 'keys' | 'calls'

/** The places with nothing but the runtime's own counts and digests, which need no kind. */
export const BOOKKEEPING = ['health', 'mesh:rechecks'] as const satisfies readonly Place[]

export type StoredActor = Pick<ReplayedActor, 'state' | 'taskQueue' | 'absence'>

/** One stored thing that depends on a class of the app, such as an alarm. */
export interface StoredItem {
  /** Names the item in a report. */
  readonly what: string
  /** The type whose class has to understand the item. */
  readonly type: string
  /** The method as which `migrateWork` gets the item. */
  readonly method: string
  /** The methods that the class must have. Empty if the item is no work, and so does not even need the class. */
  readonly calls: readonly string[]
  /** The actor has scheduled the item for itself, so `calls` may be private. */
  readonly isOwn: boolean
  /** Converts each value of the app in the item. Throws if the class cannot: UnfitWork if work would then wait. */
  readonly convert: (info: TypeInfo, makeRef: MakeRef) => unknown
}

export interface StoredKind {
  /** A plural. An export reports its counts under these names. */
  readonly name: string
  /** What users call one item. */
  readonly noun: string
  /** The values of the app in one item, in Markdown. */
  readonly holds: string
  readonly places: readonly Place[]
  readonly on: Fates
  /** What one word cannot say about a fate, in Markdown. Links are relative to docs/reference/. */
  readonly notes: Partial<Record<Action, string>>
  /** What one actor has of this kind. `mesh check` tries each item, and an export counts them if `on.export` says so. */
  readonly items: (actor: ActorKey, stored: StoredActor) => Iterable<StoredItem>
  /**
   * The changes with which a restore brings back what the `earlier` task queue has of this kind. If `on.restore` is 'kept', only an
   * actor that was deleted since gets them. `now`: the present wall-clock time.
   */
  readonly comeBack: (earlier: TaskQueue, now: number) => readonly TaskQueueChange[]
}

/** The `items` or the `comeBack` of a kind that has none. */
export const none = (): readonly never[] => []

export const sectionsOf = (kinds: readonly StoredKind[]): readonly SectionType[] =>
  kinds.flatMap(({ places }) => places.filter((place) => typeof place === 'object'))

export const hasKind = (kinds: readonly StoredKind[], place: string): boolean =>
  [...BOOKKEEPING, ...kinds.flatMap(({ places }) => places)].some((each) => each === place)
