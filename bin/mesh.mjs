#!/usr/bin/env node
// The `mesh` command. Written in syntax that any Node since 12 parses (no ?., ??, top-level await, node: imports), so that
// a Node which is too old is answered with one line instead of a stack trace. Exit code 9: Node is too old
// (cli/helpers/exit-codes.ts).

// biome-ignore-all lint/style/useNodejsImportProtocol: Node 12 does not know it
import * as modules from 'module'

const require = modules.createRequire(import.meta.url)

let tooOld = ''
try {
  require('./node-version.cjs')
} catch (error) {
  tooOld = error.message
}

// An error that cannot be printed keeps its exit code.
process.stderr.on('error', () => {})

if (tooOld !== '') {
  process.stderr.write(`mesh: ${tooOld}\n`)
  process.exitCode = 9
} else {
  // An installed package has only the build. A clone runs its sources.
  const isClone = require('fs').existsSync(new URL('../cli/main.ts', import.meta.url))
  const load = (name) => import(isClone ? `../cli/${name}.ts` : `../dist/cli/${name}.js`)
  load('helpers/node-flags')
    .then((flags) => flags.restartWithPeerFlags())
    .then(() => load('main'))
    .then((cli) => cli.main(process.argv.slice(2)))
    .catch((error) => {
      process.stderr.write(`mesh: ${(error instanceof Error && error.stack) || error}\n`)
      process.exitCode = 1
    })
}
