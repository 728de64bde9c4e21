// actor-mesh/register: has Node.js load a script, a server or a test as the peer loads an app, with its .env files.
//
//   node --import actor-mesh/register script.ts

/** @internal Left out of the declarations. */
import '#node-version'

import { fileURLToPath } from 'node:url'
import { isMainThread } from 'node:worker_threads'
import { entryUrl } from '../entries.ts'
import { loadProgramAsApp } from '../loader/import-module.ts'
import { loadEnvFiles } from './env-files.ts'

// The worker of an actor inherits the flag, but loads its app by itself.
if (isMainThread && process.argv[1] !== fileURLToPath(entryUrl('worker'))) {
  loadEnvFiles('.', process.env['NODE_ENV'])
  loadProgramAsApp()
}
