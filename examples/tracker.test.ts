// The tracker: its own tests, and a walk through its standalone build with a real browser.

import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json, text } from 'node:stream/consumers'
import { chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import {
  addTicket,
  buildTracker,
  enter,
  freePorts,
  installTracker,
  listOf,
  npm,
  PASSWORD,
  startTracker,
  stop,
} from './test-support/tracker.ts'

/** For a busy machine. */
const PATIENCE = { timeout: 300_000 }
const EMAIL = 'first@example.com'
const soon = <T>(read: () => T) => expect.poll(read, { timeout: 30_000 })

let folder: string
let project: string
beforeAll(async () => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'tracker-')))
  project = await installTracker(folder)
}, PATIENCE.timeout)
afterAll(() => rmSync(folder, { recursive: true, force: true }), PATIENCE.timeout)

test('the tracker passes its own tests', PATIENCE, async () => {
  expect(await npm(project, ['test'])).toMatch(/\d+ crashes/)
})

test.skipIf(CHROMIUM === undefined)(
  'from the sign-up to "delete my account", in two tabs',
  PATIENCE,
  async () => {
    await buildTracker(project, join(folder, 'release'))
    const [port] = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    let log = ''
    const env = { PORT: String(port), MESH_DATA_DIR: join(folder, 'data') }
    const server = startTracker(join(folder, 'release'), env, (text) => (log += text))
    onTestFinished(async ({ task }) => {
      await stop(server, 'SIGKILL')
      if (task.result?.state === 'fail') console.error(log)
    })
    await soon(async () => (await fetch(`${url}/export`)).url).toBe(`${url}/login`)

    const events: unknown[] = []
    await using receiver = createServer(async (request, response) => {
      events.push(await json(request))
      response.end()
    })
    await once(receiver.listen(0, '127.0.0.1'), 'listening')

    await using browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    const context = await browser.newContext({ baseURL: url })
    const errors: Error[] = []
    context.on('weberror', (error) => errors.push(error.error()))
    const [page, tab] = [await context.newPage(), await context.newPage()]
    const click = (name: string, where = page) => where.getByRole('button', { name, exact: true }).click()
    const follow = (name: string) => page.getByRole('link', { name }).click()
    const isIn = (where: Page) => where.locator('.account.live', { hasText: EMAIL }).waitFor()
    const refuses = (why: string) => page.getByRole('alert').filter({ hasText: why }).waitFor()

    // The answer to the first sign-up is lost.
    await page.goto('/')
    await follow('Create an account')
    await page.getByRole('button', { name: 'Sign up' }).waitFor()
    await page.route('**/login?new*', async (route) => {
      const request = route.request()
      if (request.method() !== 'POST') return route.continue()
      await fetch(request.url(), { method: 'POST', headers: request.headers(), body: request.postData() })
      await route.abort()
    })
    await enter(page, 'First@example.com')
    await refuses('no answer')
    await page.unrouteAll()
    await click('Sign up')
    await isIn(page)
    expect(await context.cookies()).toMatchObject([{ httpOnly: true, secure: true, sameSite: 'Lax' }])

    await follow('Settings')
    await page.getByLabel('URL').fill(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}`)
    await click('Save')
    await page.getByText('whsec_').waitFor()
    await follow('Tracker')

    await tab.goto('/')
    await isIn(tab)
    const titles = Array.from({ length: 12 }, (_, n) => `Ticket ${12 - n}`)
    for (const title of titles.toReversed()) await addTicket(page, title)
    await soon(() => listOf(tab)).toEqual({ titles: titles.slice(0, 10), counts: '12,0' })
    await click('Older', tab)
    await soon(() => listOf(tab)).toEqual({ titles: ['Ticket 2', 'Ticket 1'], counts: '12,0' })
    await tab.getByLabel('Close Ticket 2').click()
    await soon(() => listOf(tab)).toEqual({ titles: ['Ticket 1'], counts: '11,1' })

    await follow('Ticket 12')
    await page.getByLabel('Note').fill('A note')
    await click('Add note')
    await page.locator('article', { hasText: 'A note' }).waitFor()
    await click('Close')
    await click('closed 2', tab)
    await soon(() => listOf(tab)).toEqual({ titles: ['Ticket 12', 'Ticket 2'], counts: '10,2' })
    await soon(() => events.length).toBe(14)
    expect(events).toContainEqual(expect.objectContaining({ type: 'ticket.closed' }))

    await follow('Settings')
    const [download] = await Promise.all([page.waitForEvent('download'), follow('Download')])
    const lines = (await text(await download.createReadStream())).trim().split('\n')
    const [profile, ...tickets] = lines.map((line) => JSON.parse(line))
    expect(profile.email).toBe(EMAIL)
    expect(tickets.map(({ title }) => title).sort()).toEqual(titles.toSorted())

    await click('Sign out')
    await Promise.all([page.waitForURL('/login'), tab.waitForURL('/login')])
    await enter(page, EMAIL, 'a wrong password')
    await refuses('Wrong address or password')
    await enter(page, EMAIL)
    await isIn(page)
    await soon(async () => (await listOf(page)).counts).toBe('10,2')

    // Another device has a session of its own.
    const phone = await browser.newPage({ baseURL: url })
    await phone.goto('/')
    await enter(phone, EMAIL)
    await isIn(phone)
    await follow('Settings')
    await page.getByLabel('Password').fill(PASSWORD)
    await click('Delete my account')
    await Promise.all([page.waitForURL('/login'), phone.waitForURL('/login')])

    await page.goto('/login?new')
    await enter(page, EMAIL, 'another password')
    await soon(() => listOf(page)).toEqual({ titles: [], counts: '0,0' })
    await page.goto(`/tickets/${tickets[0].id}`)
    await page.getByText('You have no such ticket.').waitFor()

    expect(errors).toEqual([])
    expect(await stop(server, 'SIGTERM')).toBe(0)
    expect(log).not.toMatch(/error|horse/i)
  },
)
