// Keeps the scripts and styles of other releases. A browser gets its HTML from one peer, and asks another for the
// script that the HTML names. And a page that is open may load a chunk when all peers of its release are long gone.
//
//     --page of this release ──── at the start ───▶ <data directory>/page-parts ◀── at the start, and at a miss ── other peers
//
// The first arrow serves a machine that restarts with a new release, and the second a new disk and a peer that is still old.
// The time of a copy's last change is set to its expiry, so the processes of a machine share the folder without an index.
//
// - [own-page-comes-first] A copy is served only if this release has no file of that name (page.ts).
// - [copies-never-renew] A copy of a copy expires with it. Only a peer that runs the release extends the time, or peers would pass
//   a file around for ever.
// - [parts-come-from-equals] A host takes no file from a peer with a lower role, which could otherwise run scripts in the host's pages.
// - [withdrawn-stays-withdrawn] An operator withdraws a file by deleting one copy of it. That peer never fetches the file again,
//   and the others delete their copies before they would serve them.

import { randomUUID } from 'node:crypto'
import { mkdir, open, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { amount, bytes, count, object, text } from '../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import { CALLERS, HOSTS, isAmong } from '../../../mesh/registry/roles.ts'
import type { Logger } from '../../api/logger.ts'
import type { MeshNode } from '../../api/node.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { isHost } from '../../driver/rights.ts'
import { isFile } from '../../loader/paths.ts'
import { Offers } from './offers.ts'
import { isLastingPart, isPart } from './page-names.ts'
import { PageReceipts } from './page-receipts.ts'
import { isPrivateFile } from './private-files.ts'
import { type PeerRoute, routeOf } from './route.ts'

const HOUR_MS = 3600_000
/** A tab may stay open over a holiday. A picture that was removed on purpose should go with its release. */
const KEEP_MS = { lasting: 7 * 24 * HOUR_MS, other: 60_000 } as const
/** Of one file, and of all copies. Beyond that, those that expire first are dropped. */
const MOST_BYTES = { file: 32 * 2 ** 20, all: 256 * 2 ** 20 } as const
/** Ends the walk through a huge folder, or through links that form a circle. */
const MOST_ENTRIES = 50_000
const PIECE_BYTES = 256 * 1024
const PIECE_MS = 10_000
const TOPIC = 'page'
const WITHDRAWN = 'withdrawn page'

interface PieceQuestion {
  readonly name: string
  readonly offset: number
}

interface PartPiece {
  readonly piece: Uint8Array
  /** Of the whole file. */
  readonly size: number
  readonly keepMs: number
}

export const PAGE_PART = requestType(
  'pagePart',
  object<PieceQuestion>({ name: text(), offset: count }),
  object<PartPiece>({ piece: bytes, size: count, keepMs: amount(KEEP_MS.lasting) }),
)

const nothing = (): undefined => undefined

export class PageParts {
  readonly #page: string
  readonly #folder: string
  readonly #receipts: PageReceipts
  readonly #route: PeerRoute
  readonly #offers: Offers
  readonly #log: Pick<Logger, 'warn'>
  readonly #fetching = new Map<string, Promise<boolean>>()
  /** The parts of this release. */
  #own = Promise.resolve(new Set<string>())
  /** Those, and the lasting copies. */
  #offered: Promise<readonly string[]> = Promise.resolve([])
  #upkeep = Promise.resolve()
  #warnedAt = -Infinity
  #isClosed = false

  constructor(node: Pick<MeshNode, 'dataDir' | 'closed'>, page: string, log: Pick<Logger, 'warn'>) {
    this.#page = page
    this.#folder = join(node.dataDir, 'page-parts')
    this.#receipts = new PageReceipts(node.dataDir, this.#folder)
    this.#log = log
    this.#route = routeOf(node)
    this.#offers = Offers.of(node)
    this.#offers.offer(TOPIC, () => this.#offered)
    this.#offers.offer(WITHDRAWN, () => this.#withdrawnHere())
    this.#route.answer(PAGE_PART, (question) => this.#pieceOf(question))
    void this.refresh()
    const timer = setInterval(() => void this.refresh(), HOUR_MS).unref()
    void node.closed.then(() => {
      this.#isClosed = true
      clearInterval(timer)
    })
  }

  /** Reads the page's folder again. Other peers get the new list from now on. Resolves when all copies are made, and never rejects. */
  refresh(): Promise<void> {
    this.#own = partsIn(this.#page)
    this.#updateOffer()
    this.#upkeep = this.#upkeep.then(() => this.#keepUp()).catch(this.#warn)
    return this.#upkeep
  }

  /** The path of a copy that has not expired. */
  async find(name: string): Promise<string | undefined> {
    return isPart(name) && (await this.#leftMsOf(name)) > 0 ? this.#pathOf(name) : undefined
  }

  /** Copies the file from any peer that has it. Resolves with whether that has worked. */
  fetch(name: string): Promise<boolean> {
    if (!isPart(name)) return Promise.resolve(false)
    const begun = this.#fetching.get(name)
    if (begun !== undefined) return begun
    let isCopied = Promise.resolve(false)
    const copyFrom = (peer: PeerId): Promise<boolean> => {
      isCopied = isCopied.then(async (isDone) => isDone || (await this.#copy(peer, name)) !== undefined)
      return isCopied
    }
    const fetching = this.#offers.some(TOPIC, name, copyFrom).finally(() => this.#fetching.delete(name))
    this.#fetching.set(name, fetching)
    return fetching
  }

  /** Asks the other peers, and deletes the copy if one of them has withdrawn it. */
  async isWithdrawn(name: string): Promise<boolean> {
    const isWithdrawn = await this.#offers.some(WITHDRAWN, name, async (peer) => this.#isEqual(peer))
    if (isWithdrawn) await this.#withdraw(name)
    return isWithdrawn
  }

  async #withdrawnHere(): Promise<readonly string[]> {
    const [own, files] = await Promise.all([this.#own, this.#receipts.alone()])
    return files.map(decodeURIComponent).filter((name) => !own.has(name))
  }

  /** The receipt stays, so this peer passes the withdrawal on [withdrawn-stays-withdrawn]. */
  async #withdraw(name: string): Promise<void> {
    if (isPart(name) && !(await this.#own).has(name))
      await rm(this.#pathOf(name), { force: true }).catch(this.#warn)
  }

  /** [parts-come-from-equals] */
  #isEqual(peer: PeerId): boolean {
    const mesh = this.#route.mesh()
    return isAmong(mesh.roleOf(peer), isHost(mesh) ? HOSTS : CALLERS)
  }

  #pathOf(name: string): string {
    return join(this.#folder, encodeURIComponent(name))
  }

  async #leftMsOf(name: string): Promise<number> {
    const found = await stat(this.#pathOf(name)).catch(nothing)
    return (found?.mtimeMs ?? 0) - Date.now()
  }

  #updateOffer(): void {
    const copies = readdir(this.#folder)
      .then((files) => files.map(decodeURIComponent).filter(isLastingPart))
      .catch(() => [])
    this.#offered = Promise.all([this.#own, copies]).then(([own, kept]) => [...new Set([...own, ...kept])])
  }

  async #keepUp(): Promise<void> {
    await this.#keepOwn()
    await this.#keepOthers(MOST_BYTES.all - (await this.#sweep()))
    for (const { peer, names } of this.#offers.ask(WITHDRAWN))
      for (const name of await names) if (this.#isEqual(peer)) await this.#withdraw(name)
    this.#updateOffer()
  }

  async #keepOwn(): Promise<void> {
    let room = MOST_BYTES.all
    for (const name of await this.#own) {
      if (room <= 0 || this.#isClosed) return
      const content = isLastingPart(name) && (await readFile(join(this.#page, name)).catch(nothing))
      if (!content) continue
      room -= content.length
      const kept = await readFile(this.#pathOf(name)).catch(nothing)
      if (kept?.equals(content)) await expireIn(this.#pathOf(name), KEEP_MS.lasting)
      else await this.#store(name, [content], KEEP_MS.lasting).catch(this.#warn)
    }
  }

  /** Without waiting for a miss, because the last peer of the former release will soon stop. */
  async #keepOthers(bytes: number): Promise<void> {
    let room = bytes
    for (const { peer, names } of this.#offers.ask(TOPIC))
      for (const name of await names) {
        if (room <= 0 || this.#isClosed) return
        if (isLastingPart(name) && !(await this.find(name))) room -= (await this.#copy(peer, name)) ?? 0
      }
  }

  /** Returns the size of what stays. */
  async #sweep(): Promise<number> {
    const copies = []
    for (const file of (await readdir(this.#folder).catch(nothing)) ?? []) {
      const found = await stat(join(this.#folder, file)).catch(nothing)
      if (found !== undefined) copies.push({ file, size: found.size, expiresAt: found.mtimeMs })
    }
    let kept = 0
    for (const { file, size, expiresAt } of copies.sort((a, b) => b.expiresAt - a.expiresAt)) {
      // The hour spares a file that is still being written or served.
      if (expiresAt + HOUR_MS > Date.now() && kept + size <= MOST_BYTES.all) {
        kept += size
        if (!file.startsWith('.')) await this.#receipts.write(file, new Date(expiresAt))
      } else {
        await this.#receipts.remove(file) // [receipt-follows-its-copy]
        await rm(join(this.#folder, file), { force: true })
      }
    }
    await this.#receipts.sweep()
    return kept
  }

  /** Resolves with the file's size, or with undefined if the peer does not give it. */
  async #copy(peer: PeerId, name: string): Promise<number | undefined> {
    const mesh = this.#route.mesh()
    if (!this.#isEqual(peer)) return undefined
    if (await this.#receipts.isAlone(encodeURIComponent(name))) return undefined // [withdrawn-stays-withdrawn]
    const pieces: Uint8Array[] = []
    let offset = 0
    for (;;) {
      const got = await mesh.ask(peer, PAGE_PART, { name, offset }, PIECE_MS).catch(nothing)
      if (got === undefined || got.size > MOST_BYTES.file) return undefined
      pieces.push(got.piece)
      offset += got.piece.length
      if (offset === got.size) return this.#store(name, pieces, got.keepMs).then(() => offset, this.#warn)
      if (offset > got.size || got.piece.length < PIECE_BYTES) return undefined
    }
  }

  /** A file gets its name only when it is whole, also after a power cut. */
  async #store(name: string, pieces: readonly Uint8Array[], keepMs: number): Promise<void> {
    await mkdir(this.#folder, { mode: 0o700 }).catch(nothing)
    const unfinished = join(this.#folder, `.${randomUUID()}`)
    try {
      await writeFile(unfinished, Buffer.concat(pieces), { flush: true })
      await expireIn(unfinished, keepMs)
      await rename(unfinished, this.#pathOf(name))
      await this.#receipts.write(encodeURIComponent(name), new Date(Date.now() + keepMs))
    } finally {
      await rm(unfinished, { force: true })
    }
  }

  async #pieceOf({ name, offset }: PieceQuestion): Promise<PartPiece> {
    const ownPath = join(this.#page, name)
    const isOwn = (await this.#own).has(name) && isFile(ownPath) && !isPrivateFile(ownPath)
    const path = isOwn ? ownPath : await this.find(name)
    if (path === undefined) throw new Error('has no such part of a page')
    const ownMs = isLastingPart(name) ? KEEP_MS.lasting : KEEP_MS.other
    const keepMs = isOwn ? ownMs : Math.min(ownMs, await this.#leftMsOf(name)) // [copies-never-renew]
    const file = await open(path)
    try {
      const { size } = await file.stat()
      const { buffer, bytesRead } = await file.read(Buffer.alloc(Math.min(size, PIECE_BYTES)), {
        position: offset,
      })
      return { piece: buffer.subarray(0, bytesRead), size, keepMs }
    } finally {
      await file.close()
    }
  }

  /** Once an hour, because a stranger can ask for a file again and again. */
  readonly #warn = (err: unknown): undefined => {
    if (this.#isClosed || performance.now() - this.#warnedAt < HOUR_MS) return
    this.#warnedAt = performance.now()
    this.#log.warn(
      { err },
      `${this.#folder} cannot be written, so pages of other releases may lack their scripts`,
    )
  }
}

const expireIn = (path: string, ms: number): Promise<void> =>
  utimes(path, new Date(), new Date(Date.now() + ms))

/** The names of the parts in a page's folder. Never rejects. */
async function partsIn(page: string): Promise<Set<string>> {
  const parts = new Set<string>()
  const names = ['']
  for (const name of names) {
    const path = join(page, name)
    try {
      const found = await stat(path)
      if (found.isFile() && found.size <= MOST_BYTES.file && isPart(name) && !isPrivateFile(path))
        parts.add(name)
      if (!found.isDirectory()) continue
      for (const entry of await readdir(path))
        if (names.length < MOST_ENTRIES && !entry.startsWith('.') && entry !== 'node_modules')
          names.push(name === '' ? entry : `${name}/${entry}`)
    } catch {} // A build may be removing the file, and what cannot be read is not served either.
  }
  return parts
}
