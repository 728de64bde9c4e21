// The table of states in a real browser, through peers that may and may not read them. Skipped where there is no Chromium.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode, NodeOptions } from '../../api/node.ts'
import { Actor, createNode, index } from '../../index.ts'
import { CHROMIUM } from '../../test-support/chromium.ts'

/** For a browser on a busy machine. */
const PATIENCE = { timeout: 60_000 }
const HOSTILE = '<img src=x onerror=alert(1)>'

const awake = new Set<unknown>()
let starts = 0

class Card extends Actor<Record<string, unknown>> {
  static readonly options = { idleMs: 100 }
  static readonly indexes = { byRank: index((s) => s.rank && { key: s.rank }) }
  override state: Record<string, unknown> = {}
  protected override onActivate(): void {
    awake.add(this)
    starts++
  }
  protected override onDeactivate(): void {
    awake.delete(this)
  }
  set(fields: Record<string, unknown>): void {
    Object.assign(this.state, fields)
  }
}

class Scan extends Actor {
  override state = { pages: [] as Uint8Array[] }
  add(megabytes: number): void {
    this.state.pages.push(new Uint8Array(megabytes * 1e6))
  }
}

describe.skipIf(CHROMIUM === undefined)('the table of states', () => {
  const directory = mkdtempSync(join(tmpdir(), 'dash-'))
  const nodes: MeshNode[] = []
  const wrong: string[] = []
  let host: MeshNode
  let browser: Browser
  let page: Page

  async function start(name: string, options: Partial<NodeOptions>): Promise<MeshNode> {
    const logger = { warn() {}, debug() {}, info() {}, error() {}, fatal() {} }
    nodes.push(
      await createNode({
        dataDir: join(directory, name),
        name,
        dashboard: true,
        logger,
        keep: true,
        ...options,
      }),
    )
    return nodes.at(-1)!
  }
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor()
  const rows = async () =>
    Promise.all(
      (await page.locator('.actors tr').all()).map(async (row) =>
        (await row.locator('th, td').allTextContents()).join('|'),
      ),
    )

  beforeAll(async () => {
    host = await start('berlin', { actors: { Card, Scan } })
    await host.actor(Card, 'a').set({ rank: 2, tags: ['secret'] })
    await host.actor(Card, HOSTILE).set({ rank: 1, [HOSTILE]: HOSTILE })
    await host.transaction((tx) => tx.kv.put('key', 1), { idempotencyKey: 'once', name: 'put', args: [] })
    browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'], ...PATIENCE })
    page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    page.on('pageerror', (error) => wrong.push(error.message))
    page.on('dialog', (dialog) => wrong.push(`a script of a state ran: ${dialog.message()}`))
  }, 120_000)
  afterEach(() => expect(wrong).toEqual([]))
  afterAll(async () => {
    await browser?.close()
    await Promise.all(nodes.map((node) => node[CLOSE]()))
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })

  test(
    'shows fields as text, by name or by an index, wakes nobody, and follows changes',
    PATIENCE,
    async () => {
      await expect.poll(() => awake.size, PATIENCE).toBe(0)
      const startsBefore = starts
      await page.goto(`${host.dashboard}#/actors`)
      await page.getByRole('heading', { name: '2 actors' }).waitFor()
      expect(await page.getByLabel('Type').locator('option').allTextContents()).toEqual(['any type', 'Card'])
      await page.getByLabel('Type').selectOption('Card')
      await expect
        .poll(rows, PATIENCE)
        .toEqual([
          `Card|rank|${HOSTILE}|tags|Host|Replicas`,
          `${HOSTILE}|1|${HOSTILE}|–|berlin|`,
          'a|2|–|["secret"]|berlin|',
        ])
      expect(await page.locator('main img').count()).toBe(0)
      await page.getByLabel('Index', { exact: true }).selectOption('byRank')
      await page.getByLabel('Order').selectOption('descending')
      await expect
        .poll(rows, PATIENCE)
        .toEqual([`Card|key|rank|tags|${HOSTILE}`, 'a|2|2|["secret"]|–', `${HOSTILE}|1|1|–|${HOSTILE}`])
      expect(starts).toBe(startsBefore)
      await host.actor(Card, 'a').set({ tags: ['secret', 'new'] })
      await see('["secret", "new"]')
    },
  )

  test('thousands of fields fit on a phone', PATIENCE, async () => {
    const fields = Array.from({ length: 3000 }, (_, n) => [`field${n}`, 'wide '.repeat(50)])
    await host.actor(Card, 'wide').set(Object.fromEntries(fields))
    await page.setViewportSize({ width: 390, height: 800 })
    await page.getByLabel('Index', { exact: true }).selectOption('')
    await see('These are the first 30 fields')
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
  })

  test('a peer without the role says so, and shows names', PATIENCE, async () => {
    const invite = await host.admin.members.invite({ role: 'call' })
    const peer = await start('caller', { invite, host: false, keep: false })
    await page.goto(`${peer.dashboard}#/actors/Card`)
    await see(/Only names are shown: .*role/)
    await page.getByRole('link', { name: 'Card/a' }).waitFor()
    const body = JSON.stringify({ type: 'Card', names: ['a'] })
    const answer = await fetch(`${peer.dashboard}v1/state-table`, { method: 'POST', body })
    expect(await answer.json()).toEqual({ error: expect.anything() })
  })

  test('a state beyond what one read can carry hides no other', PATIENCE, async () => {
    for (const name of 'ac') await host.actor(Scan, name).add(name === 'a' ? 0.001 : 0.002)
    for (let n = 0; n < 2; n++) await host.actor(Scan, 'b').add(35)
    await page.goto(`${host.dashboard}#/actors/Scan`)
    await see('too large for a table')
    await see('[1,000 bytes]')
    await page.getByRole('button', { name: 'Read from here' }).click()
    await see('[2,000 bytes]')
  })
})
