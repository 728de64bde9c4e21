// What an operator sees of a migration, and does about it: on real processes, and on a fake node for the course of a long one.

import { expect, onTestFinished, test } from 'vitest'
import type { MigrationStatus } from '../../mesh/registry/migrations.ts'
import { ReservedPorts } from '../../node/peer/platform/reserved-ports.ts'
import { createTestnet } from '../../testnet/testnet.ts'
import { cli, fakeNode, startCli } from '../test-support/run-cli.ts'

type Release = 'euros' | 'lower case' | 'broken' | 'cents'

const PATIENCE = { timeout: 30_000, interval: 200 }
const ACCOUNTS = 30
const flat = (text: string): string => text.replace(/\s+/g, ' ')

/** Accounts `a0`, `a1`, … with as many euros. The peers after the hosts only call. */
async function stage(hosts: number, others = 0) {
  const reserved = new ReservedPorts()
  onTestFinished(() => reserved.free())
  const ports = await reserved.takeMany(hosts + others)
  const releases = new Map<number, Release>()
  const net = await createTestnet(hosts + others, {
    teardown: onTestFinished,
    peer: (index) => ({
      actors: new URL(
        `../test-support/account-releases.ts?release=${releases.get(index) ?? 'euros'}`,
        import.meta.url,
      ).href,
      host: index < hosts,
      keep: index < hosts,
      control: true,
      metrics: `${ports[index]}`,
    }),
  })
  const open = (name: string, email: string | null, euros: number) =>
    net.call(0, 'Account', name, 'open', [email, euros])
  await Promise.all(Array.from({ length: ACCOUNTS }, (_, n) => open(`a${n}`, `${n}@example.com`, n)))
  const mesh = async (on: number, line: string) => {
    const { code, out, err } = await cli([...line.split(' '), '--data-dir', net.peer(on).dir])
    return { code, out: flat(out), err: flat(err) }
  }
  const page = async (on: number, path: string) =>
    (await fetch(`http://127.0.0.1:${ports[on]}/${path}`)).text()
  const replace = async (index: number, release: Release): Promise<void> => {
    await net.leave(index)
    releases.set(index, release)
    await net.start(index)
  }
  const rollOut = async (release: Release): Promise<void> => {
    for (let index = 0; index < hosts; index++) {
      await replace(index, release)
      expect(await mesh(index, 'wait --for replicas-ok')).toMatchObject({ code: 0, err: '' })
      if (hosts > 1) await expect.poll(() => page(index, 'readyz'), PATIENCE).toBe('ok\n')
    }
  }
  const status = async (on = 0) => (await mesh(on, 'status')).out
  const balance = (name: string) => net.call(0, 'Account', name, 'balance')
  return { open, mesh, page, replace, rollOut, status, balance }
}

test('a broken release stops at the first of three hosts, one bad state stops nothing, and there is a way back', async () => {
  const { open, mesh, page, replace, rollOut, status, balance } = await stage(3)
  await open('debtor', 'debtor@example.com', -1)
  expect(await mesh(0, 'wait --for migrated,replicas-ok')).toMatchObject({ code: 0 })
  await expect.poll(() => status(), PATIENCE).not.toMatch(/migration|index|warning/)

  await replace(2, 'broken')
  const why = /its class Account fails for 31 of 31 stored states.*no such amount/
  await expect.poll(() => page(2, 'readyz'), PATIENCE).toMatch(why)
  expect(await mesh(2, 'wait --for replicas-ok --timeout 1s')).toMatchObject({
    code: 10,
    err: expect.stringMatching(why),
  })
  await expect.poll(() => page(2, 'servingz'), PATIENCE).toBe('ok\n')
  expect(await page(2, 'metrics')).toMatch(/^actor_mesh_release_failing\{.*"Account".*\} 1$/m)
  expect(await status()).toContain('warning: do not roll out the release of')
  expect(await balance('a7')).toBe('7 euros')

  await rollOut('cents') // The broken host is the last one to be replaced.
  expect(await mesh(1, 'actors migrate Account')).toMatchObject({
    code: 1,
    out: expect.stringMatching(
      /^Account to version 1: ended, all converted but 1 state that failed Account\/debtor: .*no such amount/,
    ),
  })
  expect((await mesh(0, 'actors migrate')).out).toMatch(/Account 1 failed 100 % \d+ 1 $/)
  expect(await balance('a7')).toBe('700 cents')
  expect(await status()).toMatch(
    /migration Account to version 1.* warning: 1 state of Account cannot be brought/,
  )
  expect(await status()).not.toMatch(/does not start|seems broken|do not roll out/)
  expect((await mesh(0, 'explain Account/debtor')).out).toMatch(/cannot be converted.*mesh import/)
  expect((await mesh(0, 'actors')).out).toMatch(/debtor.* waiting .*no such amount/)
  const metrics = await page(0, 'metrics')
  expect(metrics).toMatch(/^actor_mesh_migration_failed\{.*\} 1$/m)
  expect(metrics).toMatch(/^actor_mesh_release_failing\{.*\} 0$/m)
  expect(metrics).toMatch(/^actor_mesh_registry_actors\{.*"waiting".*\} 0$/m)
  expect((await mesh(0, 'wait --for migrated --timeout 200ms')).code).toBe(10)

  expect(await mesh(1, 'actors migrate Account --to 0 --yes')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/back to version 0: done, \d+ states.* Now replace the remaining hosts/),
  })
  await rollOut('euros')
  expect([await balance('a7'), await balance('debtor')]).toEqual(['7 euros', '-1 euros'])
  expect(await mesh(0, 'wait --for migrated')).toMatchObject({ code: 0 })
  await expect.poll(() => status(), PATIENCE).not.toMatch(/migration|index|warning/)
}, 300_000)

test('on one peer, the way back can be taken, undone and taken again', async () => {
  const { mesh, rollOut, status, balance } = await stage(1)
  await rollOut('cents')
  expect(await mesh(0, 'wait --for migrated')).toMatchObject({ code: 0 })
  expect(JSON.parse((await mesh(0, 'actors migrate Account --json')).out)).toMatchObject({
    phase: 'done',
    failed: 0, // `converted` leaves out the states that the index has met before the pass.
    indexes: [],
  })
  for (const wrong of ['Account --to 0', 'Account --to 2 --yes', '--to 0 --yes'])
    expect((await mesh(0, `actors migrate ${wrong}`)).code, wrong).toBe(2)
  expect(await mesh(0, 'actors migrate Acount')).toMatchObject({
    code: 1,
    err: expect.stringContaining('Acount'),
  })

  expect(await mesh(0, 'actors migrate Account --to 0 --yes')).toMatchObject({ code: 0 })
  expect(await status()).toMatch(/warning: all calls of Account wait.* "mesh actors migrate Account --to 1"/)
  expect(await mesh(0, 'actors migrate Account --to 1 --yes')).toMatchObject({ code: 0 })
  expect(await balance('a7')).toBe('700 cents')

  expect(await mesh(0, 'actors migrate Account --to 0 --yes')).toMatchObject({ code: 0 })
  await rollOut('euros')
  expect(await balance('a7')).toBe('7 euros')
  await expect.poll(() => status(), PATIENCE).not.toMatch(/migration|index|warning/)
}, 200_000)

test('an index that fails is named by every peer, and stops a roll-out only if it fails for many', async () => {
  const { open, mesh, page, replace, status } = await stage(1, 1)
  for (const guest of ['guest-1', 'guest-2', 'guest-3', 'guest-4']) await open(guest, null, 0)
  await replace(0, 'lower case')
  await expect
    .poll(() => status(1), PATIENCE)
    .toMatch(/index Account.indexes.email on \S+: it fails for 4 actors, first Account\/guest-1: /)
  expect(await status(1)).toContain('so the release seems broken')
  await expect
    .poll(() => mesh(0, 'wait --for replicas-ok --timeout 200ms'), PATIENCE)
    .toMatchObject({ err: expect.stringContaining('its class Account fails for 4 of 4') })

  for (const guest of ['guest-1', 'guest-2', 'guest-3']) await mesh(0, `actors delete Account/${guest} --yes`)
  await expect.poll(() => status(1), PATIENCE).toMatch(/it fails for 1 actor, first Account\/guest-4: /)
  expect(await mesh(0, 'wait --for replicas-ok')).toMatchObject({ code: 0 })
  expect(await status(1)).not.toMatch(/seems broken|do not roll out/)
  expect(await page(0, 'metrics')).toMatch(/^actor_mesh_index_failed\{.*\} 1$/m)
  expect(await mesh(1, 'actors find Account email --count')).toMatchObject({
    out: '',
    err: expect.stringMatching(/^note: the index fails for 1 actor.*guest-4.*a count could be wrong/),
  })
  expect(await mesh(0, 'actors migrate Account')).toMatchObject({
    code: 1,
    out: expect.stringContaining('email cannot make the rows of 1 actor: Account/guest-4: '),
  })
}, 200_000)

const RUNNING: MigrationStatus = {
  type: 'Account',
  version: 1,
  isDowngrade: true,
  phase: 'running',
  progress: 0.4,
  read: 40,
  converted: 39,
  failed: 1,
  failsBroadly: false,
  unfit: [],
}

test('a long migration shows its progress, is requested once, and counts the failures that it cannot name', async () => {
  const node = await fakeNode()
  node.currentMigrations = [RUNNING]
  const run = startCli(['actors', 'migrate', 'Account', '--to', '1', '--yes', '--data-dir', node.dataDir])
  await expect
    .poll(run.err, PATIENCE)
    .toBe('Account back to version 1: 40 %, 39 states converted, 1 failed\n')
  node.currentMigrations = [
    { ...RUNNING, phase: 'failed', failed: 3, unfit: [{ actor: 'Account/a', why: 'no' }] },
  ]
  expect(await run.exit).toBe(1)
  expect(run.out()).toMatch(
    /\n {2}Account\/a: no\n {2}and 2 more\nThe old release cannot start the actors above/,
  )
  expect(node.asked).toEqual(['migrate Account 1'])
})

test('a downgrade that somebody else has undone is no success', async () => {
  const node = await fakeNode()
  node.currentMigrations = [{ ...RUNNING, version: 2, isDowngrade: false, phase: 'done', failed: 0 }]
  expect(await cli(['actors', 'migrate', 'Account', '--to', '1', '--yes'], { node })).toMatchObject({
    code: 1,
    err: expect.stringContaining('another version'),
  })
})
