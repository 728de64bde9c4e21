// Loads an app from a module. That exports the result of `defineMesh`, or only classes and perhaps a `gateway`.
//
// The module can be anywhere. In it, `import … from 'actor-mesh'` resolves to this copy of the package. So it needs no
// node_modules of its own, and the process never has two Actor classes.

// Not `{ registerHooks }`: a Node.js that lacks it would fail here, before it is told that it is too old.
import modules from 'node:module'
import { remember } from './actors/type/modules.ts'
import { namedExports } from './actors/type/type-names.ts'
import type { ActorClass } from './api/actor.ts'
import { definitionOf, type MeshDefinition } from './api/definition.ts'
import { BadInputError } from './api/errors.ts'
import { ENTRIES, type Entry, entryUrl } from './entries.ts'

const PACKAGE = 'actor-mesh'

let hooked = false
function resolvePackageTo(main: Entry): void {
  if (hooked) return
  hooked = true
  // A clone has both the sources and the build. Whichever of them a module names, it gets the one that is running.
  const running = new Map<string, string>()
  for (const entry of Object.keys(ENTRIES) as Entry[])
    for (const isBuilt of [true, false])
      running.set(entryUrl(entry, isBuilt), entryUrl(entry === 'index' ? main : entry))
  modules.registerHooks({
    resolve(specifier, context, next) {
      if (specifier === PACKAGE) return { url: entryUrl(main), shortCircuit: true }
      if (specifier === `${PACKAGE}/http`) return { url: entryUrl('http'), shortCircuit: true }
      const resolved = next(specifier, context)
      const url = running.get(resolved.url)
      return url === undefined ? resolved : { url }
    },
  })
}

export type App = MeshDefinition<Readonly<Record<string, ActorClass>>>

/**
 * The app may have no classes. Rejects with errors of the module itself, or with BadInputError. `entry`: what `actor-mesh`
 * means in the module. It must be the same at every call in one thread.
 */
export async function importApp(url: string, entry: Entry = 'index'): Promise<App> {
  resolvePackageTo(entry)
  const app = appIn(await import(url))
  for (const type of Object.values(app.actors)) remember(type, url)
  return app
}

/** The app among the exports of a module. Throws BadInputError. */
export function appIn(exports: Readonly<Record<string, unknown>>): App {
  const [definition, other] = new Set(Object.values(exports).filter(definitionOf))
  if (other !== undefined)
    throw new BadInputError('the module exports two results of defineMesh: export only one')
  if (definition !== undefined) return definition as App
  const { gateway } = exports as Pick<App, 'gateway'>
  return { actors: namedExports(exports, extendsActor), ...(gateway && { gateway }) }
}

/** Looks for the name along the prototype chain. createNode then compares with its own Actor, and explains what is wrong. */
function extendsActor(value: unknown): value is ActorClass {
  if (typeof value !== 'function') return false
  for (
    let base = Object.getPrototypeOf(value);
    typeof base === 'function';
    base = Object.getPrototypeOf(base)
  ) {
    if (base.name === 'Actor') return true
  }
  return false
}
