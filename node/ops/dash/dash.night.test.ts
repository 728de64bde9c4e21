// The page in a real browser, against a real node. Skipped where there is no Chromium.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'
import { Actor, createNode, index, PoolWorker, type Workflow } from '../../index.ts'
import { CHROMIUM } from '../../test-support/chromium.ts'

/** For a browser on a busy machine. */
const PATIENCE = { timeout: 60_000 }

let stamps = 0
const thought = Promise.withResolvers<void>()

class Note extends Actor<{ text: string; edits: number }> {
  static readonly options = { retry: { attempts: 1 } }
  static readonly indexes = {
    byText: index((s) => ({ key: [s.text, s.edits], value: { letters: s.text.length } })),
  }
  override state = { text: '<img src=x onerror=alert(1)>\u001b[31m', edits: 0 }
  write(text: string): number {
    this.state.text = text
    return ++this.state.edits
  }
  remind(): void {
    this.schedule.after(3_600_000, this.fail)
  }
  async copy(): Promise<void> {
    await this.context.actor(Note, 'a').write(this.state.text)
    this.fail()
  }
  async stamp(): Promise<void> {
    if ((await this.context.once('stamp', () => ++stamps)) === 1) this.fail()
  }
  publish(): void {
    this.workflows.start('publish', this._publish)
  }
  async _publish(flow: Workflow): Promise<void> {
    await flow.step('print', ({ attempt }) => attempt > 1 || this.fail(), { attempts: 2, delayMs: 1 })
    await flow.until('approval', () => false, { timeoutMs: 3_600_000 })
  }
  think(): Promise<void> {
    return thought.promise
  }
  fail(): void {
    throw new RangeError('no <b>ink</b>')
  }
}

class Brittle extends Actor {
  static readonly options = { maxRestarts: 0 }
  static isBroken = false
  protected override onActivate(): void {
    if (Brittle.isBroken) throw new Error('no start')
  }
  touch(): void {}
}

class Printer extends PoolWorker {
  async work(text: string): Promise<string> {
    if (text.startsWith('<')) throw new RangeError('no <b>paper</b>')
    return text
  }
}

const directory = mkdtempSync(join(tmpdir(), 'dash-'))
let node: MeshNode
const changes: string[] = []

beforeAll(async () => {
  const logger = pino({ level: 'warn' }, { write: (line) => void changes.push(JSON.parse(line).msg) })
  node = await createNode({
    dataDir: join(directory, 'data'),
    name: 'berlin',
    archive: join(directory, 'archive'),
    release: 'example.com/shop/web:1.20.3',
    actors: { Note, Brittle, Printer },
    dashboard: true,
    logger,
  })
  await node.actor(Note, 'a').write('first')
  await node.actor(Note, 'b').write('<b>bold</b>')
}, 60_000)
afterAll(async () => {
  await node[CLOSE]()
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
})

const answer = async (path: string, options?: RequestInit) => {
  const response = await fetch(new URL(path, node.dashboard), options)
  return { status: response.status, text: await response.text() }
}

test('[dash-needs-token]: without its token, an address shows nothing', async () => {
  const page = new URL(node.dashboard!)
  for (const path of ['/', '/main.js', '/v1/status', `${page.pathname.slice(0, -2)}/`])
    expect((await answer(path)).status, path).toBe(403)
  expect((await answer('')).text).toContain('<title>actor-mesh</title>')
})

test('[dash-allows-listed-requests]: secrets and files cannot be asked for', async () => {
  for (const path of ['v1/invite', 'v1/backup', 'v1/leave', 'v1/kv/put'])
    expect((await answer(path, { method: 'POST' })).status, path).toBe(404)
  for (const path of ['..%2fserve-dash.ts', '.%2e/serve-dash.ts', 'lib/constructor', 'toString'])
    expect((await answer(path)).status, path).not.toBe(200)
})

test('[dash-is-same-origin]: another site gets nothing, even with the token', async () => {
  const statusWith = async (headers: Record<string, string>): Promise<number> =>
    (await once(get(`${node.dashboard}v1/status`, { headers }), 'response'))[0].resume().statusCode
  for (const host of ['example.com', 'localhost.example.com:80', '127.0.0.1.example.com'])
    expect(await statusWith({ host, origin: `http://${host}` }), host).toBe(403)
  for (const origin of ['http://example.com', 'http://127.0.0.1:1', 'null'])
    expect(await statusWith({ origin }), origin).toBe(403)
  expect(await statusWith({ host: 'localhost:8080', origin: 'http://localhost:8080' })).toBe(200)
})

describe.skipIf(CHROMIUM === undefined)('in a browser', () => {
  let browser: Browser
  let page: Page
  /** What went wrong on the page, and what it asked of other hosts. */
  const wrong: string[] = []

  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'], ...PATIENCE })
    page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    page.on('pageerror', (error) => wrong.push(error.message))
    page.on('dialog', (dialog) => wrong.push(`a script of a state ran: ${dialog.message()}`))
    page.on('request', (request) => {
      if (!request.url().startsWith(node.dashboard!) && !request.url().startsWith('data:'))
        wrong.push(request.url())
    })
    await page.goto(node.dashboard!)
  }, 120_000)
  afterAll(() => browser?.close())

  const see = (text: string) => page.getByText(text).first().waitFor()
  const open = (view: string) => page.getByRole('link', { name: view, exact: true }).click()
  /** `unroute` would pass on a request whose handler is still running, and that handler's `fulfill` would then throw. */
  const endRoutes = () => page.unrouteAll({ behavior: 'wait' })

  test('it shows the newest moment of the archive', PATIENCE, async () => {
    const archive = page.locator('section', { hasText: 'Newest restore point' }).last()
    await archive.getByText(/\d s ago/).waitFor()
    expect(await archive.textContent()).toContain(join(directory, 'archive'))
  })

  test('it shows what fails, live, and each view', PATIENCE, async () => {
    await see('2 actors with 1 replica')
    await see('Only berlin keeps replicas')
    // The only calls so far were made before the page was opened.
    expect(await page.getByText('peak').first().textContent()).toMatch(/[1-9]/)
    await node
      .actor(Note, 'a')
      .fail()
      .catch(() => {})
    await see('Note.fail')
    await see('RangeError')
    await see('Last on Note/a: no <b>ink</b>')
    await page.setViewportSize({ width: 390, height: 800 })
    await page.waitForFunction('document.documentElement.scrollWidth <= 390')
    await open('Peers')
    await see('berlin')
    await see('example…b:1.20.3')
    await open('Reports')
    await see('No peer was lost.')
    await open('Actors')
    await page.getByRole('link', { name: 'Note/a' }).click()
    await page.getByRole('region', { name: 'Recent errors' }).getByText('no <b>ink</b>').waitFor()
    await open('Actors')
    await page.getByRole('link', { name: 'Note/b' }).click()
    await see('"<b>bold</b>"')
    await page.getByText('live', { exact: true }).waitFor() // From now on, only the watch makes it read again.
    await node.actor(Note, 'b').write('<img src=x onerror=alert(1)>\u001b[31m')
    await node.actor(Note, 'b').remind()
    await see('"<img src=x onerror=alert(1)>\\u001b[31m"')
    await see('runs fail at')
    expect(wrong).toEqual([])
  })

  test('a method is called, and an older state restored after a question', PATIENCE, async () => {
    await open('Actors')
    await page.getByRole('link', { name: 'Note/a' }).click()
    await page.getByLabel('Method').fill('write')
    await page.getByLabel('Arguments').fill('"second"')
    await page.getByRole('button', { name: 'Call' }).click()
    await see('Call write("second") on Note/a?')
    await page
      .getByRole('button', { name: 'Yes' })
      .evaluate((yes: { click(): void }) => [yes.click(), yes.click()]) // a double click
    await see('text: "second"')
    const writes = page.getByRole('button', { name: 'write' })
    await writes.nth(1).waitFor()
    await writes.first().click()
    await see('"first" → "second"')
    await writes.nth(1).click()
    await page.getByRole('button', { name: 'Restore' }).click()
    await see('Give Note/a its state of record')
    expect(changes.filter((text) => text.includes('restore record'))).toEqual([])
    await page.getByRole('button', { name: 'Yes' }).click()
    await see('restored to record')
    await see('text: "first"')
    expect(changes.join()).toMatch(
      /call write of Note\/a.*restore record \d+ of Note\/a, asked from 127\.0\.0\.1/,
    )
    expect(changes.filter((text) => text.includes('call write'))).toHaveLength(1)
    expect(changes.join()).not.toMatch(/\bsecond\b/)
    expect(wrong).toEqual([])
  })

  test('long work is no fault', PATIENCE, async () => {
    const thinking = node.actor(Note, 'a').think()
    await open('Overview')
    await see('running think() for')
    expect(await page.getByText('do not answer').count()).toBe(0)
    await page.getByRole('link', { name: 'Note/a' }).last().click()
    await see('It is working')
    thought.resolve()
    await thinking
  })

  test('a workflow is a time line, with errors and what is due', PATIENCE, async () => {
    await node.actor(Note, 'b').publish()
    await open('Actors')
    await page.getByRole('link', { name: 'Note/b' }).click()
    await see('times out in')
    expect(await page.locator('.timeline li').allTextContents()).toEqual([
      expect.stringMatching(/^print step.*done .*2 attempts.*RangeError: no <b>ink<\/b>$/),
      expect.stringMatching(/^approval until.*waiting /),
    ])
    expect(wrong).toEqual([])
  })

  test('an actor with a call that is quarantined does not look healthy', PATIENCE, async () => {
    await page.route('**/v1/explain*', async (route) => {
      const explained = await node.admin.actors.explain('Note', 'b')
      await route.fulfill({ json: { ...explained, status: { ...explained.status, cause: 'quarantined' } } })
    })
    await open('Actors')
    await page.getByRole('link', { name: 'Note/b' }).click()
    await see('It answers, but a call is quarantined')
    await endRoutes()
    expect(wrong).toEqual([])
  })

  test('open workflows are counted, and lead to their actors', PATIENCE, async () => {
    await open('Workflows')
    await see('1 open workflow')
    await page.getByRole('button', { name: 'Note._publish' }).click()
    await see('until, waiting for')
    await page.getByRole('link', { name: 'Note/b' }).click()
    await see('Workflow "publish"')
    expect(wrong).toEqual([])
  })

  test(
    'dead letters are in the banner, have one row for each cause, and go after a question',
    PATIENCE,
    async () => {
      for (let n = 0; n < 12; n++) await node.actor('Note', 'a').send.fail!()
      await open('Overview')
      await page.locator('.verdict.warn').getByText('12 dead letters need a decision').waitFor()
      const row = page.locator('.cause')
      await row.getByText('12', { exact: true }).waitFor()
      await row.getByText('RangeError: no <b>ink</b>').click()
      await row.getByText('send from the app').nth(4).waitFor()
      await page.setViewportSize({ width: 391, height: 800 })
      await page.waitForFunction('document.documentElement.scrollWidth <= 391')
      await row.getByRole('button', { name: 'Retry all' }).click()
      await page.getByRole('button', { name: 'Yes' }).click()
      await see('with the ID 13 lists') // All have failed again.
      await row.getByText('12', { exact: true }).waitFor()
      await row.getByRole('button', { name: 'Drop all' }).click()
      await page.getByRole('button', { name: 'Yes' }).click()
      await row.waitFor({ state: 'detached' })
      expect(changes.findLast((text) => text.startsWith('dashboard'))).toMatch(
        /drop dead letters 13,[\d,]+ and 2 more, asked from/,
      )
      expect(await node.admin.deadLetters.list()).toEqual([])
      expect(wrong).toEqual([])
    },
  )

  test(
    'a dead letter whose retry repeats a write is retried only after a question that names it',
    PATIENCE,
    async () => {
      const letterIds = async () => (await node.admin.deadLetters.list()).map(({ id }) => id)
      await node.actor(Note, 'a').send.fail()
      await node.actor(Note, 'original').send.copy()
      await open('Overview')
      await page.getByRole('button', { name: 'Retry everything' }).click()
      await page.getByRole('button', { name: 'Yes' }).click()
      await page
        .getByRole('alert')
        .getByText(/1 dead letter retried, and 1 left.*repeat Note\/a\.write/)
        .waitFor()
      await page.getByRole('button', { name: 'No', exact: true }).click()
      const { id } = (await node.admin.deadLetters.list()).find(({ repeats }) => repeats)!
      await page.getByRole('button', { name: 'Retry anyway' }).click()
      await see('unless you have undone them: Note/a.write')
      await page.getByRole('button', { name: 'Yes' }).click()
      await expect.poll(letterIds).not.toContain(id)
      await expect.poll(letterIds).toHaveLength(2)
      await node.admin.deadLetters.drop(await letterIds())
    },
  )

  test('a dead letter that goes on from a once can be retried anew', PATIENCE, async () => {
    await node.actor(Note, 'a').send.stamp()
    await open('Overview')
    await page.getByRole('button', { name: 'Retry anew' }).click()
    await see('runs again, up to once("stamp")')
    await page.getByRole('button', { name: 'Yes' }).click()
    await expect.poll(() => stamps).toBe(2)
    expect(await node.admin.deadLetters.list()).toEqual([])
  })

  test('actors come in pages, and are found by the beginning of their names', PATIENCE, async () => {
    await Promise.all(Array.from({ length: 60 }, (_, n) => node.actor(Note, `n${150 + n}`).write('')))
    await node.deleteActor('Note', 'n205', { keepName: true })
    const shown = () => page.locator('tbody a').allTextContents()
    await open('Actors')
    await page.getByRole('button', { name: 'Next page' }).click()
    await see('n209')
    expect(await shown()).not.toContain('a')
    await page.getByLabel('Status').selectOption('stopped')
    await expect.poll(shown, PATIENCE).toEqual(['n205'])
    await page.getByLabel('Status').selectOption('')
    await page.getByLabel('Name begins with').pressSequentially('n207')
    await expect.poll(shown, PATIENCE).toEqual(['n207'])
    await page.getByLabel('Type').selectOption('')
    for (const [text, link] of [
      ['n208', 'Note/n208'],
      ['Note/n209', 'n209'],
    ] as const) {
      await page.getByLabel('Name begins with').fill(text)
      await expect.poll(shown, PATIENCE).toEqual([link])
    }
    await page.goto(`${node.dashboard}#/actors/Note/nobody`)
    await see('There is no such actor.')
    expect(wrong).toEqual([])
  })

  test('an index shows its progress, and then its columns', PATIENCE, async () => {
    for (const name of ['x', 'y', 'y']) await node.actor(Note, name).write('<b>, too')
    const json = { ready: false, progress: 0.4, rows: 1234, why: 'it is being built, and has read 40 %' }
    await page.route('**/v1/index/status', (route) => route.fulfill({ json }))
    await open('Actors')
    await page.getByLabel('Type').selectOption('Note')
    await page.getByLabel('Index', { exact: true }).selectOption('byText')
    await see('has read 40 %. It has 1,234 rows so far.')
    await endRoutes()
    await page.getByLabel('Order').selectOption('descending')
    await page.getByLabel('Key begins with').fill('"<b>, too"')
    const cells = async () => (await page.locator('.actors :is(th, td)').allTextContents()).join('|')
    await expect
      .poll(cells, PATIENCE)
      .toBe('Note|key 1|key 2|letters|text|edits|y|<b>, too|2|8|<b>, too|2|x|<b>, too|1|8|<b>, too|1')
    expect(wrong).toEqual([])
  })

  test('a migration shows its progress, and one that fails broadly is red', PATIENCE, async () => {
    const migration = { type: 'Note', version: 2, phase: 'running', progress: 0.4, converted: 7, failed: 3 }
    const index = { title: 'Note.indexes.byText', peer: { name: 'paris' }, text: 'it fails for 3 actors' }
    await open('Overview')
    expect(await page.getByText('Migrations and indexes').count()).toBe(0)
    await page.route('**/v1/status', (route) =>
      route.fulfill({ json: { ...node.admin.status(), migrations: [{ ...migration, failsBroadly: true }] } }),
    )
    await page.route('**/v1/metrics', async (route) =>
      route.fulfill({ json: (await node.admin.metrics()).map((peer) => ({ ...peer, indexes: [index] })) }),
    )
    await page.locator('.verdict.bad').getByText('A migration fails for many states').waitFor()
    expect(await page.getByLabel('Migration of Note').getAttribute('value')).toBe('0.4')
    await see('7 states converted, 3 failed.')
    await see('Note.indexes.byText on paris')
    await endRoutes()
    await page.locator('.verdict.bad').waitFor({ state: 'detached' })
    expect(wrong).toEqual([])
  })

  test('a halted actor makes the banner red, until it is deleted', PATIENCE, async () => {
    await node.actor(Brittle, 'a').touch()
    Brittle.isBroken = true
    await node.admin.actors.restart(Brittle, 'a').catch(() => {})
    await expect(node.actor(Brittle, 'a').touch()).rejects.toThrow('halted')
    await open('Overview')
    await page.locator('.verdict.bad').getByText('1 actor does not answer').waitFor()
    await page.locator('li', { hasText: 'Brittle/a' }).getByText('no start').waitFor()
    await node.deleteActor(Brittle, 'a')
    await page.locator('.verdict.bad').waitFor({ state: 'detached' })
    expect(wrong).toEqual([])
  })

  test('it shows the progress and the failed inputs of a job, and cancels the job', PATIENCE, async () => {
    const name = '<i>march</i>'
    await node.admin.pools.submit('Printer', name, ['a', '<hr>', 'c'], { workers: 2, hasMore: true })
    await open('Overview')
    await see('2 of 3+ done')
    await open('Jobs')
    await see('needs inputs')
    expect(await page.getByRole('progressbar', { name }).getAttribute('aria-valuenow')).toBe('3')
    await page.getByText('1 failed input').click()
    await see("failed on input 1 ('<hr>'): no <b>paper</b>")
    await page.getByRole('button', { name: 'Cancel' }).click()
    await page.getByRole('button', { name: 'Yes' }).click()
    await see('0 running jobs')
    expect(changes).toContain(`dashboard: cancel the job ${name}, asked from 127.0.0.1`)
    expect(wrong).toEqual([])
  })

  test('a loss accounts for every actor', PATIENCE, async () => {
    const shards = [
      { shard: 'Note/gone', count: 1, outcome: 'lost', detail: 'no <b>copy</b> was left' },
      { shard: 'Note shard 3', count: 1, outcome: 'recovered', detail: `on ${node.peerId}` },
      { shard: 'Note shard 7', count: 40, outcome: 'recovered', detail: 'elsewhere' },
    ]
    const json = [
      { id: 1, kind: 'lost', at: 0, boot: `${node.peerId}/1`, cause: 'its peer is dead', shards, more: 300 },
    ]
    await page.route('**/v1/reports', (route) => route.fulfill({ json }))
    await open('Reports')
    await see('berlin was lost, and is back')
    await see('The peer had stopped answering.')
    await page.getByText('1 actor lost').click()
    await see('no <b>copy</b> was left; now deleted')
    await page.getByText('41 actors recovered').click()
    await see('40 actors of Note shard 7')
    await see('1 actor of Note shard 3 on berlin')
    await see('300 more actors recovered')
    expect(wrong).toEqual([])
  })
})
