// `mesh init`: writes the starter app into a new folder, installs its packages, and starts it.
// All that can be checked is checked before the first file is written, so that the user can simply try again.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { basename, dirname, join, resolve } from 'node:path'
import { Option } from 'commander'
import { commandLine } from '../node/api/command-line.ts'
import { listenAt, placeOf } from '../node/net/http/http-listening.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import type { Io } from './helpers/io.ts'
import { parseCount } from './helpers/parse.ts'
import { MANAGERS, type Manager, starterFiles } from './helpers/starter.ts'

interface Options extends CommonOptions {
  readonly install: boolean
  readonly start: boolean
  readonly use?: Manager
  readonly port?: number
}

const IS_WINDOWS = process.platform === 'win32'

/** A folder with nothing but these counts as empty. */
const HARMLESS = ['.git', '.DS_Store']

export const initCommand: CommandSpec = {
  usage: 'init <folder>',
  summary: 'Make a new app, and start it.',
  details: `Writes a small app with an actor, a live page and a test into a new or empty folder, installs its packages, and serves it on this machine until Ctrl-C.

  npx actor-mesh init my-app`,
  options: (command) => {
    command
      .option('--no-install', 'only write the files')
      .option('--no-start', 'write and install, but do not start')
      .addOption(
        new Option('--use <manager>', 'default: the one that runs this command, or npm').choices(MANAGERS),
      )
      .option('--port <n>', 'for this start (default: 5173, or the next free one)', (text) =>
        parseCount(text, '--port', 0, 65_535),
      )
  },
  async run(run) {
    const stop = new AbortController()
    const unlisten = run.io.onSignal(() => stop.abort())
    try {
      await init(run, stop.signal)
      return EXIT.ok
    } catch (error) {
      if (stop.signal.aborted) return EXIT.interrupted
      throw error
    } finally {
      unlisten()
    }
  },
}

async function init(run: CommandRun, stop: AbortSignal): Promise<void> {
  const { io } = run
  const { install, start, port, json, use: manager = managerIn(io.env) } = run.options<Options>()
  const say = json ? io.err : io.out
  const folder = resolve(io.cwd, argument(run, 0))
  checkEmpty(folder)
  const name = nameOf(folder)
  if (install && start && port !== undefined) await checkFree(port)

  say(`Writing the app into ${folder}\n`)
  const files = await starterFiles(name, manager)
  stop.throwIfAborted()
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content, { flag: 'wx' })
  }

  const inApp: SpawnOptions = { cwd: folder, env: envOfApp(io.env), stdio: [0, json ? 2 : 1, 2] }
  let installed = false
  try {
    if (install) {
      say(`Installing its packages with ${manager}\n`)
      // On Windows, package managers are batch files, which only a shell can run.
      const child = IS_WINDOWS
        ? spawn(`${manager} install`, { ...inApp, shell: true })
        : spawn(manager, ['install'], inApp)
      await succeeds(`"${manager} install"`, child, stop)
      stop.throwIfAborted()
      installed = true
    }
  } finally {
    const commands = [
      commandLine('cd', [folder]),
      ...(installed ? [] : [`${manager} install`]),
      `${manager} run dev`,
    ]
    const lead =
      installed && start
        ? 'Starting the app. Ctrl-C stops it. To run it again'
        : 'The files are written. To run the app'
    say(`\n${lead}:\n\n  ${commands.join('\n  ')}\n\n`)
  }
  run.print({ folder, manager, installed }, () => '')
  if (!installed || !start) return

  // This is the script `dev`. A package manager would put a shell in between, which passes no signal on.
  const flags = port === undefined ? [] : ['--port', String(port), '--strictPort']
  await succeeds('the app', spawn(process.execPath, ['node_modules/vite/bin/vite.js', ...flags], inApp), stop)
}

const managerIn = (env: Io['env']): Manager =>
  MANAGERS.find((name) => env['npm_config_user_agent']?.startsWith(`${name}/`)) ?? 'npm'

function checkEmpty(folder: string): void {
  if (!existsSync(folder)) return
  if (!statSync(folder).isDirectory()) throw new UsageError(`${folder} is a file. Name a new or empty folder`)
  const found = readdirSync(folder).find((name) => !HARMLESS.includes(name))
  if (found !== undefined)
    throw new UsageError(`${folder} is not empty: it has ${found}. Name a new or empty folder`)
}

/** The name in package.json. */
function nameOf(folder: string): string {
  const name = basename(folder).toLowerCase()
  if (!/^[a-z\d][\w.-]{0,213}$/.test(name))
    throw new UsageError(
      `"${basename(folder)}" cannot be the name of a package. Name the folder with a to z, digits and hyphens, such as my-app`,
    )
  if (name === 'actor-mesh' || name === 'node_modules')
    throw new UsageError(`the name ${name} is taken. Choose another, such as my-app`)
  return name
}

async function checkFree(port: number): Promise<void> {
  const server = createServer((socket) => socket.destroy())
  await listenAt(server, placeOf('the app', String(port)))
  await once(server.close(), 'close')
}

/** The settings of another app would lead the new one into that app's mesh, and `production` would leave Vite out. */
const envOfApp = (env: Io['env']): Io['env'] => ({
  ...Object.fromEntries(Object.entries(env).filter(([name]) => !/^(MESH_|NODE_ENV$)/.test(name))),
  YARN_ENABLE_IMMUTABLE_INSTALLS: 'false', // In CI, Yarn would refuse to write the first lockfile.
})

/** Waits for the end of a program, also after a signal, so that nothing runs on when the prompt is back. */
async function succeeds(what: string, child: ChildProcess, stop: AbortSignal): Promise<void> {
  // On Windows, Ctrl-C reaches all programs of the console, and `kill` would end this one abruptly.
  if (!IS_WINDOWS) stop.addEventListener('abort', () => child.kill('SIGINT'))
  const [code, signal] = await once(child, 'exit').catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === 'ENOENT' ? `${child.spawnfile} is not installed` : cause.message
    throw new Error(`${what} cannot start: ${why}`, { cause })
  })
  if (signal !== null) throw new Error(`${what} was ended by ${signal}`)
  if (code !== 0) throw new Error(`${what} has failed with exit code ${code}. Its output above says why`)
}
