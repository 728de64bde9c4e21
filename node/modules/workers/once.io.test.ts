// The peer stores the outside effects of a method whose worker ends [trail-before-outside], [once-answer-is-durable].

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { createNode } from '../../on-demand.ts'
import { Ticker, Till } from './test-support/paying.ts'

test('a new worker and a retry get the answers of once, and those from before the key was read', async () => {
  const root = mkdtempSync(join(tmpdir(), 'once-'))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  const node = await createNode({ dataDir: join(root, 'data'), actors: { Ticker, Till } })
  onTestFinished(() => node[CLOSE]())
  const file = join(root, 'effects')
  const tills = [node.actor(Till, 'once'), node.actor(Till, 'key')] as const
  const tickers = [node.actor(Ticker, 'a'), node.actor(Ticker, 'b'), node.actor(Ticker, 'd')]
  await Promise.all([...tills, ...tickers].map((actor) => actor.open()))
  const [paid, price] = await Promise.all([tills[0].payOnce(file), tills[1].payWithKey(join(root, 'keys'))])
  expect(paid).toEqual({ refusal: expect.stringContaining('inside once("ask")'), price: 40, next: 50 })
  const lines = readFileSync(file, 'utf8').trim().split('\n')
  expect(lines).toEqual(['ask', expect.stringMatching(/^pay 40 /), lines[1]])
  expect(price).toBe(40)

  // [retry-goes-on-after-once]
  const retried = () => tills[0].with({ idempotencyKey: 'order' }).payAndMail(join(root, 'retries'))
  expect(await retried().catch(retried).catch(retried)).toBe(40)
  const effects = readFileSync(join(root, 'retries'), 'utf8').trim().split('\n')
  expect(effects).toEqual([expect.stringMatching(/^pay 40 /), effects[0], 'mail', 'print', 'print'])
}, 90_000)
