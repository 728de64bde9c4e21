// Stands in for a container engine: carries out the steps of a Dockerfile and of compose files, without any isolation.
// A machine is a folder and an address on loopback, an image is a folder, and a container is a process.

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, globSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, matchesGlob, relative } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, vi } from 'vitest'

export const run = promisify(execFile)
export const PATIENCE = { timeout: 120_000, interval: 250 }

type Environment = Readonly<Record<string, string>>

export interface Image {
  /** The contents of WORKDIR. */
  readonly folder: string
  readonly env: Environment
  readonly entrypoint: readonly string[]
  readonly healthcheck: readonly string[]
}

/** A service, as `docker-compose config` prints it. */
interface Service {
  readonly command: readonly string[] | null
  readonly environment: Environment
  readonly healthcheck?: { readonly test: readonly string[] }
  readonly ports: readonly { readonly host_ip: string; readonly published: string; readonly target: number }[]
  readonly secrets?: readonly { readonly source: string; readonly target: string }[]
  readonly stop_grace_period: string
  readonly volumes: readonly { readonly type: string; readonly source: string; readonly target: string }[]
}

export interface Machine {
  /** Has the compose files, .env and the volumes. */
  readonly folder: string
  readonly address: string
  /** The free ports that stand for those in the files. */
  readonly ports: Readonly<Record<string, number>>
}

const PATH = `${dirname(process.execPath)}:${process.env['PATH']}`
const WHOLE = { recursive: true, verbatimSymlinks: true }

/** Builds the Dockerfile of `context` below `scratch`. The RUN steps before WORKDIR would change the system, and are left out. */
export async function buildImage(context: string, scratch: string): Promise<Image> {
  const linesOf = (file: string): readonly string[] =>
    readFileSync(join(context, file), 'utf8')
      .replaceAll('\\\n', '')
      .match(/^[^#\n].*/gm)!
  const ignored = linesOf('.dockerignore')
  const isCopied = (file: string): boolean =>
    !ignored.some((pattern) => matchesGlob(relative(context, file), pattern))
  let image: Image = { folder: '', env: {}, entrypoint: [], healthcheck: [] }
  let workdir: string | undefined
  for (const line of linesOf('Dockerfile')) {
    const [instruction, ...words] = line.split(/ +/)
    const list = (): string[] => JSON.parse(line.slice(line.indexOf('[')))
    if (instruction === 'FROM') {
      image = { ...image, folder: join(scratch, words[2] ?? 'final') }
      if (workdir === undefined) mkdirSync(image.folder, { recursive: true })
      else cpSync(join(scratch, words[0]!), image.folder, WHOLE)
    } else if (instruction === 'WORKDIR') workdir = words[0]
    else if (line === 'COPY . .') cpSync(context, image.folder, { ...WHOLE, filter: isCopied })
    else if (line.startsWith('COPY --from=')) {
      const stage = join(scratch, words[0]!.replace('--from=', ''))
      cpSync(words[1]!.replace(workdir!, stage), join(image.folder, words[2]!), WHOLE)
    } else if (instruction === 'COPY') {
      const target = words.at(-1)!
      for (const source of globSync(words.slice(0, -1), { cwd: context })) {
        const to = join(image.folder, target, target.endsWith('/') ? source : '')
        cpSync(join(context, source), to, { ...WHOLE, filter: isCopied })
      }
    } else if (instruction === 'RUN') {
      const options = { cwd: image.folder, env: { ...process.env, PATH, NODE_ENV: undefined } }
      if (workdir !== undefined) await run('sh', ['-c', words.join(' ')], options)
    } else if (instruction === 'ENV') {
      const pairs = words.map((pair) =>
        pair.replace(workdir!, image.folder).replace('$PATH', PATH).split('='),
      )
      image = { ...image, env: Object.fromEntries(pairs) }
    } else if (instruction === 'ENTRYPOINT') image = { ...image, entrypoint: list() }
    else if (instruction === 'HEALTHCHECK') image = { ...image, healthcheck: list() }
    else expect(['USER', 'VOLUME', 'EXPOSE'], `teach buildImage this line: ${line}`).toContain(instruction)
  }
  return image
}

/** Puts the machine's address and ports into a text. */
export const onLoopback = (text: string, { address, ports }: Machine): string =>
  text
    .replaceAll(/(0\.0\.0\.0|127\.0\.0\.1):/g, `${address}:`)
    .replaceAll(/(?<=[: ])\d{4}\b/g, (port) => String(ports[port] ?? port))

/** The IDs of the processes that a process has started, or has adopted. */
export const childrenOf = (pid: number): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number)

/** Runs a program until the test ends. */
export function startProgram([program, ...args]: readonly string[], cwd: string, env: Environment) {
  const child = spawn(program!, args, { cwd, env: { PATH, ...env } })
  let printed = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      printed += text
    })
  const closed = once(child, 'close')
  /** Resolves with the exit code. */
  const end = async (signal: NodeJS.Signals): Promise<number | null> => {
    const isRunning = child.exitCode === null && child.signalCode === null
    // A container ends with its first process, but an init cannot pass SIGKILL on.
    if (signal === 'SIGKILL' && isRunning) for (const pid of childrenOf(child.pid!)) process.kill(pid, signal)
    child.kill(signal)
    return (await closed)[0]
  }
  onTestFinished(async () => void (await end('SIGKILL')))
  /** Repeats `check` until it passes. Otherwise the error has the program's output. */
  const until = (check: () => Promise<unknown>) =>
    vi.waitFor(check, PATIENCE).catch((cause: unknown) => Promise.reject(new Error(printed, { cause })))
  return { pid: child.pid!, end, until }
}

/** Like `docker compose up --detach`. Compose itself reads the files, with .env, and checks them against its schema. */
export async function composeUp(image: Image, machine: Machine) {
  const { folder } = machine
  const { stdout } = await run('docker-compose', ['config', '--format=json'], { cwd: folder, env: { PATH } })
  const config: { services: { app: Service }; secrets?: Record<string, { file: string }> } =
    JSON.parse(stdout)
  const { command, environment, healthcheck, ports, secrets = [], volumes } = config.services.app

  const mounts = new Map(secrets.map(({ source, target }) => [target, config.secrets![source]!.file]))
  for (const { type, source, target } of volumes) {
    mounts.set(target, type === 'volume' ? join(folder, 'volumes', source) : source)
    mkdirSync(mounts.get(target)!, { recursive: true })
  }
  const mounted = new RegExp(`(?<=^|=)(${[...mounts.keys()].join('|')})(?=/|$)`)
  const local = (text: string): string =>
    onLoopback(text, machine).replace(mounted, (target) => mounts.get(target)!)
  const env = Object.fromEntries(
    Object.entries({ ...image.env, ...environment }).map(([name, value]) => [name, local(value)]),
  )
  const exec = async (...[program, ...args]: readonly string[]): Promise<string> =>
    (await run(program!, args.map(local), { cwd: image.folder, env })).stdout

  const { end, until } = startProgram([...image.entrypoint, ...(command ?? [])].map(local), image.folder, env)
  return {
    exec,
    published: ports.map((port) => `${port.host_ip}:${port.published}:${port.target}`).sort(),
    healthy: () => until(() => exec(...(healthcheck?.test.slice(1) ?? image.healthcheck))),
    kill: () => end('SIGKILL'),
    /** Resolves with the exit code, which is null if the grace period was too short. */
    stop() {
      // Compose prints 90s as 1m30s.
      const [, minutes = 0, seconds] = /^(?:(\d+)m)?(\d+)s$/.exec(config.services.app.stop_grace_period)!
      const graceMs = (Number(minutes) * 60 + Number(seconds)) * 1000
      const timer = setTimeout(end, graceMs, 'SIGKILL')
      return end('SIGTERM').finally(() => clearTimeout(timer))
    },
  }
}
