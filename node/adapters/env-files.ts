// Reads the .env files of a project into the environment, as Next.js does.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { isFile } from '../actors/loader/paths.ts'

/** A variable that is set stays. Otherwise the first file that has it wins. `$NAME` in a value stands for another one. */
export async function loadEnvFiles(folder: string, mode: string | undefined): Promise<void> {
  const files = [mode && `.env.${mode}.local`, '.env.local', mode && `.env.${mode}`, '.env']
    .flatMap((name) => (name ? join(folder, name) : []))
    .filter(isFile)
  if (files.length === 0) return
  const parsed = Object.assign({}, ...files.reverse().map(variablesIn))
  for (const name of Object.keys(process.env)) delete parsed[name]
  const { expand } = await import('dotenv-expand')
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
