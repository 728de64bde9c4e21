// The jobs of a peer in the trials rude-user and rude-growth: the tracker, with a public chat and searchable notes that were
// written without a thought of attackers.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import type { Auth } from 'better-auth'
import { makeSignature } from 'better-auth/crypto'
import { pino } from 'pino'
import { z } from 'zod'
import { AppSource } from '../../node/adapters/app-source.ts'
import { Actor, createNode, index, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { importModule } from '../../node/loader/import-module.ts'
import { createGateway, type Gateway, type GatewayOptions, USER } from '../../node/web/http/index.ts'
import { Article, Board, exposeGrowing, Mailbox } from './rude-growth-app.ts'
import { sleep } from './trial.ts'

class Room extends Actor {
  static readonly options = { methods: { last: { read: true }, search: { read: true } } }
  override state = {
    said: [] as { from: string; text: string }[],
    cells: {} as Record<string, Record<string, boolean>>,
  }
  say({ id }: { id: string }, text: string): void {
    this.state.said.push({ from: id, text })
  }
  mark(row: string, column: string): void {
    this.state.cells[row] ??= {}
    this.state.cells[row][column] = true
  }
  last(count: number) {
    return this.state.said.slice(-count)
  }
  /** Takes milliseconds in a full room. */
  search(word: string): number {
    return this.last(200).filter(({ text }) => text.split('<').includes(word)).length
  }
}

class Note extends Actor {
  static readonly indexes = {
    words: index(({ text }: Note['state'], name) =>
      text.split(' ').map((word) => ({ key: [name, word], value: text })),
    ),
  }
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

const text = z.string().max(2000)

const TRACKER = new URL('../../examples/tracker/', import.meta.url)
const app = await new AppSource(fileURLToPath(`${TRACKER}mesh.ts`)).load()
const ofTracker = app.gateway as GatewayOptions

/** Outside of a browser, a WebSocket has no cookies. So the token stands for one. */
const gateway: GatewayOptions = {
  ...ofTracker,
  user({ url, headers }, node) {
    const cookie = headers.get('authorization')?.slice('Bearer '.length) ?? ''
    if (cookie.startsWith('visitor=')) return { id: cookie, budgetGroup: 'visitors' }
    return ofTracker.user(new Request(url, { headers: { cookie } }), node)
  },
  actors: (expose) => ({
    ...ofTracker.actors(expose),
    ...exposeGrowing(expose),
    Room: expose(Room, {
      allow: (_, { name }) => name !== 'private',
      methods: { say: [USER, text], mark: [text, text], last: [z.int().min(1).max(200)], search: [text] },
    }),
    Note: expose(Note, {
      allow: ({ id }, { name }) => name.startsWith(id),
      methods: { write: [z.string().max(5000)] },
    }),
  }),
  onError: () => {},
}

export interface Account {
  readonly id: string
  readonly cookie: string
  readonly team: string
}

let node: MeshNode
let peerName: string | undefined
let served: Gateway
let auth: Auth
const losses: string[] = []
let peakBytes = 0
let sampled = process.cpuUsage()

export async function start({
  authSecret,
  ...options
}: Omit<NodeOptions, 'actors'> & { authSecret: string }): Promise<void> {
  process.env['WEBHOOKS_ALLOW_PRIVATE'] = '1'
  process.env['BETTER_AUTH_URL'] = 'http://127.0.0.1'
  process.env['BETTER_AUTH_SECRET'] = authSecret
  // The app's own login would ask Next.js for the peer.
  const { createAuth } = (await importModule(`${TRACKER}server/auth.ts`)).exports
  auth = (createAuth as (peer: () => object) => Auth)(() => ({ node, gateway: served }))
  peerName = options.name
  node = await createNode({
    keep: true,
    logger: pino({ level: 'error' }), // Each failed webhook is a warning.
    ...options,
    services: { ...(app.services as () => object)(), auth },
    actors: { ...app.actors, Room, Note, Board, Mailbox, Article },
  })
  node.on('peer:lost', ({ name }) => losses.push(`${options.name} lost ${name}`))
  node.on('fenced', () => losses.push(`${options.name} was fenced`))
  setInterval(() => {
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
  }, 100)
}

export const invite = (): Promise<string> => node.admin.members.invite()

/** Without a password, whose hash would take most of the trial's time. */
export async function signUp(): Promise<Account> {
  const { internalAdapter, authCookies, secret } = await auth.$context
  const person = { name: 'Somebody', email: `${randomUUID()}@example.com` }
  const { id } = await internalAdapter.createUser(person, { method: 'trial' })
  const { token } = (await internalAdapter.createSession(id))!
  const signed = encodeURIComponent(`${token}.${await makeSignature(token, secret)}`)
  const team = (await node.call('Person', id, 'createTeam', ['A team'])) as string
  return { id, team, cookie: `${authCookies.sessionToken.name}=${signed}` }
}

/** So the attacker begins with a full room and a full budget. */
export async function fillRoom(): Promise<void> {
  for (let n = 0; n < 200; n++) await node.actor(Room, 'full').say({ id: 'rude' }, `${n}`.padEnd(2000, '<'))
}

/** Resolves with the gateway's URL. */
export async function serve(): Promise<string> {
  while (node.admin.status().registryReplicas < 3) await sleep(50)
  const server = createServer()
  served = createGateway(node, gateway)
  served.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
}

/** The names of the boards that this peer hosts. */
export async function hostedBoards(): Promise<string[]> {
  const names: string[] = []
  let after: string | undefined
  do {
    const { actors, next } = await node.admin.actors.list({ type: Board, after, limit: 1000 })
    names.push(...actors.filter(({ peer }) => peer?.name === peerName).map(({ name }) => name))
    after = next
  } while (after !== undefined)
  return names
}

/** Unlike `sample`, it collects no garbage. The peak is the system's, since the start, so it misses nothing in a long turn. */
export function memory(): Record<'nowMb' | 'heapMb' | 'buffersMb' | 'peakMb', number> {
  const { rss, heapTotal, external } = process.memoryUsage()
  return {
    nowMb: rss / 2 ** 20,
    heapMb: heapTotal / 2 ** 20,
    buffersMb: external / 2 ** 20,
    peakMb: process.resourceUsage().maxRSS / 1024,
  }
}

/** For how long the main thread was ready to run, but got no processor. Only Linux says that. */
export function starvedMs(): number {
  const path = '/proc/self/schedstat'
  return existsSync(path) ? Number(readFileSync(path, 'utf8').split(' ')[1]) / 1e6 : Number.NaN
}

/** The peak and the processor time are those since the last sample. `liveMb`: objects and buffers after a garbage collection. */
export function sample(): { peakMb: number; liveMb: number; cpuMs: number; losses: readonly string[] } {
  const peakMb = peakBytes / 2 ** 20
  peakBytes = 0
  const { user, system } = process.cpuUsage(sampled)
  globalThis.gc!()
  sampled = process.cpuUsage()
  const { heapUsed, external } = process.memoryUsage()
  return { peakMb, liveMb: (heapUsed + external) / 2 ** 20, cpuMs: (user + system) / 1000, losses }
}
