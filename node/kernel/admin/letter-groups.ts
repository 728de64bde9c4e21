// Sorts dead letters by their cause. An outage leaves hundreds of letters, and a person decides once for each cause.

import { nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import type { DeadLetterGroup } from '../../api/dead-letters.ts'
import { joinWrites, type Writes } from '../call/writes.ts'
import { THROWN_IN } from '../messages/remote-error.ts'
import { errorIn, type FailedWork } from '../task-queue/failed-work.ts'

type GroupedLetter = Pick<FailedWork, 'target' | 'method' | 'cause' | 'code'> & {
  readonly id: number
  readonly at: number
  readonly repeats?: Writes
  readonly goesOnFrom?: string | undefined
}

/** A word, which may be a UUID, an address or a host name. Splitting by it leaves the words at the odd places. */
const WORD = /([\p{L}\p{N}_-]+(?:[.@:+][\p{L}\p{N}_-]+)*)/u
/** Sixty words tell causes apart, and bound the work for a long message. */
const MOST_PARTS = 120
const ID = /[\d@]|^[a-f-]{8,}$|^[\w-]{20,}$/
const GAP = '…'
/** With more causes than this, a method's messages contain something that is not recognized as an ID, such as a user's name. */
const FEW_CAUSES = 5
/** Beyond `FEW_CAUSES`, the causes with less than this share of a method's letters are grouped by their error class. */
const RARE = 0.05

/** Returns the largest group first. `letters` must have the oldest first. */
export function groupLetters(letters: readonly GroupedLetter[]): readonly DeadLetterGroup[] {
  const byMethod = Map.groupBy(
    letters,
    ({ target, method, code, repeats, goesOnFrom }) =>
      `${typeOfActor(target)} ${method} ${code} ${repeats === undefined} ${goesOnFrom === undefined}`,
  )
  return [...byMethod.values()]
    .flatMap(byCause)
    .map(groupOf)
    .sort((a, b) => b.ids.length - a.ids.length)
}

function byCause(letters: readonly GroupedLetter[]): readonly (readonly GroupedLetter[])[] {
  const causes = [...Map.groupBy(letters, patternOf).values()]
  if (causes.length <= FEW_CAUSES) return causes
  const isRare = ({ length }: readonly GroupedLetter[]): boolean =>
    length === 1 || length < RARE * letters.length
  const rest = Map.groupBy(causes.filter(isRare).flat(), ({ cause }) => cause.split(':', 1)[0])
  return [...causes.filter((each) => !isRare(each)), ...rest.values()]
}

/** The cause, with gaps for IDs and the actor's name. The first word always stays, because it is the class of the error. */
function patternOf({ cause, target }: GroupedLetter): string {
  const name = nameOfActor(target)
  const error = errorIn(cause) // The writes and the works have names that differ from letter to letter.
  const [message = ''] = error.split(THROWN_IN) // One fault in many workers is one cause.
  return message
    .split(WORD, MOST_PARTS)
    .map((part, n) => (n > 1 && (part === name || ID.test(part)) ? GAP : part))
    .join('')
}

function groupOf(letters: readonly GroupedLetter[]): DeadLetterGroup {
  const { target, method, code } = must(letters[0], 'the first letter of a group')
  const goesOnFrom = letters.at(-1)?.goesOnFrom
  const times = letters.map(({ at }) => at)
  const repeats = joinWrites(...letters.map((letter) => letter.repeats))
  return {
    type: typeOfActor(target),
    method,
    cause: commonText([...new Set(letters.map(({ cause }) => cause))]),
    code,
    ...(repeats && { repeats }),
    ...(goesOnFrom && { goesOnFrom }),
    ids: letters.toSorted((a, b) => a.at - b.at).map(({ id }) => id),
    firstAt: Math.min(...times),
    lastAt: Math.max(...times),
  }
}

/** One text for all, with gaps where their words differ. If their numbers of words differ too, only their common beginning. */
function commonText(texts: readonly string[]): string {
  const first = must(texts[0], 'the first cause of a group')
  if (texts.length === 1) return first
  const all = texts.map((text) => text.split(WORD, MOST_PARTS))
  const parts = first
    .split(WORD, MOST_PARTS)
    .map((part, n) => (all.every((other) => other[n] === part) ? part : GAP))
  if (all.every(({ length }) => length === parts.length && length < MOST_PARTS)) return parts.join('')
  return parts.join('').split(GAP, 1)[0] + GAP
}
