// The values of the app that an actor stores beside its state, without a version of their own: the answers of `once` in its
// trails, and what its sections list, such as the `data` of connections. Like migration.ts, this file only says what to store.
//
//     the state gets                   an answer of `once`                    a value of a section
//     the version of this class        its trail is marked with the old one   `migrateWork` converts it
//     an older one, in a downgrade     the same                               it is marked, and the older class converts it
//
// Only the older class has the entry of `migrateWork` that leads back. And nothing converts an answer of `once`: the run may have
// passed it on to other actors or to a payment, and its rerun has to repeat those requests as they were.
//
// - [unmarked-value-follows-state] A value without a mark has the version of its actor's state. So the record that gives the state
//   another version converts or marks each value, unless the class has declared both versions unchanged.
// - [outdated-answer-fails-rerun] A run fails before its first line if its trail has an answer of `once` from a version that may
//   mean something else.

import { decode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { SectionValue } from '../../../checkpoint/records/sections.ts'
import type { CallEntry, TaskQueue, TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { TrailLine } from '../../../checkpoint/records/trails.ts'
import { FIRST_VERSION, LAWS_VERSION } from '../../../mesh/versions.ts'
import { outdatedAnswer } from '../call/trail-errors.ts'
import { ONCE } from '../call/trail-memory.ts'
import { errorFrame } from '../messages/frames.ts'
import { hasOwnData } from '../messages/remote-error.ts'
import { meansTheSame } from '../type/releases.ts'
import { IgnoredValue, needsConversion, UNDEFINED, UnfitWork, valueFor } from '../type/stored-work.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { UnfitState } from './migration.ts'

/** The step of one state from one version of its class to another. */
export interface VersionChange {
  readonly info: TypeInfo
  readonly from: number
  readonly to: number
  /** Marks are a form of mesh version 3 [write-by-mesh-version]. */
  readonly meshVersion: number
}

const isUndefined = (encoded: Uint8Array): boolean => Buffer.compare(encoded, UNDEFINED) === 0

/** The mark for a value of version `from`. Undefined if the value means the same in version `to`. */
function markFor({ info, from, to }: VersionChange): number | undefined {
  if (from === to) return undefined
  if (needsConversion(info, from)) return from
  return needsConversion(info, to) ? info.workVersion : undefined
}

/**
 * The changes that bring `values` to the version of the class, if the state has had `stateVersion`. Throws UnfitState, also for a
 * value that `migrateWork` ignores, unless `meshVersion` allows the mark with which that value is set aside.
 */
export function convertedValues(
  info: TypeInfo,
  values: readonly SectionValue[],
  stateVersion: number,
  makeRef: MakeRef,
  meshVersion = FIRST_VERSION,
): TaskQueueChange[] {
  return values.flatMap(({ what, method, value, version, replaced, setAside }) => {
    const from = version ?? stateVersion
    if (!needsConversion(info, from) || isUndefined(value))
      return version === undefined ? [] : [replaced(value)]
    try {
      return [replaced(valueFor(info, { method, value, version: from }, makeRef))]
    } catch (error) {
      if (error instanceof IgnoredValue && meshVersion >= LAWS_VERSION) return [setAside(from)]
      throw error instanceof UnfitWork
        ? new UnfitState(`${what} cannot be converted: ${error.message}`)
        : error
    }
  })
}

/** For a downgrade: the changes that leave `values` to the older class. Throws UnfitState. */
export function markedValues(values: readonly SectionValue[], change: VersionChange): TaskQueueChange[] {
  const mark = markFor(change)
  if (mark === undefined) return []
  return values
    .filter(({ value, version }) => version === undefined && !isUndefined(value))
    .map(({ what, value, replaced }) => {
      if (change.meshVersion >= LAWS_VERSION) return replaced(value, mark)
      throw new UnfitState(
        `${what} may mean something else in version ${change.to}, and only a finalized mesh can leave that to the older class. Remove it by writing the state back with "mesh export" and "mesh import --replace"`,
      )
    })
}

/** The changes that tie the stored answers of `once` to their version. Where no mark may be stored, they end the trail for good. */
export function markedTrails(
  taskQueue: TaskQueue,
  change: VersionChange,
  numbers = taskQueue.trailNumbers,
): TaskQueueChange[] {
  const mark = markFor(change)
  if (mark === undefined) return []
  return numbers
    .filter((n) => taskQueue.trailVersion(n) === undefined && hasValueOfOnce(taskQueue.trail(n)))
    .map((n) =>
      change.meshVersion >= LAWS_VERSION
        ? ['trail', n, [], mark]
        : ['trail', n, [['unrepeatable', outdatedAnswer(change.info.name, mark)]]],
    )
}

/** Why the class must not follow the trail with the number `n`, if so [outdated-answer-fails-rerun]. `call`: the trail's call. */
export function whyOutdated(
  info: TypeInfo,
  taskQueue: TaskQueue,
  n: number,
  call?: CallEntry,
): string | undefined {
  const version = unmarkedVersionOf(info, call) ?? taskQueue.trailVersion(n)
  if (version === undefined || meansTheSame(info, version)) return undefined
  return hasValueOfOnce(taskQueue.trail(n)) ? outdatedAnswer(info.name, version) : undefined
}

/**
 * The other version whose answers may be in the trail of `call` without a mark. Release 0.7 has migrated states without marking
 * trails, so the answers of work from before mesh version 3 can be as old as its stored arguments.
 */
export function unmarkedVersionOf(info: TypeInfo, call: CallEntry | undefined): number | undefined {
  if (call?.version === undefined || (call.seed.version ?? FIRST_VERSION) >= LAWS_VERSION) return undefined
  return meansTheSame(info, call.version) ? undefined : call.version
}

/** Whether a rerun would get a value from a work of `once`: a result, or an error with data. */
function hasValueOfOnce(lines: readonly TrailLine[]): boolean {
  if (lines.some(([kind]) => kind === 'unrepeatable')) return false
  const titlesByPart = new Map<string, string[]>()
  let titles = titlesByPart.getOrInsert('', [])
  for (const line of lines)
    if (line[0] === 'part') titles = titlesByPart.getOrInsert(line[1], [])
    else if (line[0] === 'asked') titles.push(line[1])
    else if (line[0] === 'answered' && titles[line[1]] === ONCE) {
      const [, , value, isError] = line
      if (isError ? hasOwnData(errorFrame(decode(value))) : !isUndefined(value)) return true
    }
  return false
}
