import { expect, test } from 'vitest'
import { LinkQuality } from './link-quality.ts'
import { seededRandom } from './test-support/network.ts'

const after = (pings: string): LinkQuality => {
  const quality = new LinkQuality()
  for (const ping of pings) {
    if (ping === '-') quality.unanswered()
    else quality.answered(ping === '+')
  }
  return quality
}

test('three pings in a row without an answer: the link is silent; a late answer is one', () => {
  expect(after('---').isSilent).toBe(true)
  expect(after('--l-').isSilent).toBe(false)
})

test('a link that lost half of what went over it is bad until it has done well for a while', () => {
  expect(after('-+-+-+-+-').isBad).toBe(true)
  expect(after('---+++').isBad).toBe(true)
  expect(after('---++++++').isBad).toBe(false)
})

test('a lost ping in ten makes no bad link, however long it goes on', () => {
  const random = seededRandom(5)
  const quality = new LinkQuality()
  let bad = 0
  for (let ping = 0; ping < 10_000; ping++) {
    if (random() < 0.1) quality.unanswered()
    else quality.answered(true)
    if (quality.isBad) bad++
  }
  expect(bad / 10_000).toBeLessThan(0.02)
})
