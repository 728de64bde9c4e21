// The reports of real peers about a missing link: of the two peers, of a third one, and in the log.

import { expect, onTestFinished, test } from 'vitest'
import { inSentences } from '../node/observe/link-sentences.ts'
import { canLosePackets } from './packets/available.ts'
import { createTestnet } from './testnet.ts'
import { answering } from './view.ts'

test('a cut between two peers: all three report it, the two know why and warn once, and the report ends with the repair', async () => {
  const warned: string[] = []
  const net = await createTestnet(3, {
    links: canLosePackets() ? 'packets' : true,
    teardown: onTestFinished,
    onEvent: (index, { event, detail }) => {
      if (event === 'warning' && detail.code === 'NO_LINK') warned.push(`${index}: ${detail.text}`)
    },
  })
  const missing = (count: number) =>
    net.waitUntil(`each peer tells of ${count} missing links`, (views) =>
      answering(views).every(({ seen }) => seen.status.missingLinks.length === count),
    )
  await missing(0)
  net.links.set(0, 1, { cut: true })
  await missing(1)
  await net.waitUntil('both have warned', () => warned.length === 2)
  const texts = answering(await missing(1)).map(({ seen }) => inSentences(seen.status.missingLinks))
  expect(texts).toEqual([
    [
      expect.stringMatching(
        /^peer-0 has no working link to peer-1 \(.+:\d+: (nothing answers there|no answer)\)\. /,
      ),
    ],
    [
      expect.stringMatching(
        /^peer-1 has no working link to peer-0 \(.+:\d+: (nothing answers there|no answer)\)\. /,
      ),
    ],
    [expect.stringMatching(/^peer-(0 .+ peer-1|1 .+ peer-0)\. "mesh doctor" on peer-[01] says why\./)],
  ])
  net.links.healAll()
  await missing(0)
  expect(warned.sort()).toEqual([
    expect.stringMatching(/^0: peer-0 .+ peer-1/),
    expect.stringMatching(/^1: peer-1 .+ peer-0/),
  ])
}, 90_000)
