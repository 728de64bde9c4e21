// Serves the files of a page beside a gateway, so that a small app needs no web server.
//
// - [page-takes-turns] Anybody may ask for the page, so no budget pays for it. Instead, only a few steps of all its requests run in
//   one iteration of the event loop. A user's call then waits for those few, however many connections ask for files.
// - [tag-names-the-content] An ETag is a hash of the content. Builders of images give all files one time, and the HTML of two
//   releases has one size. So with the usual tag a browser would keep the former page, and with a time it would miss a rollback.

import { hash } from 'node:crypto'
import type { Stats } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import { basename, dirname, extname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import send from '@fastify/send'
import { inTurns } from '../../net/http/http-turns.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import { hasContentHash, isPart, isPublicName } from './page-names.ts'
import type { PageParts } from './page-parts.ts'
import { isPrivateFile } from './private-files.ts'

/** Only the page knows where its scripts come from: it can say so in a <meta>. HSTS belongs to whoever ends TLS. */
const PROTECTIONS = new Map([
  ['content-security-policy', "frame-ancestors 'self'; base-uri 'self'; object-src 'none'"],
  ['cross-origin-opener-policy', 'same-origin-allow-popups'], // for logins with a pop-up
  ['cross-origin-resource-policy', 'same-origin'],
  ['referrer-policy', 'strict-origin-when-cross-origin'],
  ['x-content-type-options', 'nosniff'],
  ['x-frame-options', 'SAMEORIGIN'],
])

const INDEX = 'index.html'
/** Half of the threads that Node.js has for files. The store needs the others. */
const STEPS_AT_ONCE = 2
/** Hashing a larger file would hold up the event loop, so its tag is made of its size and time. */
const MOST_HASHED_BYTES = 4 * 2 ** 20
const MOST_TAGS = 10_000

export interface PageOptions {
  /** Has the scripts of other releases. */
  readonly parts?: PageParts | undefined
  /** A client that reads nothing for so long is cut off, because it keeps a file open. */
  readonly patienceMs?: number
}

type Found =
  | { readonly kind: 'file'; readonly path: string; readonly stats: Stats }
  | { readonly kind: 'folder' | 'private' | 'missing' | 'copy' }

/** Hidden files, secrets and data are not served. Without a folder, nothing is. Symbolic links are followed. */
export function servePage(folder: string | undefined, options: PageOptions = {}): RequestListener {
  const page = new ServedPage(folder, options)
  // Clients do not learn why a path has no file.
  return inTurns((request, response) =>
    page
      .serve(request, response)
      .catch(() => void (response.headersSent ? response.destroy() : refuse(response))),
  )
}

class ServedPage {
  readonly #folder: string | undefined
  readonly #parts: PageParts | undefined
  readonly #patienceMs: number
  readonly #waiting = new Fifo<() => void>()
  #running = 0
  /** By path. `version` changes with each write to the file. */
  readonly #tags = new Map<string, { readonly version: string; readonly tag: string }>()
  #indexTag: string | undefined

  constructor(folder: string | undefined, { parts, patienceMs = 30_000 }: PageOptions) {
    this.#folder = folder
    this.#parts = parts
    this.#patienceMs = patienceMs
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.setHeaders(PROTECTIONS)
    const wanted = await this.#step(() => this.#find(request, response))
    if (wanted === undefined) return
    const { name } = wanted
    const isCopy =
      wanted.found.kind === 'copy' || (wanted.found.kind === 'missing' && (await this.#parts?.fetch(name)))
    if (isCopy && (await this.#parts?.isWithdrawn(name))) return refuse(response)
    const body = await this.#step(async () => {
      if (response.destroyed) return undefined
      const found = isCopy ? await this.#findCopy(name) : wanted.found
      return found.kind === 'file' ? this.#open(request, response, name, found) : refuse(response)
    })
    if (body === undefined) return
    // If the client has hung up by now, `pipeline` rejects and leaves the file open.
    await pipeline(this.#paced(body), response.setTimeout(this.#patienceMs)).finally(() => body.destroy())
  }

  /** [page-takes-turns] */
  async #step<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#running < STEPS_AT_ONCE) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await work()
    } finally {
      setImmediate(() => {
        const next = this.#waiting.shift()
        if (next === undefined) this.#running--
        else next()
      })
    }
  }

  async *#paced(source: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    const chunks = source[Symbol.asyncIterator]()
    for (;;) {
      const { done, value } = await this.#step(() => chunks.next())
      if (done) return
      yield value
    }
  }

  /** Undefined if the request has its answer. */
  async #find(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<{ readonly name: string; readonly found: Found } | undefined> {
    // Otherwise clients that hang up at once could fill `#waiting` faster than the disk answers.
    if (response.destroyed) return undefined
    const folder = this.#folder
    const [, path, query] = /^\/([^?]*)(.*)$/.exec(request.url!) ?? []
    if (folder === undefined || path === undefined) return refuse(response)
    if (request.method !== 'GET' && request.method !== 'HEAD')
      return void response.writeHead(405, { allow: 'GET, HEAD' }).end()
    const asked = decodeURIComponent(path)
    if (!isPublicName(asked)) return refuse(response)
    const name = asked === '' || asked.endsWith('/') ? asked + INDEX : asked
    const found = await findPublic(join(folder, name))
    if (found.kind === 'folder' && name === asked)
      return void response
        .writeHead(301, { location: `/${path}/${query}`, 'cache-control': 'no-cache' })
        .end()
    if (found.kind !== 'missing') return { name, found } // [own-page-comes-first]
    if (!isDeepLink(request, asked))
      return { name, found: (await this.#parts?.find(name)) ? { kind: 'copy' } : found }
    response.setHeader('vary', 'accept, sec-fetch-dest')
    const document = await findPublic(join(folder, `${name}.html`))
    if (document.kind === 'file') return { name: `${name}.html`, found: document }
    return { name: INDEX, found: await findPublic(join(folder, INDEX)) }
  }

  async #findCopy(name: string): Promise<Found> {
    const path = await this.#parts?.find(name)
    return path === undefined ? { kind: 'missing' } : { kind: 'file', path, stats: await stat(path) }
  }

  /** Writes the head of the answer. Undefined if that is all. */
  async #open(
    { method, headers }: IncomingMessage,
    response: ServerResponse,
    name: string,
    { path, stats }: Extract<Found, { kind: 'file' }>,
  ): Promise<Readable | undefined> {
    const etag = await this.#tagOf(path, stats)
    if (name === INDEX) this.#noticeBuild(etag)
    const caching = {
      etag,
      'cache-control': hasContentHash(name) ? 'public, max-age=31536000, immutable' : 'no-cache',
    }
    if (headers['if-none-match']?.includes(etag)) return void response.writeHead(304, caching).end()
    const range = (headers['if-range'] ?? etag) === etag ? headers.range : undefined
    const sent = await send(
      { method, headers: { range } } as IncomingMessage,
      `/${encodeURIComponent(basename(path))}`,
      { root: dirname(path), dotfiles: 'allow', etag: false, lastModified: false, cacheControl: false },
    )
    // Apple prescribes both this name and its type.
    if (name === '.well-known/apple-app-site-association') sent.headers['Content-Type'] = 'application/json'
    response.writeHead(sent.statusCode, { ...sent.headers, ...(sent.type === 'file' && caching) })
    return sent.stream.on('error', () => response.destroy())
  }

  /** [tag-names-the-content] */
  async #tagOf(path: string, { ino, size, mtimeMs, ctimeMs }: Stats): Promise<string> {
    const version = `${ino} ${size} ${mtimeMs} ${ctimeMs}`
    const known = this.#tags.get(path)
    if (known?.version === version) return known.tag
    const content = size <= MOST_HASHED_BYTES ? await readFile(path) : `${size} ${mtimeMs}`
    const tag = `"${hash('sha256', content, 'base64url').slice(0, 22)}"`
    if (this.#tags.size >= MOST_TAGS) this.#tags.clear()
    this.#tags.set(path, { version, tag })
    return tag
  }

  /** A build may replace the page while this peer runs. The other peers will be asked for its scripts. */
  #noticeBuild(indexTag: string): void {
    if (indexTag !== this.#indexTag) void this.#parts?.refresh()
    this.#indexTag = indexTag
  }
}

/** A cache in between must not keep a 404, because the next release may have the file. */
const refuse = (response: ServerResponse): undefined =>
  void response.writeHead(404, { 'cache-control': 'no-store' }).end()

async function findPublic(path: string): Promise<Found> {
  const stats = await stat(path).catch(() => undefined)
  if (stats === undefined) return { kind: 'missing' }
  if (stats.isDirectory()) return { kind: 'folder' }
  // Opening a named pipe would block one of the few threads that do all work on files.
  return stats.isFile() && !isPrivateFile(path) ? { kind: 'file', path, stats } : { kind: 'private' }
}

/** Whether the client wants the page itself, at an address such as /rooms/plan. HTML in place of a script or of data would hide a mistake. */
function isDeepLink({ headers }: IncomingMessage, name: string): boolean {
  const { accept = '*/*', 'sec-fetch-dest': destination = 'empty' } = headers
  if (/^(\.well-known|assets)\//.test(name)) return false
  if (isPart(name)) return destination === 'document' // such as /packages/three.js
  return accept.includes('text/html') || (accept === '*/*' && destination === 'empty' && extname(name) === '')
}
