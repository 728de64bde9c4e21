// After a rollback, the older class writes `this.state = { email }`, or its `getState` gives only that. It does not mean to
// remove the `token` of the newer release, of which it knows nothing. The state says which fields those are (new-fields.ts).
//
// - [keep-unknown-fields] A field that only another release declares survives when an object around it is replaced.
//   It goes if a method deletes it by its name, or removes or empties an inner object around it.

import { isOrdinary } from '../../../checkpoint/records/checked.ts'
import { KEYS, type Patch, patched, VALUE } from '../../../checkpoint/records/patches.ts'
import { hasFields, isMarked, parentOf, pathIn, pathOf } from './new-fields.ts'

/** The keys that a method has deleted, by their stored objects. */
export type DeletedKeys = Map<object, Set<unknown>>

export class UnknownFields {
  readonly #paths: ReadonlySet<string>
  /** The paths of all objects that contain an unknown field, at any depth. */
  readonly #around = new Set([''])

  /** Undefined if no path in `fields` has a mark, so that the usual call pays nothing. */
  static among(fields: readonly string[]): UnknownFields | undefined {
    return fields.some(isMarked) ? new UnknownFields(fields.filter(isMarked).map(pathIn)) : undefined
  }

  private constructor(paths: readonly string[]) {
    this.#paths = new Set(paths)
    for (const path of paths) for (let at = parentOf(path); at !== ''; at = parentOf(at)) this.#around.add(at)
  }

  /** Returns `patch` without its removals of unknown fields, except those in `deleted`. Undefined if no change is left. */
  spare(stored: unknown, patch: Patch | undefined, deleted?: DeletedKeys, path = ''): Patch | undefined {
    if (patch === undefined || !this.#around.has(path) || !hasFields(stored)) return patch
    const byKeys = patch[0] === VALUE ? keyByKey(stored, patch[1], path) : patch
    if (byKeys === undefined) return patch
    const [, names, ...members] = byKeys as readonly [unknown, readonly string[], ...unknown[]]
    const removed = new Set(names)
    for (const name of names)
      if (this.#paths.has(pathOf(path, name)) && !deleted?.get(stored)?.has(name)) removed.delete(name)
    const moved = new Set(names)
    const changes: unknown[] = []
    for (let at = 0; at < members.length; at += 2) {
      const name = members[at] as string
      const old = Object.hasOwn(stored, name) ? stored[name] : undefined
      const change = this.spare(old, members[at + 1] as Patch, deleted, pathOf(path, name))
      // A key that the patch removes and sets again has no old value to patch, so it needs its whole value.
      if (moved.has(name)) {
        removed.add(name)
        changes.push(name, [VALUE, change ? patched(old, change, new WeakSet()) : old])
      } else if (change) changes.push(name, change)
    }
    return removed.size + changes.length > 0 ? [KEYS, [...removed], ...changes] : undefined
  }
}

/** Turns the replacement of an object into a patch by keys. Undefined if `value` is no plain object, or an empty inner one. */
function keyByKey(stored: object, value: unknown, path: string): Patch | undefined {
  if (!hasFields(value) || !isOrdinary(value)) return undefined
  const members = Object.entries(value).flatMap(([name, inner]) => [name, [VALUE, inner]])
  return members.length > 0 || path === '' ? [KEYS, Object.keys(stored), ...members] : undefined
}
