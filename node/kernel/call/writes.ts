// The lists of writes that dead letters show, such as `['Account/ada.debit']`. They tell a person what a retry would do twice.

import type { TrailLine } from '../../../checkpoint/records/trails.ts'

/** A list is stored with each letter and step, so it is cut off here. A retry needs `force` whatever the list's length is. */
export const MAX_WRITES = 20
/** The most writes that a message names. */
const NAMED_WRITES = 5

/** Stands in a list for the writes after the end of a trail that no rerun can follow [unstored-input-forbids-rerun]. */
export const UNSTORED_WRITES = 'any writes that were not stored'

/** The titles of writes, each `<type>/<name>.<method>`. Undefined instead of an empty list. */
export type Writes = readonly string[] | undefined

/** Each title once, in the order of the lists. */
export function joinWrites(...lists: readonly Writes[]): Writes {
  const titles = [...new Set(lists.flatMap((list) => list ?? []))]
  return titles.length === 0 ? undefined : titles.slice(0, MAX_WRITES)
}

/**
 * What a retry repeats after an attempt that has `made` these writes. `before`: the same list before that attempt. If the attempt
 * `keepsTrail`, the retry gets the stored answers of its writes, and makes none of them again.
 */
export const repeatsAfter = (before: Writes, made: Writes, keepsTrail: boolean): Writes =>
  keepsTrail ? joinWrites(before?.filter((title) => !made?.includes(title))) : joinWrites(before, made)

/** For a message. */
export function nameWrites(titles: readonly string[]): string {
  return titles.slice(0, NAMED_WRITES).join(', ') + (titles.length > NAMED_WRITES ? ' and more' : '')
}

interface StoredRequest {
  readonly title: string
  /** As the trail has them, so large ones are a hash. */
  readonly args: Uint8Array
  hasEffect: boolean
  hasReturned?: boolean
}

/** The titles of {@link storedWrites}. For work that ends without another run. */
export const writesIn = (lines: readonly TrailLine[]): Writes =>
  joinWrites(storedWrites(lines).map(({ title }) => title))

/** The writes without a key in a stored trail that may have changed an actor. */
export function storedWrites(lines: readonly TrailLine[]): readonly StoredRequest[] {
  const requestsByPart = new Map<string, StoredRequest[]>([['', []]])
  let part = ''
  for (const line of lines) {
    if (line[0] === 'part') part = line[1]
    const requests = requestsByPart.get(part) ?? []
    requestsByPart.set(part, requests)
    if (line[0] === 'asked') requests.push({ title: line[1], args: line[2], hasEffect: line[3] === 'write' })
    if (line[0] === 'unrepeatable')
      requests.push({ title: UNSTORED_WRITES, args: new Uint8Array(), hasEffect: true })
    const answered = line[0] === 'answered' ? requests[line[1]] : undefined
    if (answered) Object.assign(answered, { hasEffect: line[4] === true, hasReturned: !line[3] })
  }
  return [...requestsByPart.values()].flat().filter(({ hasEffect }) => hasEffect)
}
