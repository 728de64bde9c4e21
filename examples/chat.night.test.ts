// The chat with real processes and a real browser. Skipped where there is no Chromium.

import { chromium, type Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { isWhole } from '../testnet/index.ts'
import { buildProjects, startProject } from './test-support/project.ts'

/** Runs in a page, and notes each list of messages that it ever shows. */
const RECORDER = `globalThis.shown = []
  new MutationObserver(() => {
    shown.push({ at: Date.now(), texts: [...document.querySelectorAll('li p')].map((p) => p.textContent) })
  }).observe(document.querySelector('main'), { childList: true, characterData: true, subtree: true })`

const shownBy = (page: Page) => page.evaluate<{ at: number; texts: string[] }[]>('shown')

test.skipIf(CHROMIUM === undefined)(
  'two pages chat while the host of their room is killed, and then the peer of one page',
  async ({ annotate }) => {
    const net = await startProject(await buildProjects(['chat'], onTestFinished), 'chat')
    const front = net.front!
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())

    const errors: Error[] = []
    async function join(name: string) {
      const page = await browser.newPage()
      page.on('pageerror', (error) => errors.push(error))
      await page.goto(front.url)
      await page.getByLabel('Your name').fill(name)
      await page.keyboard.press('Enter')
      await page.locator('.live').waitFor()
      await page.evaluate(RECORDER)
      return { name, page, said: [] as string[] }
    }
    const users = [await join('Ada'), await join('Bob')] as const
    const everybody = <T>(does: (user: (typeof users)[number]) => Promise<T>) => Promise.all(users.map(does))

    /** Nobody waits for an answer before the next message. */
    const talk = (count: number) =>
      everybody(async ({ name, page, said }) => {
        for (let left = count; left > 0; left--) {
          said.push(`${name} ${said.length}`)
          await page.getByLabel('Message').fill(said.at(-1)!)
          await page.keyboard.press('Enter')
        }
      })
    const allArrived = () =>
      everybody(async ({ page }) => {
        for (const { said } of users) await page.getByText(said.at(-1)!, { exact: true }).waitFor()
      })

    async function killWhileTalking(what: string, choose: (host: number) => number): Promise<number> {
      await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
      const victim = choose(await net.hostOf('Room', 'lobby'))
      await talk(5)
      const killedAt = Date.now()
      const next = users.map(({ name, said }) => `${name} ${said.length}`)
      await Promise.all([net.kill(victim), talk(10)])
      await allArrived()
      const times = await everybody(
        async ({ page }) =>
          (await shownBy(page)).find(({ texts }) => next.every((text) => texts.includes(text)))!.at,
      )
      await annotate(
        `${what}: both pages had the next messages ${Math.max(...times) - killedAt} ms after the kill`,
      )
      return victim
    }

    await talk(1)
    await allArrived()
    await net.start(await killWhileTalking('the host', (host) => host))
    await net.settled()
    await killWhileTalking(
      'the peer of a page',
      (host) => front.sockets.find((peer) => peer !== host) ?? host,
    )

    // The connections have outlived both kills.
    const [ada, bob] = users
    await ada.page.getByLabel('Message').fill('so')
    await bob.page.getByText('Ada is typing').waitFor()
    await ada.page.locator('header').getByTitle('Bob').waitFor()
    await ada.page.getByLabel('Message').fill('')
    await bob.page.getByText('Ada is typing').waitFor({ state: 'detached' })

    const stored = (await net.call(front.sockets[0]!, 'Room', 'lobby', 'view')) as {
      messages: { text: string }[]
    }
    const all = stored.messages.map(({ text }) => text)
    for (const { name, page, said } of users) {
      expect(all.filter((text) => text.startsWith(name))).toEqual(said)
      let length = 0
      for (const { texts } of await shownBy(page)) {
        length = Math.max(length, texts.length)
        expect(texts).toEqual(all.slice(0, length)) // never anything else, and never less than before
      }
      expect(length).toBe(all.length)
    }

    await bob.page.close()
    await ada.page.locator('header').getByTitle('Bob').waitFor({ state: 'detached' })
    expect(errors).toEqual([])
  },
  180_000, // it packs the package, and starts four peers and a browser
)
