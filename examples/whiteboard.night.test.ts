// tldraw's own server in an actor: with its own page in a real browser, and message by message.
// tldraw is no dependency of ours, so this needs the npm registry.

import { execFile } from 'node:child_process'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { createNode } from '../node/index.ts'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { ROOT } from '../test/package/install.ts'
import { isWhole } from '../testnet/index.ts'
import { startProject } from './test-support/project.ts'
import { installExample, npm } from './test-support/tracker.ts'

const PATIENCE = { timeout: 60_000, interval: 100 }

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'whiteboard-')))
let project: string
beforeAll(async () => {
  project = await installExample(folder, 'whiteboard')
  await promisify(execFile)(process.execPath, [join(ROOT, 'node_modules/.bin/tsc')], { cwd: project })
  await npm(project, ['run', 'build'])
}, 400_000)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const shapesOn = (page: Page): Promise<string[]> =>
  page.evaluate("[...document.querySelectorAll('.tl-shape')].map((shape) => shape.dataset.shapeId).sort()")

test.skipIf(CHROMIUM === undefined)(
  'two pages draw on through a kill of their host and through a deployment, and a newcomer sees it all',
  async () => {
    const net = await startProject(project, '.')
    const whole = () =>
      net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const errors: Error[] = []
    async function open() {
      const page = await browser.newPage({ viewport: { width: 900, height: 600 } })
      page.setDefaultTimeout(PATIENCE.timeout)
      page.on('pageerror', (error) => errors.push(error))
      await page.goto(net.front!.url)
      await page.getByTestId('tools.rectangle').waitFor()
      return page
    }
    const pages = [await open(), await open()]
    let drawn = 0
    /** Each page draws one rectangle, and that one stays selected. */
    async function draw() {
      for (const page of pages) {
        const x = 40 + 70 * (drawn % 8)
        const y = 100 + 70 * Math.floor(drawn / 8)
        drawn++
        await page.keyboard.press('r') // The button can be hidden in the toolbar's overflow menu.
        await page.mouse.move(x, y)
        await page.mouse.down()
        await page.mouse.move(x + 50, y + 50, { steps: 3 })
        await page.mouse.up()
      }
    }
    async function allShow(count: number) {
      for (const page of pages) await expect.poll(() => shapesOn(page), PATIENCE).toHaveLength(count)
      for (const page of pages) expect(await shapesOn(page)).toEqual(await shapesOn(pages[0]!))
    }
    await draw()
    await allShow(2)

    // What is drawn into a frozen host dies with it, so the pages have to send it again.
    await whole()
    const host = await net.hostOf('Board', 'ideas')
    net.freeze(host)
    await draw()
    await net.kill(host)
    await draw()
    await allShow(6)
    await pages[0]!.keyboard.press('Delete')
    await allShow(5)
    await net.start(host)
    await whole()

    await Promise.all([net.deploy(), draw().then(draw)])
    await draw()
    await allShow(11)

    // With all pages gone, the shapes can only come from the disks.
    const shapes = await shapesOn(pages[0]!)
    for (const page of pages) await page.close()
    await whole()
    await net.kill(await net.hostOf('Board', 'ideas'))
    const newcomer = await open()
    await expect.poll(() => shapesOn(newcomer), PATIENCE).toEqual(shapes)
    expect(errors).toEqual([])
  },
  400_000,
)

test('a change that could not be stored leaves the room, too', async () => {
  const mesh: { createNode: typeof createNode } = await import(
    join(project, 'node_modules/actor-mesh/dist/node/index.js')
  )
  const { Board } = await import(join(project, 'server.ts'))
  class Failing extends Board {
    onMessage(connection: unknown, text: string) {
      super.onMessage(connection, text)
      if (text.includes('unstorable')) throw new Error('the change cannot be stored')
    }
    stored() {
      return this.state
    }
  }
  const node = await mesh.createNode({
    dataDir: join(folder, 'data'),
    actors: { Board: Failing as typeof Board },
  })
  onTestFinished(async () => void (await node.leave()))
  const board = node.actor('Board', 'ideas')
  const stored = () => board.stored!() as Promise<{ schema: object; records: object }>
  async function addPage(name: string) {
    const { schema } = await stored()
    const socket = board.connect()
    const heard: unknown[] = []
    socket.subscribe((text) => heard.push(text))
    const send = (message: object) => socket.send(JSON.stringify(message))
    send({ type: 'connect', connectRequestId: name, schema, protocolVersion: 8, lastServerClock: 0 })
    const page = { id: `page:${name}`, typeName: 'page', name, index: 'a2', meta: {} }
    send({ type: 'push', clientClock: 0, diff: { [page.id]: ['put', page] } })
    return { socket, heard }
  }

  const failed = await addPage('unstorable')
  expect(await failed.socket.ended).toMatchObject({ code: 1011 })
  const { heard } = await addPage('good')
  await expect.poll(() => heard.join(), PATIENCE).toContain('push_result')
  expect(heard.join()).not.toContain('"put"')
  expect(Object.keys((await stored()).records)).toEqual(['page:good'])
})
