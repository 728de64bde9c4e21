// Real processes with failing or slow disks: acknowledged changes survive, and other peers continue.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createTestnet, type Testnet } from '../testnet.ts'
import { canFillDisk } from './full.ts'
import { slowDisk } from './slow.ts'

const TOKENS = 60
const tokens = Array.from({ length: TOKENS }, (_, n) => `t${n}`)

async function hostAndCaller(net: Testnet): Promise<readonly [host: number, caller: number]> {
  await net.call(0, 'Ledger', 'a', 'tokens')
  const host = await net.hostOf('Ledger', 'a')
  return [host, net.peers.find(({ number }) => number !== host)!.number]
}

/** Makes one call after the other. `between` runs in the middle. */
async function addAll(net: Testnet, caller: number, between: () => Promise<void> | void): Promise<void> {
  for (const [n, token] of tokens.entries()) {
    if (n === TOKENS / 2) await between()
    await net.call(caller, 'Ledger', 'a', 'add', [token])
  }
}

async function allAgree(net: Testnet): Promise<void> {
  for (const { number } of net.peers) expect(await net.call(number, 'Ledger', 'a', 'tokens')).toEqual(tokens)
}

test.skipIf(!canFillDisk()).each([0, 5000])(
  "the host's disk is full after %i bytes more: it stops, its actors go on, and it comes back with what it had",
  async (spare) => {
    const warnings: string[] = []
    const net = await createTestnet(3, {
      teardown: onTestFinished,
      onEvent: (_, { event, detail }) => void (event === 'warning' && warnings.push(detail.text)),
    })
    const [host, caller] = await hostAndCaller(net)
    await addAll(net, caller, () => net.fillDisk(host, spare))
    await net.waitUntil('its process has ended', () => net.peer(host).state.kind === 'stopped')
    expect(
      warnings.filter((text) => /^this peer stops: .+ Free disk space or repair the disk/.test(text)),
    ).toHaveLength(1)
    await net.noticed(host)
    expect(await net.hostOf('Ledger', 'a')).not.toBe(host)
    await net.start(host)
    await net.settled()
    await allAgree(net)
  },
)

test("a replica's disk is slow: calls continue at the speed of the others", async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  const [host, caller] = await hostAndCaller(net)
  const replica = net.peers.find(({ number }) => number !== host && number !== caller)!.number
  await addAll(net, caller, () => net.slowDisk(replica, 1000))
  await net.slowDisk(host, 300)
  await net.kill(caller)
  // A new head has to wait for the promises of the slow disks, and succeeds.
  await net.noticed(caller)
  await net.start(caller)
  await net.settled()
  await allAgree(net)
  for (const peer of [replica, host]) await net.slowDisk(peer, 0)
})

test("the host's disk hangs: it names the disk and ends, and its actors go on", async () => {
  const net = await createTestnet(3, {
    teardown: onTestFinished,
    peer: () => ({ settings: { diskTimeoutMs: 4000 } }),
  })
  const [host, caller] = await hostAndCaller(net)
  await addAll(net, caller, () => net.slowDisk(host, 1e9))
  // Something has to wait for a sync.
  const creating = net.createActor(caller, 'Ledger', 'b')
  await net.waitUntil('its process has ended', () => net.peer(host).state.kind === 'stopped')
  expect(readFileSync(net.peer(host).logFile, 'utf8')).toContain(
    `The disk of ${net.peer(host).dir}/store hangs`,
  )
  await creating
  await net.start(host)
  await net.settled()
  await allAgree(net)
})

test('a slow disk has the requested delay, and its usual speed afterwards', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'slow-disk-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const file = await open(join(dir, 'file'), 'w')
  onTestFinished(() => file.close())
  const took = async (sync: () => Promise<void>): Promise<number> => {
    const began = performance.now()
    await sync()
    return performance.now() - began
  }
  await slowDisk(400)
  for (const sync of [() => file.sync(), () => file.datasync()]) expect(await took(sync)).toBeGreaterThan(395)
  await slowDisk(0)
  expect(await took(() => file.sync())).toBeLessThan(395)
})
