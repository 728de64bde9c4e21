// Loads an app from a JavaScript module, which exports the result of `defineMesh`, or only classes and perhaps a `gateway`.

import { fileURLToPath } from 'node:url'
import type { ActorClass } from '../../api/actor.ts'
import { definitionOf, type MeshDefinition } from '../../api/definition.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import { importModule } from '../../loader/import-module.ts'
import { isOfThisPackage } from '../../loader/project.ts'
import { SOURCE_DIGEST } from '../../loader/source-digest.ts'
import { withSourceLines } from '../../loader/source-lines.ts'
import { rememberModule } from './class-origins.ts'
import { namedExports } from './type-names.ts'

export type App = MeshDefinition<Readonly<Record<string, ActorClass>>>

/** Like `importModule`. The app may have no classes. Rejects with errors of the module itself, or with BAD_INPUT. */
export async function importApp(...[url, ...how]: Parameters<typeof importModule>): Promise<App> {
  const { exports, digest, url: real } = await importModule(url, ...how)
  const app = { ...appIn(exports), [SOURCE_DIGEST]: digest }
  for (const type of Object.values(app.actors)) rememberModule(type, real)
  return app
}

/** The error of a failed import in one line, with its file and line number, unless the file is one of this package. */
export function whyNotImported(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (hasCode(error, 'BAD_INPUT')) return error.message
  // Syntax errors show the place in the first line of their stack, others in the first frame.
  const stack = withSourceLines(error.stack ?? '').replace(error.message, '')
  const [, place, line] = /([^\s()]+\.[cm]?[jt]sx?)(?:\?[\w=]+)?:(\d+)/.exec(stack) ?? []
  const what = `${error.name}: ${error.message}`
  const file = place?.startsWith('file:///') ? fileURLToPath(place) : place
  return file === undefined || isOfThisPackage(file) ? what : `${what} (${file}:${line})`
}

/** The app among the exports of a module. Throws BAD_INPUT. */
function appIn(exports: Readonly<Record<string, unknown>>): App {
  const [definition, other] = new Set(Object.values(exports).filter(definitionOf))
  if (other !== undefined)
    throw new MeshError('BAD_INPUT', 'the module exports two results of defineMesh: export only one')
  if (definition !== undefined) return definition as App
  const { gateway } = exports as Pick<App, 'gateway'>
  return { actors: namedExports(exports, extendsActor), ...(gateway && { gateway }) }
}

/** Compares by name, to find classes of another copy of this package, too. `describeType` then explains that mistake. */
function extendsActor(value: unknown): value is ActorClass {
  if (typeof value !== 'function') return false
  const base: unknown = Object.getPrototypeOf(value)
  return typeof base === 'function' && (base.name === 'Actor' || extendsActor(base))
}
