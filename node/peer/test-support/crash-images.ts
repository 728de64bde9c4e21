// What a kill would leave of a folder, at each write of this process. All peers and archives below the folder end in the same instant.

import fs, { cpSync, lstatSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { onTestFinished } from 'vitest'

const OF_MODULE = [
  'open',
  'mkdir',
  'link',
  'rename',
  'rm',
  'rmdir',
  'unlink',
  'truncate',
  'writeFile',
] as const
const OF_HANDLE = ['write', 'writev', 'writeFile', 'truncate', 'sync', 'datasync'] as const
/** `CORESTORE` would show that a store is a copy. The ballast is large, and has no meaning. */
const LEFT_OUT = ['CORESTORE', 'ballast']

type Methods = Record<string, (...args: unknown[]) => Promise<unknown>>

/** Calls `after` when a method has ended. Returns the function that undoes this. */
function watch(methods: Methods, names: readonly string[], after: () => void): () => void {
  const originals = Object.fromEntries(names.map((name) => [name, methods[name]!]))
  for (const [name, original] of Object.entries(originals))
    methods[name] = function (this: unknown, ...args) {
      return original.apply(this, args).finally(after)
    }
  syncBuiltinESMExports()
  return () => {
    Object.assign(methods, originals)
    syncBuiltinESMExports()
  }
}

export class CrashImages {
  readonly #folder: string
  readonly #kept = mkdtempSync(join(tmpdir(), 'crash-images-'))
  /** By the names and sizes of their files. */
  readonly #images = new Map<string, string>()

  private constructor(folder: string) {
    this.#folder = folder
    onTestFinished(() => rmSync(this.#kept, { recursive: true, force: true }))
  }

  static async during(folder: string, work: () => Promise<unknown>): Promise<CrashImages> {
    const images = new CrashImages(folder)
    const probe = await fs.promises.open(import.meta.filename)
    await probe.close()
    const undo = [
      watch(fs.promises as unknown as Methods, OF_MODULE, () => images.#take()),
      watch(Object.getPrototypeOf(probe), OF_HANDLE, () => images.#take()),
    ]
    try {
      await work()
    } finally {
      for (const each of undo) each()
    }
    images.#take()
    return images
  }

  get count(): number {
    return this.#images.size
  }

  /** Puts one image after the other in the place of the folder, and yields its list of files. Nothing may use the folder between them. */
  *[Symbol.iterator](): Generator<string> {
    for (const [files, image] of this.#images) {
      rmSync(this.#folder, { recursive: true, force: true })
      renameSync(image, this.#folder)
      yield files
    }
  }

  #take(): void {
    const image = join(this.#kept, `${this.#images.size}`)
    try {
      const files = readdirSync(this.#folder, { recursive: true, encoding: 'utf8' })
        .map((name) => `${name} ${lstatSync(join(this.#folder, name)).size}`)
        .join('\n')
      if (this.#images.has(files)) return
      const filter = (path: string): boolean =>
        !lstatSync(path).isSocket() && !LEFT_OUT.includes(basename(path))
      cpSync(this.#folder, image, { recursive: true, filter })
      this.#images.set(files, image)
    } catch (error) {
      // The folder is not there yet, or a thread has renamed a file meanwhile. Such a write is followed by an image of its own.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      rmSync(image, { recursive: true, force: true })
    }
  }
}
