// A copy of the sources in its own directory, to which one patch at a time is applied.

import { type ChildProcess, fork, spawn } from 'node:child_process'
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { applyHunk, type Hunk } from './mutant.ts'
import type { TestReply, TestRequest } from './test-server.ts'

const NOT_COPIED = /^(\..*|node_modules|dist)$/

export interface Ended {
  /** Null if the process was ended after its time limit. */
  readonly code: number | null
  readonly output: string
}

export class Sandbox {
  readonly root: string
  readonly #originals = new Map<string, string>()
  #server: ChildProcess | undefined

  constructor(project: string) {
    this.root = mkdtempSync(join(realpathSync(tmpdir()), 'mesh-mutants-'))
    for (const name of readdirSync(project).filter((name) => !NOT_COPIED.test(name)))
      cpSync(join(project, name), join(this.root, name), { recursive: true })
    symlinkSync(realpathSync(join(project, 'node_modules')), join(this.root, 'node_modules'))
  }

  /** Applies all hunks or none. */
  apply(patch: readonly Hunk[]): void {
    const texts = new Map<string, string>()
    for (const hunk of patch)
      texts.set(hunk.file, applyHunk(texts.get(hunk.file) ?? this.#read(hunk.file), hunk))
    for (const [file, text] of texts) {
      this.#originals.set(file, this.#read(file))
      writeFileSync(join(this.root, file), text)
    }
  }

  restore(): void {
    for (const [file, text] of this.#originals) writeFileSync(join(this.root, file), text)
    this.#originals.clear()
  }

  remove(): void {
    this.#stopServer()
    rmSync(this.root, { recursive: true, force: true })
  }

  /** Runs Node in the copy. Of a long output, only the last part is kept. */
  node(args: readonly string[], timeoutMs: number): Promise<Ended> {
    const child = spawn(process.execPath, args, {
      ...this.#environment(),
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    let output = ''
    const keep = (chunk: Buffer): void => {
      output = (output + chunk.toString()).slice(-MAX_OUTPUT)
    }
    child.stdout.on('data', keep)
    child.stderr.on('data', keep)
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    return new Promise((resolve, reject) => {
      child.on('error', reject)
      child.on('close', (code) => {
        clearTimeout(timer)
        resolve({ code, output })
      })
    })
  }

  /** Runs tests in the copy. If they hang, or end the server, the reply has only an error. */
  async test(request: TestRequest, timeoutMs: number): Promise<TestReply> {
    this.#server ??= fork('sim/mutants/test-server.ts', {
      ...this.#environment(),
      detached: true, // so that its workers can be killed with it
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    const server = this.#server
    const { promise, resolve } = Promise.withResolvers<TestReply | undefined>()
    const fail = (): void => resolve(undefined)
    const timer = setTimeout(fail, timeoutMs)
    server.once('message', resolve).once('exit', fail).send(request)
    const reply = await promise
    clearTimeout(timer)
    server.off('exit', fail)
    if (!reply) this.#stopServer()
    return reply ?? { tests: [], errors: [`vitest crashed, or did not end within ${timeoutMs} ms`] }
  }

  #stopServer(): void {
    if (this.#server?.connected) process.kill(-this.#server.pid!, 'SIGKILL')
    this.#server = undefined
  }

  #environment(): { cwd: string; env: NodeJS.ProcessEnv } {
    // Half of each start of a process would be spent on compiling unchanged files.
    const env = { ...process.env, NO_COLOR: '1', NODE_COMPILE_CACHE: join(this.root, 'compile-cache') }
    return { cwd: this.root, env }
  }

  #read(file: string): string {
    return readFileSync(join(this.root, file), 'utf8')
  }
}

const MAX_OUTPUT = 1024 * 1024
