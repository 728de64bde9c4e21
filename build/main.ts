// `npm run build` compiles each source to one file in dist/, with its types beside it, and writes the API reference and llms.txt.
// `node build/main.ts <folder>` writes them below another folder than the project's.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { API_PATH, apiText, readApi } from './api-reference.ts'
import { contentsOf, llmsText } from './contents.ts'

const ROOT = dirname(import.meta.dirname)
const target = resolve(process.argv[2] ?? ROOT)
const dist = join(target, 'dist')

rmSync(dist, { recursive: true, force: true })
const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
execFileSync(process.execPath, [compiler, '-p', join(ROOT, 'tsconfig.build.json'), '--outDir', dist], {
  stdio: 'inherit',
})

// For each import, Node.js parses the `exports` of the nearest package.json again, which would take a twelfth of a peer's start.
// Folders with entries get no such file, because it would hide `#node-version` from them.
const inNode = ['api', 'attach', 'driver', 'kernel', 'modules', 'net', 'ops/observe', 'peer', 'ports']
for (const folder of ['mesh', 'checkpoint', ...inNode.map((name) => `node/${name}`)])
  writeFileSync(join(dist, folder, 'package.json'), '{ "type": "module" }\n')

writeFileSync(
  join(target, 'llms.txt'),
  llmsText(contentsOf(readFileSync(join(ROOT, 'docs/README.md'), 'utf8'))),
)

const reference = join(target, API_PATH)
mkdirSync(dirname(reference), { recursive: true })
writeFileSync(
  reference,
  apiText(
    readApi(dist, [
      'node',
      'node/web/http',
      'node/web/client',
      'node/web/react',
      'node/adapters',
      'testnet/in-process',
    ]),
  ),
)
