// Loads the module from --actors, and explains errors to people.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { hasCode } from '../../node/api/errors.ts'
import { type App, importApp, whyNotImported } from '../../node/kernel/type/actors-module.ts'
import { ActorsModuleError } from './errors.ts'

/** Resolves with an app that has at least one class. Rejects with ActorsModuleError, which begins with `flag`. */
export async function loadActors(path: string, cwd: string, flag = '--actors'): Promise<App> {
  const file = resolve(cwd, path)
  if (!existsSync(file)) throw new ActorsModuleError(`${flag}: there is no file ${file}`)
  const app = await importApp(pathToFileURL(file).href).catch((error: unknown) => {
    if (hasCode(error, 'BAD_INPUT')) throw error
    throw new ActorsModuleError(`${flag}: ${path} fails to load: ${whyNotImported(error)}`, { cause: error })
  })
  if (Object.keys(app.actors).length === 0)
    throw new ActorsModuleError(
      `${flag}: ${path} exports no class that extends Actor; write: export class Counter extends Actor { … }`,
    )
  return app
}
