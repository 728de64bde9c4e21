// `npm run release` checks the last commit part by part (parts.ts), and makes its two tarballs. It publishes nothing.
// When it is run again, it goes on with the first part that has not passed (notes.ts).

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { git } from './notes.ts'
import { PARTS } from './parts.ts'
import { canIsolate, firstToFail, runInClone } from './run.ts'

const ROOT = join(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

function refuse(why: string): never {
  console.error(`No release: ${why}.`)
  process.exit(1)
}

const { name, version } = JSON.parse(read('package.json'))
if (git(ROOT, 'status', '--porcelain') !== '') refuse('there are changes. Commit them first')
if (git(ROOT, 'tag', '--list', `v${version}`) !== '')
  refuse(`v${version} exists. Raise the version in package.json`)
if (/^## (\S+)/m.exec(read('CHANGELOG.md'))?.[1] !== version)
  refuse(`begin CHANGELOG.md with "## ${version}"`)
if (!canIsolate()) refuse('it needs Linux, root, and the right to make namespaces')

// Tarballs of an earlier commit must not be taken for the result of this run.
const tarballs = [`${name}-${version}.tgz`, `${name}-client-${version}.tgz`]
for (const tarball of tarballs) rmSync(join(ROOT, tarball), { force: true })

const source = { repository: ROOT, commit: git(ROOT, 'rev-parse', 'HEAD') }
const failed = firstToFail(source, PARTS)
if (failed !== undefined) refuse(`"${failed}" has not passed. "npm run release" goes on there`)
if (!runInClone(source, 'npm ci && node build/release/pack.ts')) refuse('the tarballs could not be made')

process.stdout.write(`
${version} is ready. To publish it:
  git tag v${version} ${source.commit} && git push origin v${version}
${tarballs.map((tarball) => `  npm publish ./${tarball}\n`).join('')}`)
