// What the mesh stores beside the states, and what becomes of it when an operator acts. Each *kind*, such as alarms, is declared
// next to its code, and node/stored-kinds.ts lists them all.
//
// Features go wrong in pairs: a pool and the pause, a dead letter and a restore. So a kind has to answer for every action, and a
// new action compiles only once every kind has answered.

import type { SectionType } from '../../../checkpoint/records/sections.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { BuiltInType } from '../../../mesh/grants.ts'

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
}
