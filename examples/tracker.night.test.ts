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
  click,
  createTeam,
  enter,
  freePorts,
  installExample,
  listOf,
  newDevice,
  npm,
  PASSWORD,
  settingsFor,
  startTracker,
  stop,
} from './test-support/tracker.ts'

/** For a busy machine. */
const PATIENCE = { timeout: 600_000 }
const soon = <T>(read: () => T) => expect.poll(read, { timeout: 120_000 })

let folder: string
let project: string
beforeAll(async () => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'tracker-')))
  project = await installExample(folder, 'tracker')
}, PATIENCE.timeout)
afterAll(() => rmSync(folder, { recursive: true, force: true }), PATIENCE.timeout)

test('the tracker passes its own tests', PATIENCE, async () => {
  expect(await npm(project, ['test'])).toMatch(/\d+ crashes/)
})

test.skipIf(CHROMIUM === undefined)(
  'from the sign-up to "delete my account", with two users',
  PATIENCE,
  async () => {
    await buildTracker(project, join(folder, 'release'))
    const [port] = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    let log = ''
    const env = { ...settingsFor(url), PORT: String(port), MESH_DATA_DIR: join(folder, 'data') }
    const server = startTracker(join(folder, 'release'), env, (text) => (log += text))
    onTestFinished(async ({ task }) => {
      await stop(server, 'SIGKILL')
      if (task.result?.state === 'fail') console.error(log)
    })
    await soon(async () => (await fetch(`${url}/export`)).status).toBe(401)

    const events: unknown[] = []
    await using receiver = createServer(async (request, response) => {
      events.push(await json(request))
      response.end()
    })
    await once(receiver.listen(0, '127.0.0.1'), 'listening')

    await using browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    const [ada, bob, phone] = [
      await newDevice(browser, url),
      await newDevice(browser, url),
      await newDevice(browser, url),
    ]
    const errors: Error[] = []
    for (const page of [ada, bob, phone])
      page.on('pageerror', (error) => errors.push(error)).on('dialog', (dialog) => dialog.accept('Renamed'))
    const follow = (page: Page, name: string) => page.getByRole('link', { name }).click()
    const sees = (page: Page, text: string) => page.locator('main').getByText(text).first().waitFor()

    await ada.goto('/')
    await enter(ada, 'Sign up', 'Ada')
    const team = await createTeam(ada, 'Engines')
    expect(await ada.context().cookies()).toMatchObject([
      { httpOnly: true, sameSite: 'Lax' },
      { name: 'mesh-login' },
    ])
    await follow(ada, 'Settings')
    await ada.getByLabel('URL').fill(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}`)
    await click(ada, 'Save')
    await sees(ada, 'whsec_')

    // The invitation survives the sign-up.
    await bob.goto(await ada.getByLabel('this link').inputValue())
    await enter(bob, 'Sign up', 'Bob')
    await click(bob, 'Join')
    await sees(ada, 'Bob')

    await follow(ada, 'Engines')
    const titles = Array.from({ length: 12 }, (_, n) => `Ticket ${12 - n}`)
    for (const title of titles.toReversed()) await addTicket(ada, title)
    await soon(() => listOf(bob)).toEqual({ titles: titles.slice(0, 10), counts: '12,0' })
    await click(bob, 'Older')
    await soon(() => listOf(bob)).toEqual({ titles: ['Ticket 2', 'Ticket 1'], counts: '12,0' })
    await bob.getByLabel('Close Ticket 2').click()
    await soon(() => listOf(bob)).toEqual({ titles: ['Ticket 1'], counts: '11,1' })
    await soon(() => events.length).toBe(13)
    expect(events).toContainEqual(expect.objectContaining({ type: 'ticket.closed' }))

    await follow(ada, 'Ada')
    await ada.getByLabel('Name').fill('Countess')
    await click(ada, 'Rename')
    await sees(bob, 'Countess')
    const [download] = await Promise.all([ada.waitForEvent('download'), follow(ada, 'Download')])
    const lines = (await text(await download.createReadStream())).trim().split('\n')
    const [{ account }, ...tickets] = lines.map((line) => JSON.parse(line))
    expect(account.email).toBe('ada@example.com')
    expect(tickets.map(({ ticket }) => ticket.title).sort()).toEqual(titles.toSorted())

    await ada.goto(`/teams/${team}/1`)
    await follow(bob, 'Ticket 1')
    await bob.getByLabel('Comment').fill('On it')
    await click(bob, 'Send')
    await sees(ada, 'On it')
    await click(ada, 'Rename')
    await sees(bob, 'Renamed')
    await click(ada, 'Delete')
    await sees(bob, 'does not exist any more')
    await soon(async () => (await listOf(ada)).counts).toBe('10,1')

    await follow(bob, 'Engines')
    await addTicket(bob, 'Farewell')
    await follow(ada, 'Settings')
    await click(ada, 'Remove')
    await sees(bob, 'You are not a member')

    const tab = await ada.context().newPage()
    await tab.goto('/')
    await sees(tab, 'Engines')
    await click(ada, 'Sign out')
    await Promise.all([sees(ada, 'Sign in'), sees(tab, 'Sign in')])
    await enter(ada, 'Sign in', 'Ada', 'a wrong password')
    await sees(ada, 'Invalid email or password')
    await enter(ada, 'Sign in', 'Ada')
    await follow(ada, 'Engines')

    await phone.goto('/account')
    await enter(phone, 'Sign in', 'Bob')
    await phone.getByPlaceholder('Your password').fill(PASSWORD)
    await click(phone, 'Delete my account')
    await Promise.all([sees(phone, 'Sign in'), sees(bob, 'Sign in'), sees(ada, 'A former member')])
    await enter(bob, 'Sign up', 'Bob', 'another password')
    await sees(bob, 'You are not a member')

    await follow(ada, 'Settings')
    await click(ada, 'Delete the team')
    await sees(ada, 'Create a team')

    expect(errors).toEqual([])
    expect(await stop(server, 'SIGTERM')).toBe(0)
    expect(log).not.toMatch(/error|horse/i)
  },
)
