// Loads the module from --actors, and explains errors to people.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type App, importApp } from '../../node/actors-module.ts'
import { BadInputError } from '../../node/api/errors.ts'
import { ActorsModuleError } from './errors.ts'

/** Resolves with an app that has at least one class. Rejects with ActorsModuleError. */
export async function loadActors(path: string, cwd: string): Promise<App> {
  const file = resolve(cwd, path)
  if (!existsSync(file)) throw new ActorsModuleError(`--actors: there is no file ${file}`)
  const app = await importApp(pathToFileURL(file).href).catch((error: unknown) => {
    if (error instanceof BadInputError) throw error
    throw new ActorsModuleError(`--actors: ${path} fails to load: ${explain(error)}`, { cause: error })
  })
  if (Object.keys(app.actors).length === 0)
    throw new ActorsModuleError(
      `--actors: ${path} exports no class that extends Actor; write: export class Counter extends Actor { … }`,
    )
  return app
}

function explain(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  // Syntax errors show the place in the first line of their stack, others in the first frame.
  const stack = (error.stack ?? '').replace(error.message, '')
  const place = /(?:file:\/\/|\()?([^\s()]+\.[cm]?[jt]s:\d+)/.exec(stack)?.[1]
  const what = `${error.name}: ${error.message}`
  return place === undefined ? what : `${what} (${place.replace(/^file:\/\//, '')})`
}
