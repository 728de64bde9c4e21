import { BadInputError } from './errors.ts'

/** Throws BadInputError for an unknown name, because a mistyped option would do nothing. `where` prefixes the name. */
export function checkNames(given: object, known: object, where: string): void {
  for (const name of Object.keys(given))
    if (!Object.hasOwn(known, name))
      throw new BadInputError(
        `${where}.${name} does not exist. The options are ${Object.keys(known).sort().join(', ')}`,
      )
}
