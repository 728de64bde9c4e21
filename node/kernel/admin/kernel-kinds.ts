// The kinds that the kernel stores beside the states (../type/stored-kind.ts).

import type { StoredKind } from '../type/stored-kind.ts'

const CONSTRUCTOR_ARGUMENTS = {
  name: 'constructorArguments',
  noun: "constructor's argument",
  holds: 'what the actor was created with',
  places: ['init'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dropped',
    erasure: 'kept',
    restore: 'restored',
    restoreDeleted: 'restored',
    backup: 'kept',
    export: 'exported',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: { version: '`migrate` and `downgrade` get them as their third parameter, and may change them.' },
} as const satisfies StoredKind

const REFERENCES = {
  name: 'references',
  noun: 'reference with arguments',
  holds: 'the arguments with which a call through it would create its actor',
  places: ['state'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dropped',
    erasure: 'kept',
    restore: 'restored',
    restoreDeleted: 'restored',
    backup: 'kept',
    export: 'exported',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      "The target's `migrateWork` gets them as the method `constructor`. Without an entry, a call that would create the actor fails.",
  },
} as const satisfies StoredKind

const ALARMS = {
  name: 'alarms',
  noun: 'alarm',
  holds: 'its arguments',
  places: ['set', 'begun', 'failed', 'gone'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dropped',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'restored',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    restoreDeleted: 'One that is due by now may have rung, so it becomes a dead letter.',
    backup: 'A repeating one then runs once for all the times that it missed.',
  },
} as const satisfies StoredKind

const SENDS = {
  name: 'sends',
  noun: 'send',
  holds: "its arguments, and those for its target's constructor",
  places: ['send', 'threw', 'answered', 'mesh:outbox'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'delivered',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'dropped',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version: "The target's class converts it. While it waits, later sends to that actor wait behind it.",
    deletion:
      "The actor's sends to itself are dropped. Those that others have made to it [depend on who deletes](../guide/lifecycle.md#restarting-and-deleting).",
    restore: 'One that was on its way between two restored actors is delivered again.',
    restoreDeleted: 'The deletion has delivered it.',
  },
} as const satisfies StoredKind

const CALLS = {
  name: 'calls',
  noun: 'half-done call',
  holds: 'the arguments of a call that has written to another actor, or has made a checkpoint',
  places: ['entered', 'updated', 'ended'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dead letter',
    erasure: 'kept',
    restore: 'fails',
    restoreDeleted: 'dropped',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    deletion:
      'The letter names its writes. A caller that still waits gets `AMBIGUOUS_RERUN` or `ACTOR_DIED` instead. Without `force`, a running call ends first, or reaches a checkpoint.',
    restore: 'It ends at its next checkpoint, with `ACTOR_DIED`. One without checkpoints goes on.',
    restoreDeleted: 'The dead letter of the deletion stays.',
  },
} as const satisfies StoredKind

const ANSWERS = {
  name: 'answers',
  noun: 'answer in a trail',
  holds: 'what `once` or another actor has answered to a half-done call or step',
  places: ['trail'],
  on: {
    crash: 'kept',
    version: 'fails',
    rollback: 'fails',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dead letter',
    erasure: 'fails',
    restore: 'kept',
    restoreDeleted: 'dropped',
    backup: 'waits',
    export: 'left out',
    check: 'not checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      "Nothing converts it, so a rerun or a retry fails with `AMBIGUOUS_RERUN`, unless the entry of `migrateWork` is `'unchanged'`. A `once` that has returned nothing, such as a mail, is no obstacle.",
    erasure: 'If its method has to run again, that fails with `AMBIGUOUS_RERUN`.',
  },
} as const satisfies StoredKind

const KEYED_RESULTS = {
  name: 'keyedResults',
  noun: 'result of a key',
  holds: 'the result or the error of a call or a transaction, for its retries',
  places: ['keys', 'calls', 'mesh:receipts'],
  on: {
    crash: 'kept',
    version: 'fails',
    rollback: 'fails',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'kept',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'kept',
    backup: 'kept',
    export: 'left out',
    check: 'not checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      "A retry fails with `CALL_EXPIRED`, and does not run again, unless the entry of `migrateWork` is `'unchanged'`.",
    erasure:
      'Those of transactions and of deleted actors go. A retry then fails with `CALL_EXPIRED`, and does not run again.',
    restore: 'So a retry gets its result, although the restore has taken its change back.',
    export: 'So a retry runs again in the other mesh.',
  },
} as const satisfies StoredKind

const VOTES = {
  name: 'votes',
  noun: 'prepared vote',
  holds: 'the change, the sends, the alarms and the workflows of a transaction that is about to commit',
  places: ['prepared', 'resolved', 'decided', 'delivered', 'linked'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'waits',
    erasure: 'kept',
    restore: 'restored',
    restoreDeleted: 'restored',
    backup: 'kept',
    export: 'exported',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version: 'The transaction commits or aborts first. Then the state is migrated.',
    deletion: 'The transaction commits or aborts first.',
    restore: 'The earlier state has the change if the transaction was decided by then. So has an export.',
    backup: 'The transaction commits or aborts during the pause.',
  },
} as const satisfies StoredKind

const DEAD_LETTER_KIND = {
  name: 'deadLetters',
  noun: 'dead letter',
  holds: 'the arguments and the error of work that has failed for good',
  places: ['mesh:dead-letters'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'kept',
    placementKey: 'kept',
    deletion: 'dropped',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'dropped',
    backup: 'kept',
    export: 'left out',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    deletion:
      'One for half-done work with effects elsewhere stays, without arguments. So does one for a send that the actor has made.',
    erasure: 'The failed sends of an actor that has deleted itself lose their arguments.',
    restore: 'One for a send between two restored actors comes back.',
    backup: 'The mesh retries none by itself.',
  },
} as const satisfies StoredKind

const DELETION_STAMPS = {
  name: 'deletionStamps',
  noun: 'deletion stamp',
  holds: 'the name of a deleted actor, so that earlier sends do not create it again',
  places: ['deletionStamp', 'deleted'],
  on: {
    crash: 'kept',
    version: 'kept',
    rollback: 'kept',
    removedClass: 'kept',
    placementKey: 'kept',
    deletion: 'kept',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'kept',
    backup: 'kept',
    export: 'left out',
    check: 'not checked',
    upgrade: 'kept',
  },
  notes: {},
} as const satisfies StoredKind

export const KERNEL_KINDS = [
  CONSTRUCTOR_ARGUMENTS,
  REFERENCES,
  ALARMS,
  SENDS,
  CALLS,
  ANSWERS,
  KEYED_RESULTS,
  VOTES,
  DEAD_LETTER_KIND,
  DELETION_STAMPS,
] as const
