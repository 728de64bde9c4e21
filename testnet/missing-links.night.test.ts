// The reports of real peers about links that are cut: of the two ends, of a third peer, and in the log.

import { expect, onTestFinished, test } from 'vitest'
import { inSentences } from '../node/ops/observe/link-sentences.ts'
import { canLosePackets } from './packets/available.ts'
import { createTestnet } from './testnet.ts'
import { answering } from './view.ts'

test('four peers in a row: a cut is relayed if a peer can, and else reported with its cause, until the repair', async () => {
  const warned: string[] = []
  const net = await createTestnet(4, {
    links: canLosePackets() ? 'packets' : true,
    teardown: onTestFinished,
    onEvent: (_, { event, detail }) => {
      if (event === 'warning' && detail.code === 'NO_LINK') warned.push(detail.text)
    },
  })
  const reported = (missing: number, relayed: number) =>
    net.waitUntil(`each peer tells of ${missing} missing and ${relayed} relayed links`, (views) =>
      answering(views).every(
        ({ seen: { status } }) =>
          status.missingLinks.length === missing && status.relayedLinks.length === relayed,
      ),
    )
  await reported(0, 0)
  // The row is 0, 2, 3, 1.
  net.links.set(0, 3, { cut: true })
  net.links.set(1, 2, { cut: true })
  await reported(0, 2)
  net.links.set(0, 1, { cut: true })
  const ofEnds = () => warned.filter((text) => /^peer-(0 .+ peer-1|1 .+ peer-0)/.test(text))
  await net.waitUntil('both have warned', () => ofEnds().length === 2)
  const texts = answering(await reported(1, 2)).map(({ seen }) => inSentences(seen.status.missingLinks))
  const ofOthers = [
    expect.stringMatching(/^peer-(0 .+ peer-1|1 .+ peer-0)\. "mesh doctor" on peer-[01] says why\./),
  ]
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
    ofOthers,
    ofOthers,
  ])
  net.links.healAll()
  await reported(0, 0)
  expect(ofEnds()).toHaveLength(2)
}, 90_000)
