// A class can get new fields without a new version. A state remembers which initial values it has been given, as JSON
// pointers such as `/settings/size`. So a field that a method has deleted stays away: a restart must not undo an answered call.
//
// When a class no longer declares such a field, the path gets a mark, and the field is kept (unknown-fields.ts). A method may
// still remove it in passing, as with `this.state.settings = null`. A class that declares the field then initialises it again.
//
// The keys of a table are data, even if a constructor has made them, as in `lists: { [randomUUID()]: inbox }`. They are not
// kept. An inner object is a table if it begins empty, or if its initial value has both lost and gained names.
//
// - [new-name-is-confirmed] If an inner object has both lost and gained names, either a release has replaced a field, or the
//   constructor makes names by chance or from the clock. So the constructor runs once more, and only a name that both runs
//   have made is added.

import { isDeepStrictEqual } from 'node:util'
import { isPlain, KEYS, type Patch, VALUE } from '../../../checkpoint/records/patches.ts'
import type { StoredState } from '../../../checkpoint/records/replay.ts'
import { isObject } from './diff.ts'

export type FieldValues = Readonly<Record<string, unknown>>

/** Only plain objects have fields; a list or a Map does not. */
export const hasFields = (value: unknown): value is FieldValues => isObject(value) && isPlain(value)

export const pathOf = (parent: string, name: string): string =>
  `${parent}/${/[~/]/.test(name) ? name.replaceAll('~', '~0').replaceAll('/', '~1') : name}`
export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'))

/** Marks the path of a field that the last class did not declare. The fields inside it need no mark. */
const UNKNOWN = '?'
/** Like `UNKNOWN`, for a field that a method had deleted while its class declared it. Such a field is not initialised again. */
const DELETED = '-'

export const isMarked = (entry: string): boolean => !entry.startsWith('/')
export const pathIn = (entry: string): string => (isMarked(entry) ? entry.slice(1) : entry)

const ABSENT = Symbol('absent')

/** The value at a JSON pointer, or `ABSENT`. A mark in front of the pointer is ignored. */
function valueAt(state: unknown, path: string): unknown {
  let value = state
  for (const part of path.split('/').slice(1)) {
    const name = part.replaceAll('~1', '/').replaceAll('~0', '~')
    if (!hasFields(value) || !Object.hasOwn(value, name)) return ABSENT
    value = value[name]
  }
  return value
}

const has = (state: unknown, path: string): boolean => valueAt(state, path) !== ABSENT

/** The JSON pointers of a state's fields, at every depth. */
export function fieldsOf(value: unknown, parent = '', found: string[] = []): readonly string[] {
  if (!hasFields(value)) return found
  for (const name of Object.keys(value)) {
    const path = pathOf(parent, name)
    found.push(path)
    fieldsOf(value[name], path, found)
  }
  return found
}

/** The `fields` of a converted state. A field that the conversion has dropped is forgotten, so it can be initialised again. */
export const fieldsAfter = ({ state, fields }: StoredState, converted: object): readonly string[] =>
  fields.filter((path) => has(converted, path) || (!has(state, path) && has(converted, parentOf(path))))

const isSameList = (paths: readonly string[], fields: readonly string[]): boolean =>
  paths.length === fields.length && paths.every((path, n) => path === fields[n])

/** The new paths whose inner object has also lost a name since the state got its `fields` [new-name-is-confirmed]. */
function doubtfulAmong(paths: readonly string[], fields: readonly string[]): readonly string[] {
  if (isSameList(paths, fields)) return []
  const declared = new Set(paths)
  const known = new Set(fields.map(pathIn))
  const shrunk = new Set(fields.filter((entry) => !isMarked(entry) && !declared.has(entry)).map(parentOf))
  return paths.filter((path) => !known.has(path) && parentOf(path) !== '' && shrunk.has(parentOf(path)))
}

/** Whether {@link withNewFields} needs the result of a second run of the constructor. */
export const needsSecondRun = ({ fields }: StoredState, initial: object): boolean =>
  doubtfulAmong(fieldsOf(initial), fields).length > 0

/**
 * Gives the state the initial values of the fields that are new to it, and marks those that `initial` lacks. Returns
 * `stored` itself if nothing changes. `again` is the result of a second run of the constructor; see {@link needsSecondRun}.
 */
export function withNewFields(stored: StoredState, initial: object, again?: object): StoredState {
  const { state, version, fields } = stored // An `ActorLog` has these as getters, which a spread would leave out.
  const paths = fieldsOf(initial)
  if (isSameList(paths, fields)) return stored // As at nearly each start.
  const known = new Map(fields.map((entry) => [pathIn(entry), entry]))
  const declared = new Set(paths)
  const added = [...declared].filter((path) => !known.has(path))
  if (added.length === 0 && fields.every((entry) => declared.has(entry))) return stored

  const isOutermost = (path: string): boolean => parentOf(path) === '' || declared.has(parentOf(path))
  const steady = new Set([...declared].filter((path) => known.has(path)).map(parentOf))
  const grown = new Set(added.map(parentOf))
  const isTable = (path: string): boolean => path !== '' && (grown.has(path) || !steady.has(path))
  const byChance = new Set(doubtfulAmong(paths, fields).filter((path) => !has(again, path)))
  const isByChance = (path: string): boolean =>
    path !== '' && (byChance.has(path) || isByChance(parentOf(path)))
  // An object with such names keeps its lost ones listed, so that its names are doubtful at the next start, too.
  const changing = new Set(byChance.values().map(parentOf))

  const [next, forgotten] = [[] as string[], new Set<string>()]
  for (const [path, entry] of known) {
    const parent = parentOf(path)
    if (declared.has(path)) next.push(path)
    else if (forgotten.has(parent)) forgotten.add(path)
    else if (changing.has(parent) || !isOutermost(path) || entry.startsWith(UNKNOWN)) next.push(entry)
    else if (!has(state, path) && (isMarked(entry) || hasFields(valueAt(state, parent))))
      next.push(DELETED + path)
    else if (isTable(parent)) forgotten.add(path)
    else next.push(UNKNOWN + path)
  }
  for (const path of added) if (!isByChance(path)) next.push(path)

  const filled = (value: unknown, first: unknown, parent: string): unknown => {
    if (!hasFields(value) || !hasFields(first)) return value
    const changes = Object.entries(first).flatMap(([name, inner]) => {
      const path = pathOf(parent, name)
      const isDue = known.has(path) ? known.get(path) === UNKNOWN + path : !byChance.has(path)
      if (!Object.hasOwn(value, name)) return isDue ? [[name, inner]] : []
      return known.has(path) ? [[name, filled(value[name], inner, path)]] : []
    })
    return { ...value, ...Object.fromEntries(changes) }
  }
  return isDeepStrictEqual(next, fields)
    ? stored
    : { ...stored, state: filled(state, initial, '') as object, version, fields: next }
}

/** The patch from a state to the result of {@link withNewFields} for it. The two differ only in added fields. */
export function additions(before: FieldValues, after: FieldValues): Patch {
  const members = Object.entries(after).flatMap(([name, inner]): unknown[] => {
    if (!Object.hasOwn(before, name)) return [name, [VALUE, inner]]
    return Object.is(before[name], inner)
      ? []
      : [name, additions(before[name] as FieldValues, inner as FieldValues)]
  })
  return [KEYS, [], ...members]
}
