// Objects as files below a directory, which several processes may share.
//
// An object is written and synced under a name that nobody lists, and then linked to its real name. A link fails if the
// name is taken, whereas a rename would replace the other object. File systems without links take a longer way.
//
// - [only-plain-files] Others may write to the directory. Below its top, only plain files in plain directories are objects. A
//   symbolic link would lead reads and removals to any file of this user, and a FIFO would block a thread for ever.

import { createHash, randomUUID } from 'node:crypto'
import { constants } from 'node:fs'
import {
  link,
  lstat,
  mkdir,
  opendir,
  readdir,
  rename,
  rm,
  rmdir,
  stat,
  unlink,
  writeFile,
} from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { codeOf, reasonOf } from '../store/errors.ts'
import { openFile, syncDirectory, writeAll } from '../store/files.ts'
import {
  checkedName,
  isObjectName,
  listOfPages,
  type ObjectStore,
  type Pages,
  type StoredObject,
  StoreRefusal,
  StoreUnavailable,
  WHOLE,
} from './object-store.ts'
import { type Deadline, PATIENCE_MS, TimedRequests } from './requests.ts'

/** Begins the names of drafts and claims, which are all at the top. */
const UNFINISHED = '.unfinished-'
/** What has not changed for so long has no writer any more. If it has one after all, its put fails. */
const ABANDONED_MS = 10 * 60_000
/** A claim is held for two operations on files. */
const CLAIM_MS = 500
/** Half of the threads that Node.js has for files, so that the sync of a call finds a free one. */
const LANES = 2
const PAGE_ENTRIES = 1000
/** In case the file is exchanged after the look at it. Windows has neither flag. */
const READ_PLAIN = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK', 'EISDIR']
const NOT_EMPTY = ['ENOTEMPTY', 'EEXIST']

export const missingParent = (parent: string): StoreUnavailable =>
  new StoreUnavailable(`${parent} is not there. Mount its disk, or create it for a first start`)

export class DirectoryObjects implements ObjectStore {
  readonly address: string
  readonly isMounted = true
  readonly #requests: TimedRequests
  readonly #isExpendable: boolean
  #wasThere = false
  #isOwn = false
  #hasLinks: boolean
  #sweptAt = Number.NEGATIVE_INFINITY

  /**
   * `path` is absolute, and is created by the first `put`. That finds out by itself if there are no hard links.
   * `isExpendable`: it is created again if somebody deletes it.
   */
  constructor(path: string, { hasLinks = true, isExpendable = false } = {}) {
    this.address = path
    this.#isExpendable = isExpendable
    this.#hasLinks = hasLinks
    this.#requests = new TimedRequests(
      LANES,
      PATIENCE_MS,
      'its disk does not answer. Check the disk, or its mount',
    )
  }

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    const path = this.#pathOf(name)
    return this.#run(async ({ expect }) => {
      expect(bytes.length)
      await this.#createTop()
      await this.#sweep()
      if ((await this.#kindOf(name)) === 'foreign')
        throw new StoreRefusal(`a link or a foreign file is in the way of ${path}. Remove it`)
      const draft = this.#unfinished(randomUUID())
      try {
        await writeSynced(draft, bytes)
        if (!this.#isOwn) await this.#refuseOtherOwner(draft)
        const isNew = await this.#publish(draft, path)
        // Also if another writer has made the object or its directories: it may have been killed before its syncs.
        await syncUpwards(dirname(path), this.address)
        return isNew
      } finally {
        await rm(draft, { force: true })
      }
    })
  }

  async get(name: string, [offset, length] = WHOLE): Promise<Uint8Array | undefined> {
    const path = this.#pathOf(name)
    return this.#run(async ({ expect }) => {
      if ((await this.#kindOf(name)) !== 'file') return undefined
      const file = await unless(['ENOENT'], openFile(path, READ_PLAIN))
      if (file === undefined) return undefined
      this.#wasThere = true
      try {
        const found = await file.stat()
        if (!found.isFile()) return undefined
        const bytes = Buffer.allocUnsafeSlow(Math.max(0, Math.min(length, found.size - offset)))
        expect(bytes.length)
        let done = 0
        for (let read = -1; done < bytes.length && read !== 0; done += read)
          read = (await file.read(bytes, done, bytes.length - done, offset + done)).bytesRead
        return bytes.subarray(0, done)
      } finally {
        await file.close()
      }
    })
  }

  list(prefix: string): Promise<readonly StoredObject[]> {
    return listOfPages(this, prefix)
  }

  async *pages(prefix: string): Pages {
    if (prefix !== '' && (await this.#run(() => this.#kindOf(prefix.slice(0, -1)))) !== 'directory') return
    let page: StoredObject[] = []
    let entries = 0
    for await (const found of this.#walk(prefix)) {
      if (found) page.push(found)
      if (++entries % PAGE_ENTRIES > 0) continue
      yield page
      page = []
    }
    yield page
  }

  /** Yields undefined for each entry that is no object, so that those count towards the bound of a listing. */
  async *#walk(path: string): AsyncGenerator<StoredObject | undefined> {
    const directory = await this.#run(() => unless(['ENOENT'], opendir(join(this.address, path))))
    if (directory === undefined) return
    try {
      for (;;) {
        const entry = await this.#run(() => directory.read())
        if (entry === null) return
        const name = path + entry.name
        const found = isObjectName(name) ? await this.#run(() => this.#lstat(name)) : undefined
        yield found?.isFile() ? { name, bytes: found.size } : undefined
        if (found?.isDirectory()) yield* this.#walk(`${name}/`)
      }
    } finally {
      directory.close().catch(() => {}) // Not awaited: on a disk that hangs, it waits behind the read.
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    const paths: string[] = []
    for (const name of names.map(checkedName)) {
      const kind = await this.#run(() => this.#kindOf(name))
      if (kind === 'file') await this.#run(() => unless(['ENOENT'], unlink(this.#pathOf(name))))
      if (kind !== 'foreign') paths.push(this.#pathOf(name))
    }
    for (const directory of new Set(paths.map((path) => dirname(path))))
      await this.#run(() => this.#prune(directory))
    await this.#run(() => this.#sweep())
  }

  /** Removes what killed writers have left, however recent. Only for a directory that has no writer at the moment. */
  removeDrafts(): Promise<void> {
    return this.#run(() => this.#removeUnfinished(Number.POSITIVE_INFINITY))
  }

  async close(): Promise<void> {
    this.#requests.close()
  }

  /** A share that is not mounted looks like a missing directory. Creating it would put the backup on the very disk that it is to protect. */
  async #createTop(): Promise<void> {
    if (!(await exists(this.address))) {
      const parent = dirname(this.address)
      if (this.#wasThere && !this.#isExpendable)
        throw new StoreUnavailable('it has vanished. Mount its disk, or create it to begin anew')
      if (!(await exists(parent))) throw missingParent(parent)
      await mkdir(this.address, { recursive: true, mode: 0o700 })
      // An archive may be inside a project, and has all states.
      if (!this.#isExpendable) await writeFile(join(this.address, '.gitignore'), '*\n', { mode: 0o600 })
      await syncDirectory(parent)
    }
    this.#wasThere = true
  }

  /** The owner of the archive could not read what root adds. The owner of `draft` counts, because a share may map users. */
  async #refuseOtherOwner(draft: string): Promise<void> {
    const { uid } = await stat(draft)
    for (const name of (await readdir(this.address)).filter(isObjectName)) {
      const found = await unless(['ENOENT'], lstat(join(this.address, name)))
      if (found?.isDirectory() && found.uid !== uid && (found.mode & 0o077) === 0)
        throw new StoreRefusal(
          `its folder "${name}" belongs to the user ${found.uid}, and this process writes as ${uid}. Run all peers as one user, and give the archive to that user with chown -R`,
        )
    }
    this.#isOwn = true
  }

  /** Gives the draft its real name. False if that is taken. */
  async #publish(draft: string, path: string): Promise<boolean> {
    for (;;) {
      try {
        await mkdir(dirname(path), { recursive: true, mode: 0o700 })
        if (!this.#hasLinks) return await this.#renameUnderClaim(draft, path)
        await link(draft, path)
        return true
      } catch (error) {
        if (codeOf(error) === 'EEXIST' && (await lstat(path)).isFile()) return false
        if (this.#hasLinks && NO_LINKS.includes(codeOf(error))) this.#hasLinks = false
        // A removal has pruned the new directory while it was empty.
        else if (codeOf(error) !== 'ENOENT' || !(await exists(draft))) throw error
      }
    }
  }

  /**
   * Without links, writers take turns to look and then rename. The turn belongs to the one whose draft is in the claim, a
   * directory for that name: a directory cannot be renamed over one that has a file.
   *
   * A writer may be killed during its turn. So whoever has waited long enough moves the other's draft back to where it was.
   * That is safe even if the other was only slow, because its rename then fails, and it begins again.
   */
  async #renameUnderClaim(draft: string, path: string): Promise<boolean> {
    const name = path.slice(this.address.length)
    const claim = this.#unfinished(createHash('sha256').update(name).digest('hex'))
    const own = `${draft}-claim`
    // Windows renames over no directory, not even an empty one.
    const taken = process.platform === 'win32' ? ['EPERM', ...NOT_EMPTY] : NOT_EMPTY
    const endClaim = async (drafts: readonly string[]): Promise<void> => {
      for (const held of drafts) await unless(['ENOENT'], rename(join(claim, held), join(this.address, held)))
      await unless(['ENOENT', ...NOT_EMPTY], rmdir(claim))
    }
    await mkdir(own, { mode: 0o700 })
    try {
      await rename(draft, join(own, basename(draft)))
      for (let since = performance.now(); !(await succeeds(taken, rename(own, claim))); await sleep(5)) {
        if (performance.now() - since < CLAIM_MS) continue
        await endClaim((await unless(['ENOENT'], readdir(claim))) ?? [])
        since = performance.now()
      }
      if (await exists(path)) return false
      await rename(join(claim, basename(draft)), path)
      return true
    } finally {
      await endClaim([basename(draft)])
      await rm(own, { recursive: true, force: true })
    }
  }

  /** Removes the directory and those above it as far as they are empty, and makes all removals in them durable. */
  async #prune(directory: string): Promise<void> {
    let kept = directory
    while (kept !== this.address && (await succeeds(NOT_EMPTY, unless(['ENOENT'], rmdir(kept)))))
      kept = dirname(kept)
    await unless(['ENOENT'], syncDirectory(kept))
  }

  /** Now and then, removes what killed writers have left. */
  async #sweep(): Promise<void> {
    if (performance.now() - this.#sweptAt < ABANDONED_MS) return
    this.#sweptAt = performance.now()
    await this.#removeUnfinished(Date.now() - ABANDONED_MS)
  }

  async #removeUnfinished(before: number): Promise<void> {
    for await (const { name } of (await unless(['ENOENT'], opendir(this.address))) ?? []) {
      const path = join(this.address, name)
      const found = name.startsWith(UNFINISHED) ? await this.#lstat(name) : undefined
      if (found && found.mtimeMs < before) await rm(path, { recursive: true, force: true })
    }
  }

  /** `foreign`: the name itself, or a path above it, is something that no store makes [only-plain-files]. */
  async #kindOf(name: string): Promise<'file' | 'directory' | 'missing' | 'foreign'> {
    const parts = checkedName(name).split('/')
    for (let depth = 1; depth <= parts.length; depth++) {
      const found = await this.#lstat(parts.slice(0, depth).join('/'))
      if (found === undefined) return 'missing'
      if (!found.isDirectory()) return found.isFile() && depth === parts.length ? 'file' : 'foreign'
    }
    return 'directory'
  }

  #lstat(name: string) {
    return unless(['ENOENT'], lstat(join(this.address, name)))
  }

  #pathOf(name: string): string {
    return join(this.address, checkedName(name))
  }

  #unfinished(id: string): string {
    return join(this.address, UNFINISHED + id)
  }

  #run<Result>(work: (deadline: Deadline) => Promise<Result>): Promise<Result> {
    return this.#requests.run((deadline) =>
      work(deadline).catch((cause: unknown) => {
        if (cause instanceof StoreUnavailable) throw cause
        const advice = 'It must be a directory that this user can read and write, on a disk with free space'
        throw new StoreUnavailable(`${reasonOf(cause)}. ${advice}`, { cause })
      }),
    )
  }
}

async function writeSynced(path: string, bytes: Uint8Array): Promise<void> {
  const file = await openFile(path, 'wx', 0o600)
  try {
    await writeAll(file, bytes, 0)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Syncs `directory`, `top`, and those between them. One that is gone has lost its objects to a removal. */
async function syncUpwards(directory: string, top: string): Promise<void> {
  await unless(['ENOENT'], syncDirectory(directory))
  if (directory.length > top.length) await syncUpwards(dirname(directory), top)
}

/** Undefined if the operation fails with one of these codes. */
async function unless<Result>(codes: readonly string[], operation: Promise<Result>) {
  try {
    return await operation
  } catch (error) {
    if (codes.includes(codeOf(error))) return undefined
    throw error
  }
}

const succeeds = async (codes: readonly string[], operation: Promise<unknown>): Promise<boolean> =>
  (await unless(
    codes,
    operation.then(() => true),
  )) ?? false

const exists = (path: string): Promise<boolean> => succeeds(['ENOENT'], stat(path))
