// Real processes: upgrades peer by peer, with hosts that are killed during a migration, and upgrades and rollbacks
// under load.

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import type { Ack } from './ipc.ts'
import { createTestnet } from './testnet.ts'
import { isWhole, type PeerView } from './view.ts'

const module = (name: string): URL => new URL(`./test-support/${name}.ts`, import.meta.url)
/** Each has a mesh of its own: a start that ends two hosts in a row is quarantined [quarantine-is-a-pause]. */
const PLACES = ['migrate', 'onActivate'] as const

test.each(PLACES)(
  'an upgrade peer by peer, with hosts killed while they migrate: every state is there, migrated once (%s)',
  async (place) => {
    const dir = mkdtempSync(join(tmpdir(), 'mesh-upgrade-'))
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
    let actors = module('book-v1')
    const net = await createTestnet(3, { teardown: onTestFinished, peer: () => ({ actors: actors.href }) })
    const names = Array.from({ length: 9 }, (_, n) => `book-${n}`)
    const add = (name: string, line: string): Promise<unknown> => net.call(0, 'Book', name, 'add', [line])
    for (const line of ['first', 'second'])
      await Promise.all(names.map((name) => add(name, line === 'first' ? name : line)))

    actors = module('book-v2')
    actors.searchParams.set('dir', dir)
    writeFileSync(join(dir, `${place}.armed`), '')
    // A killed peer is started again, even if it was just starting.
    const isUp = async (views: readonly PeerView[]): Promise<boolean> => {
      for (const { number, state } of net.peers)
        if (state.kind === 'stopped') await net.start(number).catch(() => {})
      return views.every(({ seen }) => seen !== undefined && isWhole(seen))
    }
    const whole = (): Promise<unknown> => net.waitUntil('all are up, and every actor has its copies', isUp)
    for (const { number } of net.peers) {
      await net.peer(number).stop('close')
      await whole()
    }
    await net.waitUntil('a host was killed', async (views) => {
      await isUp(views)
      return existsSync(join(dir, `${place}.struck`))
    })
    await whole()
    const migrated = (name: string): readonly string[] => [`${name}!`, 'second!']
    for (const name of names) expect(await add(name, 'third')).toEqual([...migrated(name), 'third'])

    const host = await net.hostOf('Book', names[0]!)
    await net.kill(host)
    const other = net.peers.find(({ number }) => number !== host)!.number
    for (const name of names)
      expect(await net.call(other, 'Book', name, 'all')).toEqual({
        lines: [...migrated(name), 'third'],
        migrations: 1,
      })
  },
)

test('an upgrade under load, half-way and back: no call fails, is lost, or takes effect twice', async () => {
  const newer = new Set<number>()
  const acks: Ack[] = []
  const failures: string[] = []
  // The last peer only makes calls, and is never restarted.
  const peer = (number: number) => ({
    actors: module(newer.has(number) ? 'register-v2' : 'register-v1').href,
    host: number < 3,
    control: true,
  })
  const net = await createTestnet(4, {
    teardown: onTestFinished,
    peer,
    onLoad: (_index, report) => {
      acks.push(...report.acks)
      failures.push(...report.failures.map(({ code, token }) => `${token}: ${code}`))
    },
  })
  const names = Array.from({ length: 12 }, (_, n) => `register-${n}`)
  const load = { type: 'Register', method: 'add', names, perSecond: 60, prefix: 't', timeoutMs: 30_000 }
  await net.load(3, load)
  const whole = (): Promise<unknown> =>
    net.waitUntil('every actor has its copies', (views) =>
      views.every(({ seen }) => seen !== undefined && isWhole(seen)),
    )
  const change = async (number: number, isNewer: boolean): Promise<void> => {
    await net.leave(number)
    if (isNewer) newer.add(number)
    else newer.delete(number)
    await net.start(number)
    await whole()
  }
  for (const number of [0, 1]) await change(number, true)
  expect(await net.call(3, 'Register', names[0]!, 'count')).toBeGreaterThan(0) // some actors are migrated by now
  const back = () =>
    new ControlClient(net.peer(0).dir).send('POST /v1/migrate', { type: 'Register', to: 0, waitMs: 1000 })
  await expect
    .poll(back, { timeout: 60_000 })
    .toMatchObject({ hasEnded: true, status: { version: 0, phase: 'done' } })
  for (const number of [0, 1]) await change(number, false)
  await net.unload(3)

  expect(failures).toEqual([])
  for (const name of names) {
    const made = acks.filter((ack) => ack.name === name).map(({ token }) => token)
    expect(await net.call(3, 'Register', name, 'all')).toEqual(made)
  }
}, 200_000)
