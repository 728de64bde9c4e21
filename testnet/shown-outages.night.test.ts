// What the dashboard shows in a real browser while peers are killed and frozen. Skipped where there is no Chromium.

import { chromium } from 'playwright-core'
import { describe, expect, onTestFinished, test } from 'vitest'
import { serveDash } from '../node/ops/dash/serve-dash.ts'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { createTestnet } from './testnet.ts'

const PATIENCE = { timeout: 60_000, interval: 100 }
const NAMES = Array.from({ length: 12 }, (_, n) => `c${n}`)

/** The page is served through a peer that is not the head, if there is such a peer. */
async function openDashboard(peers: number) {
  const net = await createTestnet(peers, { teardown: onTestFinished, peer: () => ({ control: true }) })
  for (const name of NAMES) await net.call(0, 'Counter', name, 'increment')
  await net.settled()
  const through = ((await net.head()) + 1) % peers
  const options = { dataDir: net.peer(through).dir, changed() {} }
  const dash = await serveDash(options)
  onTestFinished(() => dash.close())
  const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  await page.goto(dash.url)
  await page.getByText(`${NAMES.length} actors with`).waitFor()
  const open = (view: string) => page.getByRole('link', { name: view, exact: true }).click()
  return { net, through, options, dash, page, open }
}

describe.skipIf(CHROMIUM === undefined)('the dashboard', { timeout: 240_000 }, () => {
  test('is red on every view while two of three peers are dead, and then leads to the report', async () => {
    const { net, through, page, open } = await openDashboard(3)
    const others = [0, 1, 2].filter((number) => number !== through)
    await Promise.all(others.map(net.kill))
    await page.locator('.verdict.bad').getByRole('heading', { name: '12 actors do not answer' }).waitFor()
    await page.getByText('The mesh has no head').waitFor()
    expect(await page.getByText('head', { exact: true }).count()).toBe(0)
    expect(await page.getByText('cannot spare').count()).toBe(0)
    for (const view of ['Workflows', 'Jobs', 'Peers', 'Reports', 'Actors']) {
      await open(view)
      await page.locator('header .bad', { hasText: '12 actors do not answer' }).waitFor()
    }
    await expect.poll(() => page.locator('td .badge.bad').count(), PATIENCE).toBe(NAMES.length)
    await page.getByRole('link', { name: 'Counter/c0' }).click()
    await page.locator('.verdict.bad').getByText('It does not answer now').waitFor()
    expect(await page.getByText('running', { exact: true }).count()).toBe(0)

    await Promise.all(others.map((number) => net.start(number)))
    await open('Overview')
    await page.locator('.verdict.bad').waitFor({ state: 'detached' })
    await page.getByRole('link', { name: 'Read the report' }).click()
    await page.getByText('was lost, and is back').first().waitFor()
    expect(await page.getByText('is dead').count()).toBe(0)
  })

  test('says on every view that it is out of date, and what to do', async () => {
    const { net, options, dash, page, open } = await openDashboard(1)
    const alert = page.getByRole('alert').filter({ hasText: 'This page is out of date' })
    await open('Actors')
    await page.getByRole('link', { name: 'Counter/c0' }).click()
    await page.getByText('live', { exact: true }).waitFor()
    await page.getByRole('heading', { name: 'It answers' }).waitFor()
    net.freeze(0)
    // The text is the page's own, so it has not waited for its request to fail.
    await alert.getByText('may be frozen').waitFor()
    await page.locator('.old').getByText('This is the last known state').waitFor()
    expect(await page.getByText('live', { exact: true }).count()).toBe(0)
    for (const view of ['Actors', 'Workflows', 'Jobs', 'Peers', 'Reports', 'Overview']) {
      await open(view)
      await page.locator('header').getByText('out of date').waitFor()
      await alert.waitFor()
    }
    net.thaw(0)
    await alert.waitFor({ state: 'detached' })

    await net.kill(0)
    await alert.getByText('with the command or service that ran it before').waitFor()
    dash.close()
    await alert.getByText('lost its connection').waitFor()
    const next = await serveDash({ ...options, port: Number(new URL(dash.url).port) })
    onTestFinished(() => next.close())
    await alert.getByText('Open the new address that "mesh dash" has printed').waitFor()
  })
})
