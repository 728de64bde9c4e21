// The kinds that the kernel stores beside the states (../type/stored-kind.ts).

import { isMap, isSet } from '../../../checkpoint/realms.ts'
import { builtInOf, ERROR } from '../../../checkpoint/records/built-ins.ts'
import { REFERENT, Reference, type Referent } from '../../../checkpoint/records/reference.ts'
import { nextMethodOf } from '../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { setTo } from '../task-queue/alarms.ts'
import { DEAD_LETTERS, type FailedWork, workIn } from '../task-queue/failed-work.ts'
import { none, type StoredItem, type StoredKind } from '../type/stored-kind.ts'
import {
  argumentsFor,
  constructorArgumentsFor,
  creatingCallFor,
  hasArguments,
  type StoredCall,
} from '../type/stored-work.ts'
import { lettersIn } from './dead-letters.ts'

/** A stored call may be the one that creates its target, so the arguments of the constructor are converted too. */
const itemOfCall = (what: string, target: ActorKey, call: StoredCall, isOwn: boolean): StoredItem => ({
  what,
  type: typeOfActor(target),
  method: call.method,
  calls: [call.method],
  isOwn,
  convert: (info, makeRef) => argumentsFor(info, creatingCallFor(info, call, makeRef), makeRef),
})

function itemOfLetter(name: string, letter: FailedWork): StoredItem {
  const { target, origin } = letter
  const isOwn = (origin.alarm ?? origin.workflow ?? origin.call) !== undefined
  return itemOfCall(`${name}, for ${target},`, target, letter, isOwn)
}

/** The references in a state that have arguments for a constructor. */
function* creatorsIn(state: object): Iterable<Referent> {
  const pending: unknown[] = [state]
  while (pending.length > 0) {
    const value = pending.pop()
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    if (value instanceof Reference) {
      if (hasArguments(value[REFERENT].init)) yield value[REFERENT]
    } else if (builtInOf(value) === ERROR) pending.push(ERROR.toData(value))
    else for (const part of isMap(value) || isSet(value) ? value : Object.values(value)) pending.push(part)
  }
}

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
  notes: {
    version: '`migrate` and `downgrade` get the arguments as their third parameter, and may change them.',
  },
  // They travel with the state, so `mesh check` tries them in the actor's start, and a restore sends them along.
  items: none,
  comeBack: none,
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
      "The target's `migrateWork` gets the arguments as the method `constructor`. Without an entry, a call that would create the actor fails.",
    check: 'Only the references in states are checked.',
  },
  *items(_actor, { state, absence }) {
    if (absence !== undefined) return
    for (const [type, referents] of Map.groupBy(creatorsIn(state), ({ type }) => type))
      yield {
        what: 'a call that creates an actor through a reference in its state',
        type,
        method: 'constructor',
        calls: [],
        isOwn: false,
        convert: (info, makeRef) => referents.map(({ init }) => constructorArgumentsFor(info, init, makeRef)),
      }
  },
  comeBack: none,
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
  *items(actor, { taskQueue, absence }) {
    if (absence !== undefined) return
    for (const alarm of taskQueue.alarms()) yield itemOfCall(`the alarm "${alarm.id}"`, actor, alarm, true)
  },
  // [restored-work-is-parked]
  comeBack: (earlier, now) =>
    Array.from(earlier.alarms(), (alarm) => {
      const at = alarm.plannedAt ?? alarm.at
      return at > now ? setTo(alarm, at) : setTo(alarm, at, true)
    }),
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
    export: "The export counts the sends of the type's actors, and the app's sends to them.",
    upgrade: 'One that 0.7 has made has no stamp, so a deletion of its target does not stop it.',
  },
  // Unlike all other work, sends also leave an actor that no longer exists.
  items: (_actor, { taskQueue }) =>
    Array.from(taskQueue.sends(), (send) => {
      const { target, method, origin } = send
      return target === DEAD_LETTERS && method === 'keep'
        ? itemOfLetter('a new dead letter', workIn(send))
        : itemOfCall(`a waiting send to ${target}`, target, send, origin?.alarm !== undefined)
    }),
  comeBack: none,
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
  *items(actor, { taskQueue, absence }) {
    if (absence !== undefined) return
    for (const call of taskQueue.calls()) {
      const method = nextMethodOf(call)
      // The call keeps the name of the method that was called, and a host refuses a name that its class lacks.
      const calls = [...new Set([method, call.method])]
      yield { ...itemOfCall('an unfinished call', actor, { ...call, method }, true), calls }
    }
  },
  comeBack: none,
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
    deletion: 'That is the letter of its call or its workflow.',
    erasure: 'If its method has to run again, that fails with `AMBIGUOUS_RERUN`.',
    export: 'The export counts its call or its workflow.',
  },
  items: none,
  comeBack: none,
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
    restore: 'A retry gets its result, although the restore has taken its change back.',
    export: 'A retry runs again in the other mesh.',
  },
  items: none,
  comeBack: none,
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
    restore: 'The earlier state has the change if the transaction was decided by then.',
    export: 'The exported state has the change if the transaction was decided by then.',
    backup: 'The transaction commits or aborts during the pause.',
  },
  // A vote holds other kinds. So `mesh check`, an export and a restore look at its actor as committed (`asCommitted`).
  items: none,
  comeBack: none,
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
    restoreDeleted: 'restored',
    backup: 'kept',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    deletion:
      'One for a workflow, or for half-done work with effects elsewhere, stays without arguments. So does one for a send that the actor has made.',
    erasure: 'The failed sends of an actor that has deleted itself lose their arguments.',
    restore: 'One for a send between two restored actors comes back.',
    restoreDeleted:
      'It may have been retried or dropped since. One that the deletion has left without arguments stays so, unless its workflow comes back.',
    backup: 'The mesh retries none by itself.',
  },
  *items(actor, { state }) {
    if (actor !== DEAD_LETTERS) return
    for (const letter of lettersIn(state)) yield itemOfLetter(`dead letter ${letter.id}`, letter)
  },
  comeBack: none,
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
  items: none,
  comeBack: none,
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
