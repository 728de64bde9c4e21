// Reads the .env files of a project into the environment, as Next.js does.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
// Not beyond version 13: the next one runs `$(…)` in a value, such as a password, as a command.
import { expand } from 'dotenv-expand'
import { isFile } from '../loader/paths.ts'

/** What the last call has set. Vite restarts in its process when a file is edited. */
let loaded: readonly string[] = []

/** A variable that is set stays. Otherwise the first file that has it wins. `$NAME` in a value stands for another one. */
export function loadEnvFiles(folder: string, mode: string | undefined): void {
  for (const name of loaded) delete process.env[name]
  const files = [mode && `.env.${mode}.local`, '.env.local', mode && `.env.${mode}`, '.env']
    .flatMap((name) => (name ? join(folder, name) : []))
    .filter(isFile)
  const parsed = Object.assign({}, ...files.reverse().map(variablesIn))
  // NODE_ENV chooses among the files, so none of them can set it.
  for (const name of ['NODE_ENV', ...Object.keys(process.env)]) delete parsed[name]
  loaded = Object.keys(parsed)
  expand({ parsed })
}

function variablesIn(file: string): object {
  try {
    return parseEnv(new TextDecoder().decode(readFileSync(file)))
  } catch (error) {
    console.error(`actor-mesh: ${file} is left out: ${(error as Error).message}`)
    return {}
  }
}
