// Notices that the directory of an open store is gone. A deployment runs `git clean -fdx`, a volume is unmounted, or somebody
// copies a backup over the directory. The store's open files still take writes and syncs, but no later start would find them.
//
// So the store keeps one small file open, and writes a new token into it whenever it has changed:
//
//     the path leads nowhere       removed, renamed or unmounted
//     it leads to another file     replaced
//     the file has another token   overwritten in place, as by `cp -r`
//
// - [gone-store-answers-nothing] An operation begins and ends only if the last check is younger than FRESH_MS. That check is
//   synchronous, so that neither a full thread pool nor a blocked event loop can delay it.
// - [only-proof-means-gone] A check that is late, or fails for another reason than a missing path, shows nothing.

import { randomUUID } from 'node:crypto'
import { fstatSync, readSync, statSync, writeSync } from 'node:fs'
import { type FileHandle, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf, StoreGoneError } from './errors.ts'
import { openFile, writeAll } from './files.ts'

/** A check takes some microseconds. */
const FRESH_MS = 100
/** An idle peer stops within a second, too. */
const IDLE_MS = 750
const NO_PATH = ['ENOENT', 'ENOTDIR', 'ESTALE']

export class Presence {
  readonly #directory: string
  readonly #file: FileHandle
  readonly #timer = setTimeout(() => this.#checkIdle(), IDLE_MS).unref()
  readonly #token: Buffer
  #checkedAt = performance.now()
  #hasChanged = false
  #isOver = false
  #onGone = (_error: StoreGoneError): void => {}

  private constructor(directory: string, file: FileHandle, token: Buffer) {
    this.#directory = directory
    this.#file = file
    this.#token = token
  }

  /** The caller has the store's lock. */
  static async create(directory: string): Promise<Presence> {
    const file = await openFile(fileIn(directory), 'w+', 0o600)
    const token = newToken()
    await writeAll(file, token, 0).catch(async (error: unknown) => {
      await file.close()
      throw error
    })
    return new Presence(directory, file, token)
  }

  /** `onGone` is called once at most. */
  watch(onGone: (error: StoreGoneError) => void): void {
    this.#onGone = onGone
  }

  /** The store has written something, so a copy from before must not keep the present token. */
  changed(): void {
    this.#hasChanged = true
  }

  /** Calls `onGone` before it returns, if the directory is gone and the last check is older than `freshMs`. */
  check(freshMs = FRESH_MS): void {
    const now = performance.now()
    if (this.#isOver || now - this.#checkedAt < freshMs) return
    this.#checkedAt = now
    const fate = this.#fate()
    if (fate === undefined) return
    this.#isOver = true
    this.#onGone(new StoreGoneError(this.#directory, fate))
  }

  close(): Promise<void> {
    this.#isOver = true
    clearTimeout(this.#timer)
    return this.#file.close()
  }

  /** The asynchronous call comes first, so that a file system that hangs blocks no idle event loop. */
  async #checkIdle(): Promise<void> {
    await stat(fileIn(this.#directory)).catch(() => {})
    this.check()
    if (!this.#isOver) this.#timer.refresh()
  }

  /** What has happened to the directory, or undefined if nothing is known to have. */
  #fate(): string | undefined {
    const { fd } = this.#file
    try {
      const named = statSync(fileIn(this.#directory), { bigint: true })
      const held = fstatSync(fd, { bigint: true })
      if (named.ino !== held.ino || named.dev !== held.dev) return 'replaced by another directory'
      const found = Buffer.alloc(this.#token.length)
      readSync(fd, found, 0, found.length, 0)
      if (!found.equals(this.#token)) return 'overwritten with a copy'
      if (this.#hasChanged) this.#renewToken()
    } catch (error) {
      if (NO_PATH.includes(codeOf(error))) return 'removed, renamed or unmounted' // [only-proof-means-gone]
    }
    return undefined
  }

  #renewToken(): void {
    const token = newToken()
    const written = writeSync(this.#file.fd, token, 0, token.length, 0)
    token.copy(this.#token, 0, 0, written)
    this.#hasChanged = false
  }
}

const fileIn = (directory: string): string => join(directory, 'presence')
const newToken = (): Buffer => Buffer.from(randomUUID())
