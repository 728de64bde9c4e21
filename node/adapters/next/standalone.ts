// Completes the output of `output: 'standalone'` with what the peer loads, and clears it of secrets and data.
//
// The app's files and packages are traced. This package and its dependencies come with all their code, because no tracer
// finds their native addons, the programs of threads and the dashboard's page.

import fs from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { parse } from 'dotenv'
import { createPathsMatcher, type TsConfigResult } from 'get-tsconfig'
import { MeshError } from '../../api/errors.ts'
import { S3_CLIENT } from '../../api/optional-packages.ts'
import { entryUrl, PACKAGE_ROOT } from '../../entries.ts'
import { foldersAbove, isFile, isInside } from '../../loader/paths.ts'
import type { Project } from '../../loader/project.ts'
import { readText } from '../../loader/read-text.ts'
import { printError } from '../../ports/console.ts'
import { isPrivateFile } from '../../web/http/private-files.ts'
import { SECRET_VARIABLES } from '../environment.ts'
import { trace } from './trace.ts'

interface PackageManifest {
  readonly name?: string
  readonly files?: readonly string[]
  readonly dependencies?: object
  readonly optionalDependencies?: object
}

/** Next.js itself puts these two into the output, as the project's settings for production. */
const SETTINGS = ['.env', '.env.production']
/** What `startMesh` loads of Next.js. */
const OF_NEXT = ['next/cache', 'next/server']
/** A data directory has hundreds of files. */
const MOST_SHOWN = 10
const NO_CODE = /^(node_modules$|\.)|\.(map|[cm]?ts)$|^(?!licen[cs]e).*\.md$/i

const CLUSTER_ENTRY = entryUrl('next-cluster', true).slice(PACKAGE_ROOT.href.length)
/** Its imports would otherwise be loaded when Next.js listens already. */
const CLUSTER_PROGRAM = `// Under pm2 or node:cluster, start this instead of server.js. With wait_ready, it leaves connections to other workers until it is ready.
import 'actor-mesh'
import 'actor-mesh/http'
import 'actor-mesh/server'
import 'actor-mesh/next'
const { prepareWorker } = await import(new URL('${CLUSTER_ENTRY}', import.meta.resolve('actor-mesh/package.json')))
prepareWorker()
await import('./server.js')
`

/**
 * Resolves with the step that is left for when Next.js has written the output. All paths are absolute. Both throw
 * BAD_INPUT.
 */
export async function prepareStandalone(
  project: Project,
  { folder, distDir, app }: Readonly<Record<'folder' | 'distDir' | 'app', string>>,
): Promise<() => void> {
  const settings = SETTINGS.map((name) => join(folder, name)).filter(isFile)
  settings.forEach(checkSettings)
  if (isPrivateFile(app))
    throw new MeshError(
      'BAD_INPUT',
      `${app} is inside a data directory: move the data into a folder of its own`,
    )
  const ofNext = OF_NEXT.flatMap((name) => project.resolve(name, app, ['node', 'require']) ?? [])
  const traced = await trace(project, [app, ...ofNext], folder)
  return () => {
    const built = JSON.parse(fs.readFileSync(join(distDir, 'required-server-files.json'), 'utf8'))
    const root: string = built.config.outputFileTracingRoot
    const output = join(distDir, 'standalone')
    const placeOf = (path: string): string => {
      if (!isInside(root, path))
        throw new MeshError(
          'BAD_INPUT',
          `the peer needs ${path}: set outputFileTracingRoot to a folder that has it`,
        )
      const place = join(output, relative(root, path))
      fs.mkdirSync(dirname(place), { recursive: true })
      return place
    }
    // Such as /etc/os-release: what the code only reads outside of the root belongs to the machine.
    const needed = new Set([...traced.code, ...traced.others.filter((path) => isInside(root, path))])
    // They say how a file is loaded, and what its package exports.
    for (const each of new Set(traced.code.flatMap(foldersAbove)))
      if (isInside(root, each) && isFile(join(each, 'package.json'))) needed.add(join(each, 'package.json'))
    for (const path of [...needed, ...packageFiles('actor-mesh', app)])
      if (!isInside(output, path)) copy(path, placeOf)
    for (const [path, config] of project.configs) fs.writeFileSync(placeOf(path), standingAlone(config))
    fs.writeFileSync(placeOf(join(folder, 'cluster.mjs')), CLUSTER_PROGRAM)
    // One computed path in a route has Next.js trace whole folders, so all of the output is looked through.
    const left = [...filesIn(output)]
      .map((place) => relative(output, place))
      .filter((path) => !settings.includes(join(root, path)) && isPrivateFile(join(root, path)))
    for (const path of left) fs.rmSync(join(output, path))
    const shown = left
      .sort((a, b) => a.length - b.length)
      .slice(0, MOST_SHOWN)
      .join(', ')
    if (left.length > 0)
      printError(
        `actor-mesh: secrets and data are left out of the output: ${shown} (${left.length} in all). If the server reads one, provide it there`,
      )
  }
}

function checkSettings(file: string): void {
  const variables = parse(readText(file))
  const secret = SECRET_VARIABLES.find((name) => variables[name])
  if (secret !== undefined)
    throw new MeshError(
      'BAD_INPUT',
      `Next.js would copy ${file} into the output, with ${secret}. Move that to .env.local, and set it in the environment of your server`,
    )
}

function copy(path: string, placeOf: (path: string) => string): void {
  const place = placeOf(path)
  if (fs.lstatSync(place, { throwIfNoEntry: false }) !== undefined) return
  if (!fs.lstatSync(path).isSymbolicLink()) {
    if (isFile(path)) fs.copyFileSync(path, place)
    return
  }
  const target = relative(dirname(place), placeOf(fs.realpathSync(path)))
  fs.symlinkSync(target, place, isFile(path) ? 'file' : 'junction')
}

/** The text of a tsconfig.json that extends nothing, and means the same wherever the output is moved. */
function standingAlone(tsconfig: TsConfigResult): string {
  const { compilerOptions = {} } = tsconfig.config
  const folder = dirname(tsconfig.path)
  const base = resolve(folder, compilerOptions.baseUrl ?? '.')
  const paths = Object.keys(compilerOptions.paths ?? {}).map((pattern) => [
    pattern,
    createPathsMatcher(tsconfig)?.(pattern).map((target) => relativePath(base, target)),
  ])
  return JSON.stringify({
    ...tsconfig.config,
    compilerOptions: { ...compilerOptions, paths: Object.fromEntries(paths) },
  })
}

export const relativePath = (from: string, to: string): string =>
  `./${relative(from, to).replaceAll(sep, '/')}`

/** The code of a package and its dependencies, with the links that lead there. One that is not installed is optional. */
function* packageFiles(name: string, importer: string, seen = new Set<string>()): Generator<string> {
  const found = foldersAbove(importer)
    .map((folder) => join(folder, 'node_modules', name))
    .find((folder) => isFile(join(folder, 'package.json')))
  if (found === undefined) return
  const folder = fs.realpathSync(found)
  if (folder !== found) yield found
  if (seen.has(folder)) return
  seen.add(folder)
  const file = join(folder, 'package.json')
  const manifest: PackageManifest = JSON.parse(readText(file))
  const isMesh = manifest.name === 'actor-mesh'
  // A linked clone has much more than the package.
  const parts = isMesh ? ['package.json', ...manifest.files!] : ['.']
  for (const part of parts) yield* filesIn(join(folder, part), isUnused)
  for (const each of Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }))
    yield* packageFiles(each, file, seen)
  // The build cannot know whether the server will get a bucket in MESH_ARCHIVE.
  if (isMesh) yield* packageFiles(S3_CLIENT, file, seen)
}

function isUnused(path: string): boolean {
  const name = basename(path)
  if (basename(dirname(path)) !== 'prebuilds') return NO_CODE.test(name)
  return !(name.includes(process.platform) && name.includes(process.arch))
}

/** It does not follow symbolic links. */
function* filesIn(path: string, isSkipped = (_: string) => false): Generator<string> {
  const stats = fs.lstatSync(path, { throwIfNoEntry: false })
  if (stats === undefined || isSkipped(path)) return
  if (!stats.isDirectory()) yield path
  else for (const child of fs.readdirSync(path)) yield* filesIn(join(path, child), isSkipped)
}
