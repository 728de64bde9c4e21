// Reserved names: those of the mesh's own actor types, which no app can use or call, and those of system calls.

import type { BuiltInType } from '../../../mesh/grants.ts'
import { type ActorKey, actorKey, typeOfActor } from '../../../mesh/ids.ts'
import { BadInputError } from '../../api/errors.ts'

/** All names of the mesh's own types begin with it. */
const PREFIX = 'mesh:'

/** Each needs a row in mesh/grants.ts [closed-by-default]. */
const builtIn = (type: BuiltInType): string => type

export const CONSUMERS_TYPE = builtIn('mesh:consumers')
export const DEAD_LETTERS_TYPE = builtIn('mesh:dead-letters')
export const JOBS_TYPE = builtIn('mesh:jobs')
export const KV_TYPE = builtIn('mesh:kv')
export const LIMITS_TYPE = builtIn('mesh:limits')
export const RECEIPTS_TYPE = builtIn('mesh:receipts')
export const RECHECKS_TYPE = builtIn('mesh:rechecks')

/** No actor. It stands for the callbacks of gateways in an origin. */
export const GATEWAY = actorKey(`${PREFIX}gateway`, 'all')

/** Keys, dead letters and the results of transactions are deleted by changing the actor that has them. So an erasure removes its earlier states. */
export const erasesHistory = (actor: ActorKey): boolean =>
  actor.startsWith(PREFIX) && [KV_TYPE, DEAD_LETTERS_TYPE, RECEIPTS_TYPE].includes(typeOfActor(actor))

/** Marks the mesh's own classes. Apps cannot name this symbol. */
export const BUILT_IN: unique symbol = Symbol('built-in')

export const isBuiltIn = (type: string | object): boolean => typeof type === 'function' && BUILT_IN in type

/** A method that runs outside of any call, after each record of the actor and before its object ends. */
export const CHANGED: unique symbol = Symbol('changed')

/** The additional members of the mesh's own actors. */
export interface BuiltInActor {
  [CHANGED]?(isEnding: boolean): void
}

export const isReserved = (type: string): boolean => type.startsWith(PREFIX)

/** The runtime calls these to finish work that it has accepted. */
export const isForRuntime = (type: string): boolean =>
  type === DEAD_LETTERS_TYPE || type === LIMITS_TYPE || type === CONSUMERS_TYPE

/** All of the mesh's own types but the key-value store, which has data of the app. */
export const isBookkeeping = (type: string): boolean =>
  isForRuntime(type) || type === JOBS_TYPE || type === RECHECKS_TYPE

/** The mesh's own actors are left out of counts and lists, because the app has made none of them. */
export const isCounted = ({ key }: { readonly key: ActorKey }): boolean => !key.startsWith(PREFIX)

/** For a list in the order of keys: if that key is one of the mesh's own, the text that follows all of them. */
export const pastReserved = (key: string): string => (key.startsWith(PREFIX) ? 'mesh;' : key)

/** Throws BadInputError for a type of the mesh's own, and says what to use instead. */
export function refuseReserved(type: string): void {
  if (!isReserved(type)) return
  throw new BadInputError(
    `actor types whose names begin with ${PREFIX} are the mesh's own: use node.kv for the key-value store, and node.deadLetters() for dead letters`,
  )
}

/** `[record]`, or `[state]` from a backup: gives the actor that state. Returns the number of the new record. */
export const RESTORE = '#restore'

/** `[state]` from outside: like a restore, but it also sets the arguments of the constructor, so it takes a new object. */
export const IMPORT = '#import'

/** `[{ force }]`: a first call without a method. `force`: also if the name was stopped. */
export const CREATE = '#create'

/** `[{ force }]`: gives the actor a new object. */
export const RESTART = '#restart'

/** `[{ force, keepName }]`: ends the actor. */
export const DELETE = '#delete'

/** `[]`, in a transaction: takes the actor's lock, and returns whether it exists. */
export const LOCK = '#lock'

/** A report with all participants: makes the actor the primary of the app's transaction. */
export const COMMIT = '#commit'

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
