// Calls, watches and remembered results between two releases of an app.
//
// During a roll-out, a peer whose class counts euros calls `charge(20)` on a host whose class counts cents. `migrateWork` could
// convert the arguments, as it does for stored work (stored-work.ts). But nothing converts the result back, so the host refuses:
//
//     the caller's class              the host's class                the host
//     version 0                       version 1, { 0: 'unchanged' }   serves the call
//     version 0                       version 1, { 0: (work) => … }   refuses it
//     version 0                       version 1, no entry             refuses it, because only the class can say what has changed
//     version 1, { 0: 'unchanged' }   version 0                       serves it
//     version 1, { 0: (work) => … }   version 0                       has the actor moved to a newer host, or else refuses
//
// - [calls-stay-in-their-version] A call or a watch carries the versions of its caller's class, and gets no answer from a class
//   with other versions. A caller without the class carries none, and gets what the host's class answers.
// - [results-keep-their-version] The remembered result of a call or a transaction with a key goes to no repeat under another
//   version. The repeat fails, and does not run again.

import type { NumberRange } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { ActorClass } from '../../api/actor.ts'
import { type Executed, MeshError } from '../../api/errors.ts'
import { UNCHANGED } from './stored-work.ts'

/** The versions of a class in which its arguments and results mean the same, both ends included. */
export type VersionRange = NumberRange

/** What a comparison needs to know of the class at this peer. */
export interface VersionedClass {
  readonly name: string
  readonly version: number
  readonly versions: VersionRange
}

/** From `workVersion` to `version`, and beyond if the class has declared later versions unchanged, for a rollback. */
export function versionsOf(
  { migrateWork = {} }: ActorClass,
  workVersion: number,
  version: number,
): VersionRange {
  let highest = version
  while (migrateWork[highest + 1] === UNCHANGED) highest++
  return [workVersion, highest]
}

/** Whether arguments and results of `version` mean the same in the class at this peer. */
export const meansTheSame = ({ versions }: VersionedClass, version: number): boolean =>
  versions[0] <= version && version <= versions[1]

/** `versions`: those of the caller, undefined if it lacks the class [calls-stay-in-their-version]. */
export const isOfOtherRelease = (
  host: Pick<VersionedClass, 'versions'>,
  versions: VersionRange | undefined,
): versions is VersionRange =>
  versions !== undefined && (versions[1] < host.versions[0] || versions[0] > host.versions[1])

/** The `versions` of a call whose method gives its inputs of `version` to `migrateWork`, as the batch of a pool does. */
export const convertibleFrom = (version: number): VersionRange => [version, Number.MAX_SAFE_INTEGER]

/** Whether `versions` are from {@link convertibleFrom}, and the class has their entry, as an older one may after a rollback. */
export const isConvertedBy = ({ migrateWork }: ActorClass, [lowest, highest]: VersionRange): boolean =>
  highest === Number.MAX_SAFE_INTEGER && migrateWork?.[lowest] !== undefined

/** The refusal of a caller for which {@link isOfOtherRelease} is true. */
export function otherRelease(
  actor: ActorKey,
  host: VersionedClass,
  [lowest, highest]: VersionRange,
  executed: Executed,
): MeshError<'ACTOR_UNAVAILABLE'> {
  const isCallerOlder = highest < host.version
  const undeclared = (isCallerOlder ? host.versions[0] : lowest) - 1
  const advice = isCallerOlder ? 'Call it with the newer class' : 'Wait for a host with the newer class'
  const why = `its host has version ${host.version} of ${host.name} and its caller version ${highest}, so arguments and results may mean something else. ${advice}. If they mean the same, deploy the newer class with static migrateWork = { ${undeclared}: 'unchanged' }`
  return new MeshError('ACTOR_UNAVAILABLE', `${actor} is unavailable: ${why}`, { why, since: 0, executed })
}

/** The error for a repeat, if `version` of the class has made the first result [results-keep-their-version]. Else undefined. */
export function ifResultOutdated(reader: VersionedClass, version: number): MeshError | undefined {
  if (meansTheSame(reader, version)) return undefined
  return new MeshError(
    'CALL_EXPIRED',
    `this is a repeat, and does not run again. Its first answer is from version ${version} of ${reader.name}, and may mean something else in version ${reader.version}. Read what you need from the actor. If both mean the same, deploy the class with static migrateWork = { ${version}: 'unchanged' }`,
    { executed: 'unknown' },
  )
}
