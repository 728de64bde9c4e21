// Finds the name of an actor class in the mesh. Actors are stored under this name for years, so it comes from a key, an export or
// `static actorName`, which no tool changes. Bundlers and minifiers do rename classes, so nothing is stored under a class's own
// `name`. That name serves only to call a class that other peers run, and in a test mesh.

import { Actor, type ActorClass, type ActorClasses } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'

/** Each class with its key; the classes of a list have none. Throws BAD_INPUT if a class has two names. */
export function namesOf(types: ActorClasses): readonly (readonly [type: ActorClass, name?: string])[] {
  if (isList(types)) return types.map((type) => [type])
  const names = new Map<ActorClass, string>()
  for (const [key, type] of Object.entries(types)) {
    const declared = type?.actorName ?? key
    if (declared !== key)
      throw new MeshError(
        'BAD_INPUT',
        `an actor class is given as ${key}, and its static actorName is ${declared}: write actors: { ${declared}: … }, or leave actorName out if it has no actors yet`,
      )
    const other = names.get(type)
    if (other !== undefined)
      throw new MeshError(
        'BAD_INPUT',
        `${other} and ${key} are one class, and an actor type has one name: leave one out, or name it by static actorName`,
      )
    names.set(type, key)
  }
  return [...names]
}

const isList = (types: ActorClasses): types is readonly ActorClass[] => Array.isArray(types)

/** Throws BAD_INPUT if a class has neither a key nor a `static actorName`. */
export function checkLastingNames(types: ActorClasses): void {
  if (isList(types)) for (const type of types) if (type?.prototype instanceof Actor) declaredName(type)
}

function declaredName(type: ActorClass): string {
  if (type.actorName !== undefined) return type.actorName
  throw new MeshError(
    'BAD_INPUT',
    `the actor class ${JSON.stringify(type.name)} needs a name that stays, because a bundler or minifier may change its own: write createNode({ actors: { Counter } }) instead of [Counter], export it by name, or set static actorName = 'Counter' in the class`,
  )
}

/** The actor classes among a module's exports, by their names in the mesh. Throws BAD_INPUT if two have the same name. */
export function namedExports(
  { default: main, ...others }: Readonly<Record<string, unknown>>,
  isActor: (value: unknown) => value is ActorClass,
): Readonly<Record<string, ActorClass>> {
  const named = new Map<string, ActorClass>()
  for (const [key, type] of [...Object.entries(others), [undefined, main] as const]) {
    if (!isActor(type) || (key === undefined && [...named.values()].includes(type))) continue
    const name = type.actorName ?? key ?? declaredName(type)
    if ((named.get(name) ?? type) !== type)
      throw new MeshError(
        'BAD_INPUT',
        `two actor classes are named ${name}: give one a static actorName of its own`,
      )
    named.set(name, type)
  }
  return Object.fromEntries(named)
}
