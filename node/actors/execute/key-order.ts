// A key that is deleted and set again moves to the end of its object, Map or Set. Caches rely on that. The patches of a
// draft say only that its value was replaced, so the move needs patches of its own.

import { isIndex } from '../../../checkpoint/records/checked.ts'
import { isPlain } from '../../../checkpoint/records/exact.ts'

export interface Move {
  readonly op: 'remove' | 'add'
  readonly path: readonly unknown[]
  readonly value?: unknown
}

/** Patches that give a container at `path` the order of `after`, once other patches have given it the content. */
export function moves(path: readonly unknown[], before: unknown, after: unknown): readonly Move[] {
  const wanted = entriesOf(after)
  let staying = 0
  for (const [key] of entriesOf(before))
    if (staying < wanted.length && Object.is(key, wanted[staying]![0])) staying++
  return wanted.slice(staying).flatMap(([key, value]): readonly Move[] => {
    // A patch names an item of a Set by its value, and ignores its index.
    const item = after instanceof Set ? { path: [...path, 0], value } : { path: [...path, key] }
    return [
      { op: 'remove', ...item },
      { op: 'add', ...item, value },
    ]
  })
}

function entriesOf(value: unknown): readonly (readonly [key: unknown, value: unknown])[] {
  if (value instanceof Map || value instanceof Set) return [...value.entries()]
  if (typeof value !== 'object' || value === null || !isPlain(value)) return []
  return Object.entries(value).filter(([key]) => !isIndex(key)) // JavaScript keeps those sorted
}
