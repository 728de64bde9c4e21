// `npm run build` writes the code (chunks.ts) and the types of each source into dist/, and then the package for front ends
// (client-package.ts), the pages of the reference and llms.txt. `node build/main.ts <folder>` writes them below another folder than the project's.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { API_PATH, apiText, readApi } from './api-reference.ts'
import { writeChunks } from './chunks.ts'
import { CLI_PATH, cliText } from './cli-reference.ts'
import { CLIENT_PACKAGE, writeClientPackage } from './client-package.ts'
import { contentsOf, llmsText } from './contents.ts'
import { Docstrings } from './docstrings.ts'
import { OPTIONS_PATH, optionsText } from './options-reference.ts'
import { STORED_PATH, storedText } from './stored-reference.ts'

const ROOT = dirname(import.meta.dirname)
const target = resolve(process.argv[2] ?? ROOT)
const dist = join(target, 'dist')

rmSync(dist, { recursive: true, force: true })
const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
const config = join(ROOT, 'tsconfig.build.json')
execFileSync(process.execPath, [compiler, '-p', config, '--emitDeclarationOnly', '--outDir', dist], {
  stdio: 'inherit',
})
await writeChunks(ROOT, dist)
await writeClientPackage(ROOT, dist, join(target, CLIENT_PACKAGE))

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
      'node/admin',
      'node/web/http',
      'node/web/client',
      'node/web/react',
      'node/adapters',
      'testnet/in-process',
    ]),
  ),
)

writeFileSync(join(target, STORED_PATH), storedText())

const docstrings = new Docstrings(ROOT)
try {
  writeFileSync(join(target, CLI_PATH), await cliText(docstrings))
  writeFileSync(join(target, OPTIONS_PATH), optionsText(docstrings))
} finally {
  docstrings.close()
}
