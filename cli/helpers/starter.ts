// The files of a new app: those of starter/, and what the user's tools need beside them.
//
// The app gets this very package as a tarball in vendor/. A version number would install whatever a stranger has published
// under our name. A link to the clone or to the cache of npx would break on another machine.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PACKAGE_ROOT } from '../../node/entries.ts'
import { tarballOf } from './pack.ts'

export const MANAGERS = ['npm', 'pnpm', 'yarn'] as const
export type Manager = (typeof MANAGERS)[number]

type Files = Readonly<Record<string, string | Buffer>>

/** These make the app a project of its own, also inside another one. TypeScript and Vite need a real node_modules. */
const FILES_FOR: Readonly<Record<Manager, Files>> = {
  npm: {},
  pnpm: { 'pnpm-workspace.yaml': "packages: ['.']\n" },
  yarn: { 'yarn.lock': '', '.yarnrc.yml': 'nodeLinker: node-modules\n' },
}

/** Node's image has only npm for sure. */
const PNPM = 'npx --yes pnpm@12'
const YARN = 'npx --yes --package=@yarnpkg/cli-dist@4 yarn'

/** What replaces npm's files and steps in the Dockerfile, so that the image follows the app's lockfile. */
const IN_DOCKERFILE: Readonly<Record<Manager, Readonly<Record<string, string>>>> = {
  npm: {},
  pnpm: {
    'package*.json': 'package.json pnpm-*.yaml',
    'npm install': `${PNPM} install`,
    'npm prune': `${PNPM} install --no-frozen-lockfile && ${PNPM} prune`,
    'npm run': `${PNPM} run`,
  },
  yarn: {
    'package*.json': 'package.json yarn.lock .yarnrc.yml',
    'npm install': `${YARN} install`,
    'npm prune': `${YARN} install`,
    'npm run': `${YARN} run`,
  },
}

const ROOT = fileURLToPath(PACKAGE_ROOT)
const STARTER = join(ROOT, 'starter')

const textOf = (file: string): string => readFileSync(join(STARTER, file), 'utf8')
const manifestIn = (folder: string) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

export const dockerfileFor = (manager: Manager): string =>
  Object.entries(IN_DOCKERFILE[manager]).reduce(
    (text, [ofNpm, own]) => text.replace(ofNpm, own),
    textOf('Dockerfile'),
  )

/** The contents by their paths. */
export async function starterFiles(name: string, manager: Manager): Promise<Files> {
  const ours = manifestIn(ROOT)
  const tarball = `vendor/${ours.name}-${ours.version}.tgz`
  const template = manifestIn(STARTER)
  const manifest = {
    ...template,
    name,
    dependencies: { [ours.name]: `file:./${tarball}`, ...template.dependencies },
  }
  const copied = readdirSync(STARTER, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    // npm leaves a .gitignore out of a package, so ours has no dot.
    .map(({ name }) => [name === 'gitignore' ? '.gitignore' : name, readFileSync(join(STARTER, name))])
  return {
    ...Object.fromEntries(copied),
    ...FILES_FOR[manager],
    'README.md': textOf('README.md').replace(/(?<=^ *)npm\b/gm, manager),
    Dockerfile: dockerfileFor(manager),
    'package.json': `${JSON.stringify(manifest, null, 2)}\n`,
    [tarball]: await tarballOf(ROOT, { builds: existsSync(join(ROOT, 'build/main.ts')) }),
  }
}
