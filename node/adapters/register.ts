// actor-mesh/register: has Node.js load a script, a server or a test as the peer loads an app, with its .env files.
//
//   node --import actor-mesh/register script.ts

/** @internal Left out of the declarations. */
import '#node-version'

import { isMainThread } from 'node:worker_threads'
import { loadProgramAsApp } from '../loader/import-module.ts'
import { loadEnvFiles } from './env-files.ts'

// The thread of an actor inherits the flag, but loads its app by itself.
if (isMainThread) {
  loadEnvFiles('.', process.env['NODE_ENV'])
  loadProgramAsApp()
}
