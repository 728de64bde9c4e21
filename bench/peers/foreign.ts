// Runs programs of other projects: finds out whether one is installed and its version, starts it, talks to it in lines,
// and ends it.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { ReservedPorts } from '../../node/peer/platform/reserved-ports.ts'
import type { NoteRow, Tools } from '../harness/case.ts'

/** The first line of its output. Undefined if the program is not installed or does not run. */
export function versionOf(command: string, args: readonly string[]): string | undefined {
  try {
    const text = execFileSync(command, [...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] })
    return text.trim().split('\n')[0]
  } catch {
    return undefined
  }
}

export const skipped = (what: string, how: string): NoteRow => ({
  kind: 'note',
  text: `${what}: skipped, not installed here (${how}).`,
})

/** A port of this machine that was free a moment ago. */
export const freePort = (): Promise<number> =>
  new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen(0, '127.0.0.1', () => {
      const address = server.address()
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : 0))
    })
  })

/** Free ports that nobody else gets during the case, even while their servers restart. */
export function reservePorts(bench: Tools, count: number): Promise<readonly number[]> {
  const ports = new ReservedPorts()
  bench.teardown(() => ports.free())
  return ports.takeMany(count)
}

/** Resolves when something listens on that port of this machine. Rejects after ten seconds. */
export async function listening(port: number): Promise<void> {
  const deadline = performance.now() + 10_000
  for (;;) {
    const answered = await new Promise<boolean>((resolve) => {
      const socket = connect(port, '127.0.0.1', () => resolve(true))
      socket.once('error', () => resolve(false)).once('connect', () => socket.destroy())
    })
    if (answered) return
    if (performance.now() > deadline) throw new Error(`nothing listens on port ${port}`)
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

/** Has its own process group, so the processes that it starts end with it. */
export class Foreign {
  readonly #child: ChildProcess
  readonly #lines: AsyncIterator<string> | undefined
  #errors = ''

  private constructor(child: ChildProcess) {
    this.#child = child
    child.stderr?.on('data', (bytes: Buffer) => {
      this.#errors = (this.#errors + bytes.toString()).slice(-2000)
    })
    if (child.stdout !== null) this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  }

  static start(
    bench: Tools,
    command: string,
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): Foreign {
    const child = spawn(command, [...args], {
      env: { ...process.env, ...env },
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe'],
    })
    child.on('error', () => {})
    const foreign = new Foreign(child)
    if (started.size === 0) process.prependOnceListener('exit', killAll) // before the directories are removed
    started.add(foreign)
    bench.teardown(async () => {
      await foreign.end()
      started.delete(foreign)
      if (started.size === 0) process.off('exit', killAll)
    })
    return foreign
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Resolves with its next line, parsed as JSON. */
  async answer<T>(): Promise<T> {
    const next = await this.#lines?.next()
    if (next === undefined || next.done === true) throw new Error(`it ended: ${this.#errors}`)
    return JSON.parse(next.value) as T
  }

  ask<T>(line: string): Promise<T> {
    this.#child.stdin?.write(`${line}\n`)
    return this.answer<T>()
  }

  /** Kills the whole group at once. */
  kill(): void {
    if (this.#child.pid === undefined || this.#child.exitCode !== null) return
    try {
      process.kill(-this.#child.pid, 'SIGKILL')
    } catch {
      // The group has already ended.
    }
  }

  get #hasEnded(): boolean {
    return this.#child.pid === undefined || this.#child.exitCode !== null || this.#child.signalCode !== null
  }

  /** Sends the signal to its main process, and waits for the end of that. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.#hasEnded) return
    this.#child.kill(signal)
    await once(this.#child, 'exit')
  }

  /** Closes its input, and gives it a moment to end by itself. */
  async end(): Promise<void> {
    if (this.#hasEnded) return
    const gone = new Promise<void>((resolve) => this.#child.once('exit', () => resolve()))
    this.#child.stdin?.end()
    const timer = setTimeout(() => this.kill(), 5000)
    await gone
    clearTimeout(timer)
    this.kill()
  }
}

/** They share one listener, because Node.js warns of more than ten. */
const started = new Set<Foreign>()

function killAll(): void {
  for (const foreign of started) foreign.kill()
}
