// Checks that options say what their author meant.
//
// - [undefined-opens-nothing] An option that restricts something may be left out, but is never undefined or null. Otherwise
//   `lte: user.clearance` shows every row to a user who has none.

import { MeshError } from './errors.ts'

/** Throws BAD_INPUT for an unknown name, because a mistyped option would do nothing. `where` prefixes the name. */
export function checkNames(given: object, known: object, where: string): void {
  for (const name of Object.keys(given))
    if (!Object.hasOwn(known, name))
      throw new MeshError(
        'BAD_INPUT',
        `${where}.${name} does not exist. The options are ${Object.keys(known).sort().join(', ')}`,
      )
}

/** [undefined-opens-nothing]. Throws BAD_INPUT. `without` says what follows if such an option is left out. */
export function checkDefined(given: object, names: readonly string[], where: string, without: string): void {
  for (const name of names) {
    const value: unknown = Reflect.get(given, name)
    if (value === null || (value === undefined && name in given))
      throw new MeshError(
        'BAD_INPUT',
        `${where}.${name} is ${value}. Give it a value, or leave it out ${without}, as in { ...(isWanted && { ${name} }) }`,
      )
  }
}
