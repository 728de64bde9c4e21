// A live query in a real browser, before real processes. Skipped where there is no Chromium.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { build } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { createTestnet, isWhole } from './index.ts'

const SOON = { timeout: 60_000 }

/** It has no code for faults, and notes each list that it ever shows. */
const PAGE = `<!doctype html><output></output><script type="module">
  import { createClient } from '/client.js'
  const client = createClient({ url: '/mesh' })
  globalThis.shown = []
  client.actor('Views', 'all').watch.shelf('news').subscribe(({ value, live }) => {
    if (value !== undefined && value !== shown.at(-1)) shown.push(value)
    document.querySelector('output').textContent = (live ? 'live: ' : 'stale: ') + value
  })
  globalThis.rename = (nick) => client.actor('Author', 'ada').rename(nick)
</script>`

test.skipIf(CHROMIUM === undefined)(
  'a renamed author changes in an open list, while each host in turn is killed',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'live-list-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const input = join(import.meta.dirname, '../node/web/client/index.ts')
    const { output } = await build({ input, platform: 'browser', write: false })
    writeFileSync(join(folder, 'client.js'), output[0].code)
    writeFileSync(join(folder, 'index.html'), PAGE)
    const actors = new URL('./test-support/blog-app.ts', import.meta.url).href
    const net = await createTestnet(3, { teardown: onTestFinished, actors, http: { page: folder } })
    await net.call(0, 'Author', 'ada', 'rename', ['Ada 0'])
    await net.call(0, 'Article', 'one', 'publish', ['news', 'ada'])

    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(net.front!.url)
    const lists: string[] = []
    const show = (n: number): Promise<void> => {
      lists.push(`one by Ada ${n}`)
      return expect.poll(() => page.textContent('output'), SOON).toBe(`live: ${lists.at(-1)}`)
    }
    await show(0)

    // So it loses the host of the list, that of the author, a replica of the index, and its gateway.
    for (const victim of [0, 1, 2]) {
      await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
      await Promise.all([net.kill(victim), page.evaluate(`rename('Ada ${victim + 1}')`)])
      await show(victim + 1)
      await net.start(victim)
    }
    expect([await page.evaluate('shown'), errors]).toEqual([lists, []])
  },
  240_000,
)
