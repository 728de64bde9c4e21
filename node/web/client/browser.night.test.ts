// Pages in a real browser, before three peers. Skipped where there is no Chromium. OFFLINE_SECONDS=60 is the long form.

import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium, type Page } from 'playwright-core'
import { build } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, type MeshNode } from '../../index.ts'
import { CHROMIUM } from '../../test-support/chromium.ts'
import { createGateway, type Expose, type GatewayUser, USER } from '../http/index.ts'
import { balance } from './test-support/balancer.ts'

const OFFLINE_MS = 1000 * Number(process.env['OFFLINE_SECONDS'] ?? 0)
const SOON = { timeout: 60_000 }

class Room extends Actor<{ lines: string[] }> {
  static readonly options = { methods: { view: { read: true } } }
  override state = { lines: [] as string[] }
  say({ id }: GatewayUser, text: string) {
    this.state.lines.push(`${id}:${text}`)
  }
  view({ id }: GatewayUser) {
    return `for ${id}: ${this.state.lines.join(' ')}`
  }
}

/** It has no code for faults. Like many libraries, its `token` gives what it has, and refreshes that in the background. */
const PAGE = `<!doctype html><output></output><script type="module">
  import { createClient } from '/client.js'
  const token = () => {
    fetch('/token').then((answer) => answer.text()).then((fresh) => { localStorage.token = fresh }, () => {})
    return localStorage.token
  }
  const name = location.hash.slice(1)
  const room = createClient({ url: '/mesh', token: name.endsWith('token') ? token : undefined }).actor('Room', name)
  room.watch.view().subscribe(({ value, live, error }) => {
    document.querySelector('output').textContent = (error?.code ?? (live ? 'live' : 'stale')) + ' ' + (value ?? '-')
  })
  globalThis.say = (text) => void room.say(text)
</script>`

test.skipIf(CHROMIUM === undefined)(
  'pages are right after being offline, an expired token, a logout in another tab, and a rolling restart',
  async () => {
    const input = join(import.meta.dirname, 'index.ts')
    const { output } = await build({ input, platform: 'browser', write: false })
    /** Tokens of earlier generations have expired. */
    let generation = 0
    const signedIn = new Set(['ada', 'bob', 'cy'])
    const app: RequestListener = ({ url, headers }, response) => {
      response.setHeader('content-type', url === '/client.js' ? 'text/javascript' : 'text/html')
      const [, as] = url!.split('/login?')
      if (as !== undefined) response.setHeader('set-cookie', `user=${as}; HttpOnly`).end()
      else if (url === '/token') response.end(`${headers.cookie}.${generation}`)
      else response.end(url === '/' ? PAGE : output[0].code)
    }
    const user = ({ headers }: Request) => {
      const credentials = headers.get('authorization') ?? `${headers.get('cookie')}.${generation}`
      const [, id = '', issued] = /user=(\w+)\.(\d+)/.exec(credentials) ?? []
      return signedIn.has(id) && Number(issued) === generation ? { id } : undefined
    }
    const methods = { say: [USER, z.string()], view: [USER] } as const
    const actors = (expose: Expose) => ({
      Room: expose(Room, { allow: () => true, methods }),
    })

    const root = mkdtempSync(join(tmpdir(), 'pages-'))
    const nodes: MeshNode[] = []
    const servers: Server[] = []
    onTestFinished(async () => {
      await Promise.all(nodes.map((node) => node[CLOSE]()))
      rmSync(root, { recursive: true, force: true, maxRetries: 3 })
    })
    async function start(at: number, invite?: string): Promise<void> {
      nodes[at] = await createNode({
        dataDir: join(root, `${at}`),
        actors: { Room },
        keep: true,
        ...(invite && { invite }),
      })
      servers[at] = createServer(app)
      createGateway(nodes[at], { user, actors }).attach(servers[at])
    }
    for (const at of [0, 1, 2]) await start(at, await nodes[0]?.admin.members.invite())

    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const context = await browser.newContext()
    const errors: Error[] = []
    context.on('weberror', (error) => errors.push(error.error()))
    const fronts = [await balance(servers, 'pass'), await balance(servers, 'refuse')]
    const otherTab = await context.newPage()
    const signIn = (id: string) => otherTab.goto(new URL(`/login?${id}`, fronts[0]!.url).href)
    await signIn('ada')
    const pages = new Map<string, Page>()
    for (const [at, { url }] of fronts.entries())
      for (const name of [`${at}-cookie`, `${at}-token`]) {
        pages.set(name, await context.newPage())
        await pages.get(name)!.goto(new URL(`/#${name}`, url).href)
      }

    const all = <T>(does: (page: Page, name: string) => Promise<T>) =>
      Promise.all([...pages].map(([name, page]) => does(page, name)))
    const show = (text: string) =>
      expect.poll(() => all((page) => page.textContent('output')), SOON).toEqual(Array(pages.size).fill(text))
    const lines: string[] = []
    const view = (id: string) => `for ${id}: ${lines.join(' ')}`
    async function say(id: string, text: string): Promise<void> {
      lines.push(`${id}:${text}`)
      await all((page) => page.evaluate(`say('${text}')`))
    }
    await show(`live ${view('ada')}`)

    await context.setOffline(true)
    for (const { cut } of fronts) cut()
    await show(`stale ${view('ada')}`)
    lines.push('eve:meanwhile')
    await all((_, name) => nodes[0]!.actor(Room, name).say({ id: 'eve' }, 'meanwhile'))
    await say('ada', 'offline')
    await sleep(OFFLINE_MS)
    await context.setOffline(false)
    await show(`live ${view('ada')}`)

    generation++
    for (const { cut } of fronts) cut()
    lines.push('eve:expired')
    await all((_, name) => nodes[0]!.actor(Room, name).say({ id: 'eve' }, 'expired'))
    await show(`live ${view('ada')}`)

    await signIn('')
    signedIn.delete('ada')
    await createGateway(nodes[0]!, { user, actors }).recheck({ user: 'ada' })
    await show('UNAUTHENTICATED -')
    await signIn('cy')
    await show(`live ${view('cy')}`)

    // No gateway hears of this change, and the old cookie stays valid. Without a screen, no tab gets the focus by itself.
    await signIn('bob')
    const focus = "dispatchEvent(new Event('focus')), document.body.innerText"
    await all((page) =>
      expect.poll(() => page.evaluate(focus), { ...SOON, interval: 1000 }).toContain('for bob'),
    )
    await show(`live ${view('bob')}`)

    for (const at of [0, 1, 2]) {
      await Promise.all([nodes[at]!.leave(), say('bob', `stop${at}`)])
      await Promise.all([start(at), say('bob', `start${at}`)])
      await show(`live ${view('bob')}`)
    }
    expect(errors).toEqual([])
  },
  180_000 + OFFLINE_MS,
)
