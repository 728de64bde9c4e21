// What people see of a transfer over a slow link: in `explain`, and in a real browser if there is a Chromium.

import { chromium } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import { serveDash } from '../node/ops/dash/serve-dash.ts'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { SlowNet } from './test-support/slow-net.ts'

const MBIT = 125_000
const PATIENCE = { timeout: 60_000, interval: 250 }

test('explain follows a transfer whose host is an attached process, and then the replica that catches up', async () => {
  const slow = await SlowNet.start({ processes: 2, peer: () => ({ control: true }) })
  const control = new ControlClient(slow.net.peer(0).dir)
  const explain = (name: string) => control.send('POST /v1/explain', { type: 'Files', name })
  let name = 'large'
  for (let n = 0; (await explain(name)).status.process === undefined; n++) {
    name = `other-${n}`
    await slow.net.call(0, 'Files', name, 'count')
  }
  const host = await slow.net.hostOf('Files', name)
  const faster = (host + 1) % 3
  const slower = (host + 2) % 3
  slow.limit(8 * MBIT)
  slow.links.update([{ from: host, to: slower, change: { bytesPerSecond: 4 * MBIT } }])
  const training = slow.net.call(0, 'Files', name, 'train', [12e6], 100_000)

  await expect.poll(async () => (await explain(name)).transfer?.doneBytes, PATIENCE).toBeGreaterThan(8e6)
  const { sentences, advice, transfer } = await explain(name)
  expect(sentences[0]).toMatch(
    /MB of 12 MB are done after \d+ s, at [\d.]+ MB\/s\. The transfer waits for the replica/,
  )
  expect(advice.join()).not.toMatch(/hangs|Look for/)
  expect(transfer?.waitsFor).toEqual([`peer-${faster}`])
  for (const { number } of slow.net.peers)
    expect((await slow.net.status(number)).status.warnings.join()).not.toMatch(
      /waiting for its replicas|hangs/,
    )

  await training
  const after = await explain(name)
  expect(after.transfer).toBeUndefined()
  expect(after.answers).toBe(true)
  expect(after.sentences.join()).toContain(`peer-${slower} still lacks`)
  await expect
    .poll(async () => (await explain(name)).sentences.join(), PATIENCE)
    .toContain('It has complete replicas')
})

test.skipIf(CHROMIUM === undefined)(
  'the page of an actor shows its transfer, until that is over',
  async () => {
    const slow = await SlowNet.start({ peer: () => ({ control: true }) })
    const dash = await serveDash({
      dataDir: slow.net.peer((await slow.host()) === 0 ? 1 : 0).dir,
      changed() {},
    })
    onTestFinished(() => dash.close())
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    await page.goto(`${dash.url}#/actors/Files/large`)
    await page.getByRole('heading', { name: 'It answers' }).waitFor()

    slow.limit(8 * MBIT)
    const training = slow.call(0, 'train', 12e6)
    const bar = page.getByLabel('Progress of the transfer')
    await bar.waitFor()
    await page.getByRole('heading', { name: 'It is working' }).waitFor()
    await page.getByText(/MB of 12 MB are done .* waits for the replicas? on peer-/).waitFor()
    await training
    await bar.waitFor({ state: 'detached' })
  },
)
