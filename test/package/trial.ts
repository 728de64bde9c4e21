// Tries the tarballs in one setup, in an empty project of its own.

import { spawn } from 'node:child_process'
import { appendFileSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

/** Their paths, by the names that they get in a project. */
export type Tarballs = Readonly<Record<string, string>>

export interface Setup {
  readonly name: string
  /** Packages with exact versions. Their commands are on the PATH. */
  readonly tools?: readonly string[]
  /** The packages are installed for this emulated platform. Its Node.js is among the tools. */
  readonly platform?: { readonly os: string; readonly cpu: string }
  /** What this machine lacks for the setup, if anything. It is then skipped if its row says "not tried", and refused otherwise. */
  readonly lacks?: () => string | undefined
  /** Replaces `npm install ./actor-mesh.tgz`. */
  readonly install?: string
  readonly files: Readonly<Record<string, string>>
  /** Commands that must exit with 0, such as a build or a test run. */
  readonly steps?: readonly string[]
  /** Starts an app that prints `count 1`. After `kill -9`, it must print the next number. */
  readonly app?: string
  /** The app is a server. It counts when the first of these paths is requested, and must answer the others. */
  readonly visit?: readonly string[]
  /** A request for this path prints `asked`. It must count despite a SIGTERM, and the app must print `left` and end with 0. */
  readonly slow?: string
  /** A change of `Counter` in this file must reach the running app, whose count goes on. */
  readonly edit?: string
  /** It is known not to work, and must say this. */
  readonly refusal?: string
  /** For the table: what a user has to write or to know. */
  readonly note?: string
}

/** On a busy machine, a first build of Next.js takes minutes, and so does a program in an emulator. */
const TIMEOUT_MS = 600_000

const HAS_GROUPS = process.platform !== 'win32'

const EDIT =
  "\nCounter.prototype.increment = function () { console.log('edited'); return ++this.state.count }"

/** Resolves if the setup does what it claims, and otherwise rejects with the output of the command that failed. */
export async function attempt(setup: Setup, tarballs: Tarballs, folder: string): Promise<void> {
  const app = join(folder, 'app')
  const files = { 'package.json': '{ "private": true }', ...setup.files }
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(app, path)), { recursive: true })
    writeFileSync(join(app, path), text)
  }
  mkdirSync(join(folder, 'tools'))
  writeFileSync(join(folder, 'tools/package.json'), '{}')
  for (const [name, path] of Object.entries(tarballs)) copyFileSync(path, join(app, name))
  const { tools = [], install, platform, refusal } = setup
  // Other package managers must find a project that npm has not touched.
  const place = install === undefined ? app : join(folder, 'tools')
  const start = (command: string) => new Running(command, app, join(place, 'node_modules/.bin'))
  const foreign = platform
    ? `--os=${platform.os} --cpu=${platform.cpu} --force --ignore-scripts --no-bin-links`
    : ''
  const npm = `npm install --no-audit --no-fund --prefer-offline ${foreign} ${tools.join(' ')}`
  await start(install ? `${npm} --prefix ../tools && ${install}` : `${npm} ./actor-mesh.tgz`).succeeds()
  const outcome = use(setup, start, app)
  if (refusal === undefined) return outcome
  // As a message: Node.js also prints the line that threw, which in a minified bundle has every sentence.
  const said = new RegExp(`(^ *|Error]?: )${refusal}`, 'm')
  await outcome.then(
    () => Promise.reject(new Error('it works, but the table would say that it does not')),
    (error: Error) => (said.test(error.message) ? undefined : Promise.reject(error)),
  )
}

async function use(setup: Setup, start: (command: string) => Running, folder: string): Promise<void> {
  const { steps = [], app, visit = [], slow, edit } = setup
  for (const step of steps) await start(step).succeeds()
  if (app === undefined) return
  let count = 0
  for (const changes of [edit, undefined]) {
    const running = start(`exec ${app}`)
    const counts = async (): Promise<void> => {
      for (const path of visit) await running.visit(path)
      await running.prints(new RegExp(`^count ${++count}$`, 'm'))
    }
    try {
      await counts()
      if (changes === undefined) continue
      appendFileSync(join(folder, changes), EDIT)
      await sleep(2_000) // A server says nothing when it has noticed the change.
      await counts()
      await running.prints(/^edited$/m)
    } finally {
      await running.kill()
    }
  }
  if (slow === undefined) return
  const running = start(`exec ${app}`)
  try {
    await Promise.all([running.visit(slow), running.prints(/^asked$/m).then(() => running.terminate())])
    await running.prints(new RegExp(`^count ${count + 1}$`, 'm'))
    await running.prints(/^left$/m)
    await running.succeeds()
  } finally {
    await running.kill()
  }
}

/** A shell command in a process group of its own. */
class Running {
  readonly #command: string
  readonly #pid: number
  readonly #ended: Promise<unknown>
  readonly #deadline = Date.now() + TIMEOUT_MS
  #output = ''
  #exit: number | string | undefined

  constructor(command: string, cwd: string, tools: string) {
    // `npm run` passes on its settings and the tools of this repository, which a user does not have.
    const { PATH = '', ...rest } = process.env
    const inherited = Object.entries(rest).filter(([name]) => !name.startsWith('npm_'))
    const system = PATH.split(delimiter).filter((path) => !path.includes('node_modules'))
    const env = {
      ...Object.fromEntries(inherited),
      PATH: [tools, dirname(process.execPath), ...system].join(delimiter),
      NO_COLOR: '1',
      NEXT_TELEMETRY_DISABLED: '1',
      YARN_ENABLE_TELEMETRY: '0',
      DO_NOT_TRACK: '1',
    }
    const child = spawn(command, {
      cwd,
      env,
      shell: true,
      detached: HAS_GROUPS,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        this.#output += text
      })
    this.#command = command
    this.#pid = child.pid!
    this.#ended = new Promise((resolve) =>
      child.on('close', (code, signal) => {
        this.#exit = code ?? signal!
        resolve(undefined)
      }),
    )
  }

  async succeeds(): Promise<void> {
    await this.#until('exit code 0', () => this.#exit === 0).finally(() => this.kill())
  }

  prints(text: RegExp): Promise<RegExpExecArray> {
    return this.#until(String(text), () => text.exec(this.#output))
  }

  async visit(path: string): Promise<void> {
    const [origin] = await this.prints(/http:\/\/127\.0\.0\.1:\d+/)
    const response = await fetch(origin + path, { signal: AbortSignal.timeout(TIMEOUT_MS) })
    this.#output += await response.text().then((text) => `\n${text}\n`)
    if (!response.ok) await sleep(500).then(() => this.#fail(`an answer at ${path}`)) // It logs why after the answer.
  }

  terminate(): void {
    process.kill(this.#pid, 'SIGTERM')
  }

  async kill(): Promise<void> {
    if (this.#exit === undefined) this.#signal('SIGKILL')
    await this.#ended
    // Vite refuses to start while its last process is a zombie.
    for (let looks = 0; looks < 200 && this.#signal(0); looks++) await sleep(50)
  }

  /** False if no process is left. */
  #signal(signal: 'SIGKILL' | 0): boolean {
    try {
      return process.kill(HAS_GROUPS ? -this.#pid : this.#pid, signal)
    } catch {
      return false
    }
  }

  async #until<T>(what: string, found: () => T | null | false): Promise<T> {
    for (; ; await sleep(50)) {
      const value = found()
      if (value) return value
      if (this.#exit !== undefined || Date.now() > this.#deadline) this.#fail(what)
    }
  }

  #fail(what: string): never {
    throw new Error(`"${this.#command}" gave no ${what} (exit: ${this.#exit ?? 'none'})\n${this.#output}`)
  }
}
