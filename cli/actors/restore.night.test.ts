// `mesh actors restore --at` on real processes.

import { expect, onTestFinished, test } from 'vitest'
import { createTestnet } from '../../testnet/testnet.ts'
import { cli } from '../test-support/run-cli.ts'

const ACCOUNTS = 10_000
const AT_ONCE = 250

test('a bad release spoils 10,000 actors and is rolled back; one command mends them, while other types keep their newer changes', async () => {
  let release = 'good'
  const net = await createTestnet(3, {
    teardown: onTestFinished,
    peer: () => ({
      actors: new URL(`../test-support/spoiling-release.ts?release=${release}`, import.meta.url).href,
      control: true,
    }),
  })
  const mesh = (line: string, on = 0) => cli([...line.split(' '), '--data-dir', net.peer(on).dir])
  const rollOut = async (next: string): Promise<void> => {
    release = next
    for (const { number } of net.peers) {
      await net.leave(number)
      await net.start(number)
      expect(await mesh('wait --for replicas-ok', number)).toMatchObject({ code: 0 })
    }
  }
  const payAll = async (cents: number): Promise<number> => {
    let sum = 0
    for (let from = 0; from < ACCOUNTS; from += AT_ONCE)
      sum += (await net.call(0, 'Payroll', 'all', 'pay', [from, AT_ONCE, cents])) as number
    return sum
  }

  await payAll(500)
  const at = new Date().toISOString()
  await rollOut('bad')
  expect(await payAll(1)).toBe(ACCOUNTS)
  await rollOut('good')
  // By force, because the payroll has called the accounts, and stays.
  const { code, out } = await mesh(`actors restore Account --at ${at} --force --yes --json`)
  expect([code, JSON.parse(out)]).toMatchObject([0, { changed: { count: ACCOUNTS }, failed: { count: 0 } }])
  expect(await net.call(0, 'Payroll', 'all', 'runs')).toBe((2 * ACCOUNTS) / AT_ONCE)
  const typo = await mesh(`actors restore Account/nobody --at ${at} --yes`)
  expect([typo.code, typo.out]).toEqual([1, expect.stringContaining('no such actor')])
  expect(await payAll(0)).toBe(500 * ACCOUNTS)
}, 600_000)
