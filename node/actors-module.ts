// Loads a module of actors from a file: finds its exported classes, and makes sure that they extend this package's
// Actor.
//
// The module can be anywhere. In it, `import … from 'actor-mesh'` resolves to this copy of the package. So it needs no
// node_modules of its own, and the process never has two Actor classes.

// Not `{ registerHooks }`: a Node.js that lacks it would fail here, before it is told that it is too old.
import modules from 'node:module'
import { remember } from './actors/type/modules.ts'
import { namedExports } from './actors/type/type-names.ts'
import type { ActorClass } from './api/actor.ts'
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

/**
 * Resolves with the module's exported actor classes by their names in the mesh, which may be none. Rejects with errors
 * of the module itself. `entry`: what `actor-mesh` means in the module. It must be the same at every call in
 * one thread.
 */
export async function importActors(
  url: string,
  entry: Entry = 'index',
): Promise<Readonly<Record<string, ActorClass>>> {
  resolvePackageTo(entry)
  const exports: Readonly<Record<string, unknown>> = await import(url)
  const classes = namedExports(exports, extendsActor)
  for (const type of Object.values(classes)) remember(type, url)
  return classes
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
