// The agent and the booking: their own tests, and the agent with real processes and a real browser.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { isWhole } from '../testnet/index.ts'
import { startModelServer } from './test-support/model-server.ts'
import { buildProjects, startProject } from './test-support/project.ts'

const PROJECTS = ['agent', 'booking']
/** For a busy machine. */
const PATIENCE = { timeout: 180_000 }

let folder: string
let removeFolder: () => void
beforeAll(async () => {
  folder = await buildProjects(PROJECTS, (remove) => (removeFolder = remove))
}, PATIENCE.timeout)
afterAll(() => removeFolder())

test.for(PROJECTS)('%s passes its own tests', PATIENCE, (name) => {
  const { status, output } = spawnSync('npm', ['test'], { cwd: join(folder, name), ...PATIENCE })
  expect(status, output.join('')).toBe(0)
  expect(output.join('')).toMatch(/\d+ crashes/)
})

test.skipIf(CHROMIUM === undefined)(
  'the host dies in an answer: a reloaded page shows it once, and can stop it',
  PATIENCE,
  async () => {
    const model = await startModelServer()
    vi.stubEnv('MODEL_URL', model.url).stubEnv('MODEL', 'small').stubEnv('MODEL_KEY', 'secret')
    onTestFinished(() => void vi.unstubAllEnvs())
    const net = await startProject(folder, 'agent')
    const front = net.front!
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    const button = (name: string) => page.getByRole('button', { name })
    const shows = (answer: string) =>
      expect
        .poll(() => page.locator('li p').allTextContents(), { timeout: 30_000 })
        .toEqual(['Refund 7!', 'At once.', answer])

    await page.goto(front.url)
    await page.getByLabel('Message').fill('Refund 7!')
    await button('Send').click()
    const refused = await model.nextRequest()
    expect(refused).toMatchObject({ headers: { authorization: 'Bearer secret' }, body: { model: 'small' } })
    refused.refuse()
    const planning = await model.nextRequest()
    planning.say('At once.')
    planning.call('refund', { order: 7 })
    await button('Approve').click()

    const interrupted = await model.nextRequest()
    expect(interrupted.body).toMatchObject({
      messages: [
        { role: 'system' },
        { content: 'Refund 7!' },
        { content: 'At once.', tool_calls: [{ id: 'call' }] },
        { content: expect.stringContaining('Refunded order 7'), tool_call_id: 'call' },
      ],
    })
    for (const token of ['one', ' two']) interrupted.say(token)
    await shows('one two')

    const name = (await page.locator('h1').getAttribute('title'))!
    const headers = { authorization: `Bearer ${crypto.randomUUID()}` }
    expect((await fetch(`${front.url}/mesh/Agent/${name}/view`, { headers })).status).toBe(403)

    const [firstPeer] = front.sockets
    await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
    await net.kill(await net.hostOf('Agent', name))
    do {
      await page.reload()
      await page.locator('.live').waitFor()
    } while (front.sockets.at(-1) === firstPeer)

    const repeated = await model.nextRequest()
    expect(repeated.body).toEqual(interrupted.body)
    for (const token of ['one', ' two', ' three']) repeated.say(token)
    await shows('one two three')

    await button('Stop').click()
    await repeated.closed
    await button('Stop').waitFor({ state: 'hidden' })
    await shows('one two three')

    await page.getByRole('link', { name: 'New chat' }).click()
    await button('What can you do?').click()
    const chats = page.getByRole('navigation').getByRole('link')
    await expect
      .poll(() => chats.allTextContents(), { timeout: 30_000 })
      .toEqual(['What can you do?', 'Refund 7!'])
    await chats.last().click()
    await shows('one two three')
    expect(errors).toEqual([])
  },
)
