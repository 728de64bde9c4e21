// Serves the files of a page beside a gateway, so that a small app needs no web server.

import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { RequestListener } from 'node:http'
import { extname } from 'node:path'
import { pipeline } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { inTurns } from '../http-turns.ts'

/** Browsers find out the others by themselves. */
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css',
  '.js': 'text/javascript',
  '.mjs': 'text/javascript',
  '.svg': 'image/svg+xml',
  '.wasm': 'application/wasm',
}

/**
 * Hidden files, such as `.env`, are not served. Without a folder, nothing is. A client that reads nothing for
 * `patienceMs` is cut off, because it keeps a file open.
 */
export const servePage = (folder: string | undefined, patienceMs = 30_000): RequestListener =>
  inTurns(async (request, response) => {
    const file = folder && (await fileFor(request.url!, folder).catch(() => undefined))
    if (response.destroyed) return // The client has hung up, and `pipeline` would throw.
    if (!file) return void response.writeHead(404).end()
    const type = TYPES[extname(file.pathname)]
    response.writeHead(200, { 'cache-control': 'no-store', ...(type && { 'content-type': type }) })
    pipeline(createReadStream(file), response.setTimeout(patienceMs), () => {})
  })

/** No path leads out of the folder: parsing removes each `..`, and `stat` refuses an encoded slash. */
async function fileFor(url: string, folder: string): Promise<URL | undefined> {
  const path = new URL(`http://page/${url.slice(1)}`).pathname.replace(/\/$/, '/index.html')
  const file = new URL(`.${path}`, pathToFileURL(`${folder}/`))
  return !decodeURI(path).includes('/.') && (await stat(file)).isFile() ? file : undefined
}
