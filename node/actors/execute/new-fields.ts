// A class can get new fields without a new version. A state remembers which initial values it has been given, as JSON
// pointers such as `/settings/size`. So a field that a method has deleted stays away: a restart must not undo an answered call.
//
// Only a class that has a field deletes it on purpose. An older release may drop it without knowing it. So that release makes
// the state forget that it was given, and the newer one gives it again if it is missing.

import { isDeepStrictEqual } from 'node:util'
import { isPlain, KEYS, type Patch, VALUE } from '../../../checkpoint/records/patches.ts'
import type { StoredState } from '../../../checkpoint/records/replay.ts'

export type Fields = Readonly<Record<string, unknown>>

/** A list or a `Map` has none. */
export const hasFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && isPlain(value)

const pathOf = (parent: string, name: string): string =>
  `${parent}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'))

function has(state: unknown, path: string): boolean {
  let value = state
  for (const part of path.split('/').slice(1)) {
    const name = part.replaceAll('~1', '/').replaceAll('~0', '~')
    if (!hasFields(value) || !Object.hasOwn(value, name)) return false
    value = value[name]
  }
  return true
}

/** The fields of a state, at every depth. */
export const fieldsOf = (value: unknown, path = ''): readonly string[] =>
  Object.entries(hasFields(value) ? value : {}).flatMap(([name, inner]) => [
    pathOf(path, name),
    ...fieldsOf(inner, pathOf(path, name)),
  ])

/** What is remembered of a state that was converted into another version. A conversion deletes nothing for good. */
export const fieldsAfter = ({ state, fields }: StoredState, converted: object): readonly string[] =>
  fields.filter((path) => has(converted, path) || (!has(state, path) && has(converted, parentOf(path))))

/** Gives the state the initial values of the fields that are new to it. Returns `stored` itself if nothing changes. */
export function withNewFields(stored: StoredState, initial: object): StoredState {
  const { state, version, fields } = stored
  const [given, declared] = [new Set(fields), new Set(fieldsOf(initial))]
  const [added, gone] = [
    [...declared].filter((path) => !given.has(path)),
    fields.filter((path) => !declared.has(path)),
  ]
  if (added.length + gone.length === 0) return stored

  // An inner object whose initial names have all changed is a table, with keys such as random IDs or dates.
  const steady = new Set(fields.filter((path) => declared.has(path)).map(parentOf))
  const grown = new Set(added.map(parentOf))
  const tables = new Set(
    gone.map(parentOf).filter((path) => path !== '' && grown.has(path) && !steady.has(path)),
  )
  const isInTable = (path: string): boolean =>
    path !== '' && (tables.has(parentOf(path)) || isInTable(parentOf(path)))

  const filled = (value: unknown, first: unknown, parent: string): unknown => {
    if (!hasFields(value) || !hasFields(first) || tables.has(parent)) return value
    const changes = Object.entries(first).flatMap(([name, inner]) => {
      const path = pathOf(parent, name)
      if (!Object.hasOwn(value, name)) return given.has(path) ? [] : [[name, inner]]
      return given.has(path) ? [[name, filled(value[name], inner, path)]] : []
    })
    return { ...value, ...Object.fromEntries(changes) }
  }
  const next = [
    ...fields.filter((path) => declared.has(path) || isInTable(path) || !has(state, path)),
    ...added.filter((path) => !isInTable(path)),
  ]
  return isDeepStrictEqual(next, fields)
    ? stored
    : { state: filled(state, initial, '') as object, version, fields: next }
}

/** The patch from a state to the one that {@link withNewFields} has made of it. They share all that has no fields. */
export function additions(before: Fields, after: Fields): Patch {
  const members = Object.entries(after).flatMap(([name, inner]): unknown[] => {
    if (!Object.hasOwn(before, name)) return [name, [VALUE, inner]]
    return Object.is(before[name], inner) ? [] : [name, additions(before[name] as Fields, inner as Fields)]
  })
  return [KEYS, [], ...members]
}
