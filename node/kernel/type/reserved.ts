// Reserved names: those of the mesh's own actor types, which no app can use or call, and those of system calls.

import type { BuiltInType } from '../../../mesh/grants.ts'
import { type ActorKey, actorKey, typeOfActor } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'

/** The names of all built-in actor types begin with this prefix. */
const PREFIX = 'mesh:'

/** Compiles only for a type with a row in mesh/grants.ts, which says who may call it [closed-by-default]. */
const builtIn = (type: BuiltInType): string => type

export const DEAD_LETTERS_TYPE = builtIn('mesh:dead-letters')
export const JOBS_TYPE = builtIn('mesh:jobs')
export const KV_TYPE = builtIn('mesh:kv')
export const LIMITS_TYPE = builtIn('mesh:limits')
export const OUTBOX_TYPE = builtIn('mesh:outbox')
export const POOL_JOBS_TYPE = builtIn('mesh:pool-jobs')
export const RECEIPTS_TYPE = builtIn('mesh:receipts')
export const RECHECKS_TYPE = builtIn('mesh:rechecks')

/** 0.4 and 0.5 kept the cursors of consumers in this type. No peer has its class, and an operator may delete it. */
export const REMOVED_CONSUMERS_TYPE = `${PREFIX}consumers`

/** Not a real actor: the `Origin` of a gateway's callbacks has this key, so that they can be blamed for a crash. */
export const GATEWAY = actorKey(`${PREFIX}gateway`, 'all')

/** Whether the actor makes the sends of the app (task-queue/app-outbox.ts). */
export const isAppOutbox = (actor: ActorKey): boolean => actor.startsWith(`${OUTBOX_TYPE}/`)

/** These actors delete an item by changing their state, so the item stays in their history. An erasure removes that history. */
export const erasesHistory = (actor: ActorKey): boolean =>
  actor.startsWith(PREFIX) &&
  [KV_TYPE, DEAD_LETTERS_TYPE, OUTBOX_TYPE, RECEIPTS_TYPE].includes(typeOfActor(actor))

/** Marks the mesh's own classes. Apps cannot name this symbol. */
export const BUILT_IN: unique symbol = Symbol('built-in')

/** Marks a class whose actors are placed like those with `isolation`, because they compute: the workers of a pool. */
export const COMPUTES: unique symbol = Symbol('computes')

export const isBuiltIn = (type: string | object): boolean => typeof type === 'function' && BUILT_IN in type

/** The name of a built-in actor's method that runs outside of any call: after each record, and before the object ends. */
export const CHANGED: unique symbol = Symbol('changed')

export interface BuiltInActor {
  [CHANGED]?(isEnding: boolean): void
}

export const isReserved = (type: string): boolean => type.startsWith(PREFIX)

/** The built-in types that the runtime itself calls to finish work that it has accepted. */
export const isForRuntime = (type: string): boolean => type === DEAD_LETTERS_TYPE || type === LIMITS_TYPE

/** The built-in types that hold only the runtime's bookkeeping, unlike the key-value store and the receipts. */
export const isBookkeeping = (type: string): boolean =>
  isForRuntime(type) || type === JOBS_TYPE || type === RECHECKS_TYPE

/** The mesh's own actors are left out of counts and lists, because the app has made none of them. */
export const isCounted = ({ key }: { readonly key: ActorKey }): boolean => !key.startsWith(PREFIX)

/** Lets a listing in key order skip the built-in actors: for one of their keys, returns a text that sorts after all of them. */
export const pastReserved = (key: string): string => (key.startsWith(PREFIX) ? 'mesh;' : key)

/** Throws BAD_INPUT for a type of the mesh's own, and says what to use instead. */
export function refuseReserved(type: string): void {
  if (!isReserved(type)) return
  throw new MeshError(
    'BAD_INPUT',
    `actor types whose names begin with ${PREFIX} are the mesh's own: use node.kv for the key-value store, and node.admin.deadLetters.list() for dead letters`,
  )
}

/** `[record]`, or `[state]` from a backup: gives the actor that state. Returns the number of the new record. */
export const RESTORE = '#restore'

/** `[state]`: like `RESTORE`, for an imported state. Also sets the constructor's arguments, so the actor gets a new object. */
export const IMPORT = '#import'

/** `[{ force }]`: creates the actor without calling a method. `force`: even if an actor of that name was stopped. */
export const CREATE = '#create'

/** `[{ force }]`: gives the actor a new object. */
export const RESTART = '#restart'

/** `[{ force, keepName }]`: ends the actor. */
export const DELETE = '#delete'
/** The result of a `DELETE` that has found no actor, and has only stored its stamp. Since mesh version 3. */
export const WAS_ABSENT = -1

/** `[]`, in a transaction: takes the actor's lock, and returns whether it exists. */
export const LOCK = '#lock'

/** Gets the report with all participants, and makes the actor the primary of the app's transaction, which stores the decision. */
export const COMMIT = '#commit'

/** `[entry]`: the retry of the dead letter that a connection's `onDisconnect` has left. The module of connections has the method. */
export const REPEAT_DISCONNECT = '#onDisconnect'

/** One step of the commit protocol. */
export const STEP = '#step'

export const SYSTEM_CALLS: ReadonlySet<string> = new Set([
  RESTORE,
  IMPORT,
  CREATE,
  RESTART,
  DELETE,
  LOCK,
  COMMIT,
])
