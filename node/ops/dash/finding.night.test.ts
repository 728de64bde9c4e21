// The ways to an actor in a real browser: searches, warnings and addresses. Skipped where there is no Chromium.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'
import { Actor, createNode } from '../../index.ts'
import { CHROMIUM } from '../../test-support/chromium.ts'

/** For a browser on a busy machine. */
const PATIENCE = { timeout: 60_000 }
const MOMENT = '2027-01-05T23:30:00.123Z'

const released = Promise.withResolvers<void>()

class Cart extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

class Order extends Cart {
  hang(): Promise<void> {
    return released.promise
  }
}

describe.skipIf(CHROMIUM === undefined)('finding an actor', PATIENCE, () => {
  const directory = mkdtempSync(join(tmpdir(), 'dash-'))
  const wrong: string[] = []
  let node: MeshNode
  let browser: Browser
  let page: Page

  const see = (text: string | RegExp) => page.getByText(text).first().waitFor()
  const visit = (place: string) => page.goto(`${node.dashboard}#/${place}`)
  const expectRows = (names: readonly string[]) =>
    expect.poll(() => page.locator('tbody a').allTextContents(), PATIENCE).toEqual(names)
  const expectTitle = (text: string) =>
    expect.poll(() => page.locator('h1').textContent(), PATIENCE).toBe(text)
  const carts = Array.from({ length: 60 }, (_, n) => `n${100 + n}`)

  beforeAll(async () => {
    const logger = pino({ level: 'silent' })
    node = await createNode({ dataDir: directory, actors: { Cart, Order }, dashboard: true, logger })
    await Promise.all(carts.map((name) => node.actor(Cart, name).write('')))
    for (const name of ['hang', 'hang me/é', 'n1', '50% off?', 'Cart/x'])
      await node.actor(Order, name).write(MOMENT)
    browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'], ...PATIENCE })
    page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    page.on('pageerror', (error) => wrong.push(error.message))
  }, 120_000)
  afterEach(() => expect(wrong).toEqual([]))
  afterAll(async () => {
    released.resolve()
    await browser?.close()
    await node[CLOSE]()
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })

  test('a search covers all types, in pages, and the way back leads to the same page', async () => {
    const secondPage = [...carts.slice(50).map((name) => `Cart/${name}`), 'Order/n1']
    await visit('actors')
    await page.getByLabel('Name begins with').pressSequentially('n1')
    await expectRows(carts.slice(0, 50).map((name) => `Cart/${name}`))
    await page.getByRole('button', { name: 'Next page' }).click()
    await expectRows(secondPage)
    await page.getByRole('link', { name: 'Order/n1' }).click()
    await expectTitle('Order/n1')
    await page.goBack()
    await expectRows(secondPage)
    await page.reload()
    await expectRows(secondPage)
    expect(await page.getByLabel('Name begins with').inputValue()).toBe('n1')
    await page.getByRole('button', { name: 'Previous page' }).click()
    await see('Cart/n100')
  })

  test('a search within a type offers the others', async () => {
    await visit('actors/Cart')
    await page.getByLabel('Name begins with').fill('hang ')
    await page.getByRole('button', { name: 'Search all types' }).click()
    await expectRows(['Order/hang me/é'])
    await page.getByLabel('Type').selectOption('Order')
    await page.getByLabel('Name begins with').fill('Cart/')
    await expectRows(['Cart/x'])
  })

  test('a string that looks like a time stays as it is', async () => {
    await visit('actors/Order')
    await page.getByRole('cell', { name: MOMENT, exact: true }).first().waitFor()
  })

  test('any typed address shows something', async () => {
    for (const name of ['50% off?', 'hang me/é']) {
      await visit(`actors/Order/${name}`)
      await expectTitle(`Order/${name}`)
      await see('It answers')
    }
    await visit('actors/Order/%ff%')
    await see('There is no such actor.')
    for (const place of ['%', 'constructor']) {
      await visit('reports')
      await visit(place)
      await see('Calls per second')
    }
  })

  test('a history goes back to its first record', async () => {
    for (let n = 0; n < 45; n++) await node.actor(Cart, 'busy').write(`${n}`)
    await visit('actors/Cart/busy')
    const writes = page.getByRole('button', { name: 'write' })
    const older = page.getByRole('button', { name: 'Show older records' })
    for (const shown of [20, 40]) {
      await expect.poll(() => writes.count(), PATIENCE).toBe(shown)
      await older.click()
    }
    await older.waitFor({ state: 'detached' })
    await writes.nth(43).click()
    await see('"0" → "1"')
    await page.getByRole('button', { name: 'Show the newest' }).click()
    await expect.poll(() => writes.count(), PATIENCE).toBe(20)
  })

  test('the tabs fit into one line of a small phone', async () => {
    await page.setViewportSize({ width: 360, height: 740 })
    const boxes = await Promise.all((await page.locator('nav a').all()).map((tab) => tab.boundingBox()))
    expect(new Set(boxes.map((box) => `${box!.y} ${box!.height}`)).size).toBe(1)
    expect(boxes.at(-1)!.x + boxes.at(-1)!.width).toBeLessThan(360)
  })

  test('a warning leads to its actor, whatever the name is', async () => {
    const hanging = node.actor(Order, 'hang me/é').with({ timeoutMs: PATIENCE.timeout }).hang()
    await visit('')
    await page.locator('.warning a').click()
    await expectTitle('Order/hang me/é')
    await see('hang has been running')
    released.resolve()
    await hanging
  })
})
