// After a rollback, `getState` gives only the fields of the older release. This keeps those of the newer one
// [keep-unknown-fields]. A field that `loadState` has read is not kept: the class knows it, and may have renamed or
// dropped it on purpose.

import { type Fields, hasFields } from './new-fields.ts'

interface Field {
  /** The names that lead to its object. */
  readonly path: readonly string[]
  readonly name: string
  readonly value: unknown
}

export type ForeignFields = Set<Field>

const at = (state: unknown, path: readonly string[]): unknown =>
  path.reduce((value, name) => (hasFields(value) ? value[name] : undefined), state)

function lacks(state: unknown, { path, name }: Field): boolean {
  const parent = at(state, path)
  return hasFields(parent) && !Object.hasOwn(parent, name)
}

/** The stored fields that a new object does not have. An object that begins empty is a table, whose keys are data. */
function* undeclared(stored: unknown, initial: unknown, path: readonly string[]): Iterable<[Field, Fields]> {
  if (!hasFields(stored) || !hasFields(initial) || Object.keys(initial).length === 0) return
  for (const [name, value] of Object.entries(stored))
    if (Object.hasOwn(initial, name)) yield* undeclared(value, initial[name], [...path, name])
    else yield [{ path, name, value }, stored]
}

/** Lets a new object load `stored`, and finds what it has ignored. */
export function foreignFields(
  stored: unknown,
  initial: unknown,
  object: { load(): void; get(): object },
): ForeignFields {
  const parents = new Map(undeclared(stored, initial, []))
  const unread = new Set(parents.keys())
  for (const [field, parent] of parents) {
    // The object may keep what it gets, so the field becomes an ordinary one at its first use.
    const use = (value: unknown): unknown => {
      unread.delete(field)
      Reflect.defineProperty(parent, field.name, { value, writable: true })
      return value
    }
    Object.defineProperty(parent, field.name, { get: () => use(field.value), set: use })
  }
  object.load()
  const given = unread.size > 0 ? object.get() : undefined
  const ignored = [...unread].filter(
    (field) => Object.hasOwn(parents.get(field)!, field.name) && lacks(given, field),
  )
  for (const [{ name }, parent] of parents) void parent[name] // no getter is left
  return new Set(ignored)
}

/** Adds the fields to a result of `getState`, which stays as it is. Forgets those that the class has replaced. */
export function withForeign(given: object, fields: ForeignFields | undefined): object {
  let state = given
  for (const field of fields ?? [])
    if (lacks(given, field)) state = put(state, [...field.path, field.name], field.value) as object
    else fields?.delete(field)
  return state
}

const put = (into: unknown, [name, ...rest]: readonly string[], value: unknown): unknown =>
  name === undefined ? value : { ...(into as Fields), [name]: put((into as Fields)[name], rest, value) }
