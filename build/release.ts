// `npm run release` makes the two tarballs of the last commit, and checks them. It works in a clone, so no stray file gets in.
// It publishes nothing.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { CLIENT_PACKAGE } from './client-package.ts'

const ROOT = dirname(import.meta.dirname)
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const git = (...args: string[]): string => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim()

function refuse(why: string): never {
  console.error(`No release: ${why}.`)
  process.exit(1)
}

const { name, version } = JSON.parse(read('package.json'))
if (git('status', '--porcelain') !== '') refuse('there are changes. Commit them first')
if (git('tag', '--list', `v${version}`) !== '')
  refuse(`v${version} exists. Raise the version in package.json`)
if (/^## (\S+)/m.exec(read('CHANGELOG.md'))?.[1] !== version)
  refuse(`begin CHANGELOG.md with "## ${version}"`)

const commit = git('rev-parse', '--short', 'HEAD')
const clone = mkdtempSync(join(tmpdir(), 'mesh-release-'))
process.on('exit', () => rmSync(clone, { recursive: true, force: true }))

function step(program: string, ...args: string[]): void {
  if (spawnSync(program, args, { cwd: clone, stdio: 'inherit' }).status !== 0)
    refuse(`"${program} ${args.join(' ')}" has failed`)
}

step('git', 'clone', '--quiet', ROOT, '.')
step('npm', 'ci')
step('npm', 'run', 'test:containers') // First, because it stops at once if it lacks root or a program.
step('npm', 'run', 'test:power')
step('bash', '.ci/run', '--night')
step('npm', 'run', 'test:package')
step('git', 'checkout', '--quiet', '.') // That has written its table into a document.
step('npm', 'pack', '--loglevel=error', '--pack-destination', ROOT)
step('npm', 'pack', '--loglevel=error', '--pack-destination', ROOT, `./${CLIENT_PACKAGE}`)

process.stdout.write(`
${version} is ready. To publish it:
  git tag v${version} ${commit} && git push origin v${version}
  npm publish ./${name}-${version}.tgz
  npm publish ./${name}-client-${version}.tgz
`)
