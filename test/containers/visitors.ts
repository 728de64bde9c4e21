// `node visitors.ts <origin> <file> <folder of a release>…`: uses the starter until the file exists, and then prints a `Tally` as JSON.
// The visitors are as plain as curl and a browser. They repeat nothing, since a retry would hide a request that has failed.
// A third of the calls, and the pages that stay open, use the clients of those releases, on both transports.

import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { Agent, type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Client from '../../node/web/client/index.ts'
import type { gateway } from '../../starter/mesh.ts'
import { NEW_METHOD, NEW_TEXT, versionIn } from './images.ts'

/** What one kind of visitor has seen. `second`: when a request began. */
export interface Experience {
  requests: number
  readonly failures: { readonly why: string; readonly second: number }[]
  longest: { readonly ms: number; readonly second: number }
}

export interface Tally {
  readonly plain: Experience
  readonly client: Experience
  /** Answered calls whose note is missing, or has another ID than the answer. */
  readonly lost: number
  /** Calls whose note is there more than once, whether they were answered or not. */
  readonly doubled: number
}

const CALLS_PER_SECOND = 30
const CALLS_PER_PAGE_LOAD = 7
const CALLS_PER_CLIENT_CALL = 3
/** Each has a budget of its own. */
const VISITORS = 40
/** Enough for each peer to have one, most likely. */
const OPEN_PAGES = 9
/** The same for each transport and release. */
const CALLING_CLIENTS = 12
const BOARDS_AT_ONCE = 20
/** Fewer than a board keeps, so that each call can be looked up in the end. */
const NOTES_PER_BOARD = 50
/** Longer than the gateway waits for an actor. */
const TIMEOUT_MS = 40_000

const [origin, stopFile, ...releases] = process.argv.slice(2)
const libraries: readonly (typeof Client)[] = await Promise.all(
  releases.map((folder) => import(join(folder, 'node/web/client/index.ts'))),
)
const run = randomUUID()
const start = performance.now()
/** With a timeout, the agent heeds the server's `Keep-Alive` header. */
const keptAlive = new Agent({ keepAlive: true, timeout: TIMEOUT_MS })

const clients = Array.from({ length: CALLING_CLIENTS }, (_, n) => {
  const release = Math.floor(n / 2) % releases.length
  const isHttp = n % 2 === 1
  const client = libraries[release]!.createClient<typeof gateway>({
    url: `${origin}/mesh`,
    token: `visitor-${n}`,
    ...(isHttp && { transport: 'http' }),
  })
  return { client, name: `client ${n} of ${versionIn(releases[release]!)}${isHttp ? ' on HTTP' : ''}` }
})

const noExperience = (): Experience => ({ requests: 0, failures: [], longest: { ms: 0, second: 0 } })
const seen = { plain: noExperience(), client: noExperience() }
/** For each board, the texts that were sent, with the IDs in their answers. */
const boards = new Map<string, Map<string, number | undefined>>()

/** Resolves like `ask`, or with undefined after a failure. */
async function noted<Answer>(
  experience: Experience,
  what: string,
  ask: () => Promise<Answer>,
): Promise<Answer | undefined> {
  const began = performance.now()
  const second = Math.floor((began - start) / 1000)
  experience.requests++
  try {
    return await ask()
  } catch (error) {
    const { code, message, cause } = error as Client.ClientError
    const why = experience === seen.client ? `${code}${cause ? `, after ${cause}` : ''}` : message
    experience.failures.push({ why: `${what}: ${why}`, second })
    return undefined
  } finally {
    const ms = Math.round(performance.now() - began)
    if (ms > experience.longest.ms) experience.longest = { ms, second }
  }
}

/** Resolves with the body, or with undefined after a failure. Every other visitor opens a connection for each request. */
function send(visitor: number, path: string, args?: readonly unknown[]): Promise<string | undefined> {
  const address = `10.0.1.${1 + visitor}`
  const options = {
    method: args ? 'POST' : 'GET',
    localAddress: address,
    // Where there is no proxy, this header stands for that of an Ingress.
    headers: { 'x-forwarded-for': address },
    agent: visitor % 2 === 0 && keptAlive,
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }
  const ask = (url: URL) =>
    new Promise<IncomingMessage>((resolve, reject) =>
      request(url, options, resolve).on('error', reject).end(JSON.stringify(args)),
    )
  return noted(seen.plain, path.split('/').at(-1) || path, async () => {
    let response = await ask(new URL(path, origin))
    // A gateway of the old release sends the caller of a new method on, and gives up before a browser would.
    while (response.statusCode === 307) {
      await text(response)
      response = await ask(new URL(response.headers.location!, origin + path))
    }
    const body = await text(response)
    if (response.statusCode !== 200)
      throw new Error(`${response.statusCode} ${body.replace(/\s+/g, ' ').slice(0, 200)}`)
    return body
  })
}

async function addNote(n: number): Promise<void> {
  const generation = Math.floor(n / (BOARDS_AT_ONCE * NOTES_PER_BOARD))
  const board = `${run}-${generation}-${n % BOARDS_AT_ONCE}`
  const notes = boards.get(board) ?? new Map()
  boards.set(board, notes)
  const text = `note ${n}`
  if (n % CALLS_PER_CLIENT_CALL === 0) {
    const { client, name } = clients[(n / CALLS_PER_CLIENT_CALL) % CALLING_CLIENTS]!
    const ref = client.actor('Board', board).with({ timeoutMs: TIMEOUT_MS })
    notes.set(text, await noted(seen.client, name, () => ref.add(text)))
  } else {
    const answer = await send(n % VISITORS, `/mesh/Board/${board}/add`, [text])
    notes.set(text, answer && Number(answer))
  }
}

/**
 * The files are asked for by other visitors than the HTML, because a browser opens further connections for them.
 * The new page then calls the new method.
 */
async function loadPage(n: number): Promise<void> {
  const html = await send(n % VISITORS, '/')
  if (html === undefined) return
  const files = html.match(/(?<=")\/assets\/[^"]+/g) ?? []
  if (files.length === 0) throw new Error(`the page has no script: ${html}`)
  const contents = await Promise.all(files.map((file, index) => send((n + 1 + index) % VISITORS, file)))
  if (contents.some((content) => content?.includes(NEW_TEXT)))
    await send(n % VISITORS, `/mesh/Board/ideas/${NEW_METHOD}`, [])
}

/** Watches like the starter's page, and resolves when it shows the note with the text `run`. */
async function keepPageOpen(n: number): Promise<void> {
  const client = libraries[n % libraries.length]!.createClient<typeof gateway>({ url: `${origin}/mesh` })
  for await (const { notes } of client.actor('Board', 'ideas').watch.view())
    if (notes.some(({ text }) => text === run)) break
  client.close()
}

const openPages = Promise.all(Array.from({ length: OPEN_PAGES }, (_, n) => keepPageOpen(n)))
const requests: Promise<void>[] = []
let calls = 0
let pageLoads = 0
for (; !existsSync(stopFile!); await sleep(1000 / CALLS_PER_SECOND)) {
  requests.push(addNote(calls++))
  if (calls % CALLS_PER_PAGE_LOAD === 0) requests.push(loadPage(pageLoads++))
}
await Promise.all(requests)

await send(0, '/mesh/Board/ideas/add', [run])
const areLive = await Promise.race([openPages, sleep(TIMEOUT_MS, false, { ref: false })])
if (!areLive) throw new Error('a page that was open all the time does not show a new note')

let lost = 0
let doubled = 0
for (const [n, [board, sent]] of [...boards].entries()) {
  const view = await send(n % VISITORS, `/mesh/Board/${board}/view`, [])
  if (view === undefined) throw new Error(`${board} cannot be checked: ${seen.plain.failures.at(-1)!.why}`)
  const notes: readonly { readonly id: number; readonly text: string }[] = JSON.parse(view).notes
  for (const [text, id] of sent) {
    const found = notes.filter((note) => note.text === text)
    if (id !== undefined && !found.some((note) => note.id === id)) lost++
    if (found.length > 1) doubled++
  }
}
const tally: Tally = { ...seen, lost, doubled }
// Node would wait a quarter of an hour for a lost machine to confirm that its WebSockets are closed.
process.stdout.write(JSON.stringify(tally), () => process.exit())
