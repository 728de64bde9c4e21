// `npm run build` makes dist/: the bundled code, the web page, the public types, and the licences of what is bundled
// (docs/adr/0028). `node build/main.ts <folder>` writes to another folder, which must be new.

import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { stampOf } from '../bin/fresh-build.cjs'
import { LIBRARIES } from '../node/dash/serve-dash.ts'
import { bundle } from './bundle.ts'
import { licencesOf } from './licences.ts'
import { ROOT } from './project.ts'
import { writeTypes } from './types.ts'

const PAGE = 'node/dash/page'

const [folder] = process.argv.slice(2)
const dist = resolve(folder ?? join(ROOT, 'dist'))
if (folder === undefined) rmSync(dist, { recursive: true, force: true })
mkdirSync(dist)

/** Stamped before they are read, so that a change during the build makes it stale. */
const inputs: Record<string, string> = {}
function note(file: string): void {
  const path = relative(ROOT, file)
  if (!path.startsWith('node_modules')) inputs[path] = stampOf(path)
}
note(join(ROOT, 'package-lock.json'))
for (const folder of [PAGE, 'build'])
  for (const name of ['', ...readdirSync(join(ROOT, folder))]) note(join(ROOT, folder, name))

const [bundled] = await Promise.all([bundle(dist, note), writeTypes(join(dist, 'types'))])

cpSync(join(ROOT, PAGE), join(dist, 'page'), { recursive: true })
const copied = Object.entries(LIBRARIES).map(([name, specifier]) => {
  const file = fileURLToPath(import.meta.resolve(specifier))
  cpSync(file, join(dist, 'page', name))
  return file
})

writeFileSync(join(dist, 'THIRD-PARTY-LICENCES.txt'), licencesOf([...bundled, ...copied]))
writeFileSync(join(dist, 'inputs.json'), JSON.stringify(inputs))
