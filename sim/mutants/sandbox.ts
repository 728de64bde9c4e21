// A copy of the sources in its own directory, to which one patch at a time is applied.

import { spawn } from 'node:child_process'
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

const NOT_COPIED = /^(\..*|node_modules|dist)$/

export interface Ended {
  /** Null if the process was ended after its time limit. */
  readonly code: number | null
  readonly output: string
}

export class Sandbox {
  readonly root: string
  readonly #originals = new Map<string, string>()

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
    rmSync(this.root, { recursive: true, force: true })
  }

  /** Runs Node in the copy. Of a long output, only the last part is kept. */
  node(args: readonly string[], timeoutMs: number): Promise<Ended> {
    const child = spawn(process.execPath, args, {
      cwd: this.root,
      // Several processes look for every bug, and half of each start would be spent on compiling unchanged files.
      env: { ...process.env, NO_COLOR: '1', NODE_COMPILE_CACHE: join(this.root, 'compile-cache') },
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

  #read(file: string): string {
    return readFileSync(join(this.root, file), 'utf8')
  }
}

const MAX_OUTPUT = 1024 * 1024
