// Histories that reach beyond the live journals: into retained ones, and into the archive.

import { describe, expect, test, vi } from 'vitest'
import { MemoryObjects } from '../../../../checkpoint/archive/object-store.ts'
import { PartStore } from '../../../../checkpoint/archive/parts.ts'
import { emptyLog, LogUpload, type NameBlocks, StoredLog } from '../../../../checkpoint/archive/stored-log.ts'
import { actorKey, peerId } from '../../../../mesh/ids.ts'
import { type NodeInit, runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { historyOfRef } from '../../../kernel/test-support/refs.ts'
import { restoreOne } from '../backup/test-support/restore-one.ts'
import type { ArchivedJournals } from './journal-copies.ts'

class Account extends Actor<{ cents: number; notes: string }> {
  override state = { cents: 0, notes: '' }
  pay(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  note(notes: string): void {
    this.state.notes = notes
  }
}

/** A release with a bug. */
class Spoiling extends Account {
  static readonly actorName = 'Account'
  override pay(cents: number): number {
    this.state.cents = cents
    return cents
  }
}

async function stage(names: string, init: NodeInit = {}) {
  const mesh = runtimeMesh()
  const objects = new MemoryObjects()
  const parts = new PartStore(objects, '', undefined)
  const archived: { ordinal: number; entry: StoredLog['entry'] }[] = []
  const archivedJournals = vi.fn<ArchivedJournals>(async () =>
    archived.map(({ ordinal, entry }) => ({ ordinal, log: new StoredLog(parts, entry) })),
  )
  for (const name of names) await mesh.add(name, [Account], { archivedJournals, ...init })
  const runtime = (at = [...mesh.nodes.keys()][0] as string) => mesh.node(at).runtime
  const account = (name = 'x', at?: string) => runtime(at).ref(Account, name)
  const settle = () =>
    mesh.untilTrue(() =>
      [...mesh.peers.values()].every(
        ({ driver }) =>
          driver.registry!.journals.recent().every(({ status }) => status.kind === 'open') &&
          !driver.logsOnDisk.some(({ retired }) => retired),
      ),
    )
  return {
    mesh,
    objects,
    archivedJournals,
    runtime,
    account,
    settle,
    pay: (cents: number, name = 'x') => mesh.await(account(name).pay(cents)),
    history: (options = {}, at?: string) => mesh.await(historyOfRef(account('x', at), options)),
    centsAt: async (record: number, name = 'x', at?: string) =>
      (
        (await mesh.await(runtime(at).past.stateOf(actorKey('Account', name), record)))
          .state as Account['state']
      ).cents,
    async retire(): Promise<void> {
      await mesh.await(mesh.roll(mesh.hostOf('Account/x')))
      await mesh.clock.run(100)
      await settle()
    },
    /** Copies the open journal of the actor's host into the archive. */
    async archive(): Promise<StoredLog> {
      const host = mesh.hostOf('Account/x')
      const { key, ordinal } = mesh.journalsOf(host)[0]!
      const upload = new LogUpload(parts, emptyLog(key), true)
      await upload.add(await mesh.await(mesh.peers.get(peerId(host))!.store.read(key, 0, 2 ** 20)))
      archived.push({ ordinal, entry: await upload.finish() })
      return new StoredLog(parts, archived.at(-1)!.entry)
    },
    dropRetained: () =>
      mesh.await(
        Promise.all([...mesh.peers.values()].map(({ driver }) => driver.retained.purge(() => true))),
      ),
  }
}

describe('after a bad release is rolled back, its actors can be restored', () => {
  const NAMES = Array.from({ length: 20 }, (_, n) => `${n}`)

  test.each([
    ['one peer', 'a', 'leave'],
    ['one peer that is killed', 'a', 'kill'],
    ['three peers', 'abc', 'leave'],
    ['three peers that are killed', 'abc', 'kill'],
  ] as const)('%s', { tags: 'night' }, async (_, names, how) => {
    const { mesh, account, pay, centsAt, settle, runtime } = await stage(names)
    const deploy = async (type: typeof Account): Promise<void> => {
      for (const name of names) {
        if (how === 'leave') await mesh.await(mesh.node(name).peer.leave())
        mesh.crash(name)
        await mesh.add(name, [type])
      }
    }
    for (const name of NAMES) await pay(500, name)
    await deploy(Spoiling)
    for (const name of NAMES) await mesh.await(mesh.node('a').runtime.ref('Account', name)['pay']!(1))
    await deploy(Account)
    await settle()
    if (names.length > 1) mesh.crash('b')
    for (const name of NAMES) {
      expect(await pay(0, name)).toBe(1)
      const { records, missing, unreadable } = await mesh.await(historyOfRef(account(name)))
      expect({ missing, unreadable }).toEqual({ missing: [], unreadable: [] })
      expect(records.find(({ record }) => record === 2)).toMatchObject({ kind: 'call', restorable: true })
      expect(await centsAt(2, name)).toBe(500)
      await mesh.await(restoreOne(runtime().past.backups, 'Account', name, { record: 2 }))
      expect(await pay(0, name)).toBe(500)
    }
  })
})

test('a host without a copy reads the retained journals of the others, page by page', async () => {
  const { mesh, pay, retire, history, centsAt } = await stage('abc')
  for (let n = 1; n <= 40; n++) {
    await pay(1)
    if (n % 10 === 0) await retire()
  }
  await mesh.add('d', [Account])
  const seen: number[] = []
  while (seen.at(-1) !== 1) {
    const page = await history({ limit: 3, ...(seen.length > 0 && { before: seen.at(-1) }) }, 'd')
    expect(page).toMatchObject({ missing: [], unreadable: [] })
    seen.push(...page.records.map(({ record }) => record))
  }
  expect(seen).toEqual(Array.from(seen, (_, n) => seen.length - n))
  expect(await centsAt(4, 'x', 'd')).toBe(3)
})

test('a history is whole while its journal is on the way from the store to retention', async () => {
  const { mesh, pay, history } = await stage('a')
  await pay(1)
  const { key } = mesh.journalsOf('a')[0]!
  const { driver, retained } = mesh.peers.get(peerId('a'))!
  const put = retained.put.bind(retained)
  retained.put = (...object) => new Promise((go) => mesh.clock.set(200, () => go(put(...object))))
  driver.roll(key)
  await mesh.untilTrue(() => !mesh.registry.journals.has(key))
  expect(await history()).toMatchObject({ missing: [], unreadable: [] })
})

test('the next actor of a name has nothing of the former one', async () => {
  const { mesh, runtime, pay, retire, history, centsAt } = await stage('a')
  for (const cents of [100, 200, 300]) await pay(cents)
  await mesh.await(runtime().delete(Account, 'x'))
  await retire()
  await pay(7)
  await retire()
  expect((await history()).records.filter(({ method }) => method === 'pay')).toHaveLength(1)
  expect(await centsAt(2)).toBe(7)
})

describe('the archive', () => {
  /** Records 2 and 3 are only in the archive, the payment of 4 cents is in a retained journal, and that of 8 is live. */
  async function spread() {
    const staged = await stage('abc')
    const { pay, archive, retire, dropRetained } = staged
    for (const cents of [1, 2]) await pay(cents)
    await archive()
    await retire()
    await dropRetained()
    await pay(4)
    await retire()
    await pay(8)
    return staged
  }

  test('is read last, and only if something is missing', async () => {
    const { history, centsAt, archivedJournals } = await spread()
    const paid = (await history({ limit: 3 })).records.filter(({ method }) => method === 'pay')
    expect([await centsAt(paid[0]!.record), await centsAt(paid[1]!.record)]).toEqual([15, 7])
    expect(archivedJournals).not.toHaveBeenCalled()
    const { records, missing, unreadable } = await history()
    expect({ last: records.at(-1)!.record, missing, unreadable }).toEqual({
      last: 1,
      missing: [],
      unreadable: [],
    })
    expect(await centsAt(3)).toBe(3)
  })

  test.each(['refuses', 'hangs', 'is damaged'] as const)(
    'is named if it %s, and calls go on',
    async (how) => {
      const { mesh, objects, account, pay, history, centsAt } = await spread()
      if (how === 'refuses') objects.isAway = true
      else if (how === 'hangs') objects.get = () => new Promise(() => {})
      else for (const bytes of objects.objects.values()) bytes.fill(9)
      const since = mesh.clock.now
      const reading = historyOfRef(account())
      expect(await pay(16)).toBe(31)
      expect(mesh.clock.now - since).toBeLessThan(100)
      expect(await mesh.await(reading, 6000)).toMatchObject({
        missing: [{ from: 1, to: 3 }],
        unreadable: [expect.any(String)],
      })
      await expect(centsAt(3)).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
      expect((await history({ limit: 2 })).unreadable).toEqual([])
    },
  )

  test('has the snapshot of a chain whose deltas are in retained journals', async () => {
    const { mesh, account, pay, archive, dropRetained, history, centsAt, archivedJournals } =
      await stage('abc')
    await mesh.await(account().note('n'.repeat(300_000)))
    await pay(1)
    const { key } = (await archive()).entry
    for (const cents of [2, 4]) {
      await mesh.await(mesh.roll(mesh.hostOf('Account/x')))
      await pay(cents)
    }
    const { record } = (await history()).records.find(({ method }) => method === 'pay')!
    // An erasure has all journals compacted. Its purge is an hour away.
    const { peer } = mesh.node('a')
    await mesh.await(
      peer.command({ kind: 'erase', at: 0, all: true, purgeAt: Math.floor(peer.wall) + 3600_000 }),
    )
    await mesh.untilTrue(() => mesh.registry.erasure.left === 0)
    await mesh.clock.run(1000)
    for (const { driver } of mesh.peers.values())
      await mesh.await(driver.retained.purge((log) => log.key === key))
    expect((await history({ before: record + 1, limit: 1 })).records).toMatchObject([
      { whole: false, restorable: true },
    ])
    archivedJournals.mockClear()
    expect(await centsAt(record)).toBe(7)
    expect(archivedJournals).toHaveBeenCalledOnce()
    archivedJournals.mockResolvedValue([])
    expect((await history({ before: record + 1, limit: 1 })).records).toMatchObject([{ restorable: false }])
    await dropRetained()
    await expect(centsAt(record)).rejects.toMatchObject({ code: 'BAD_INPUT' })
  })
})

test('a live journal answers as its stored copy does', async () => {
  const { mesh, runtime, pay, archive } = await stage('a')
  await mesh.await(Promise.all(Array.from({ length: 600 }, (_, n) => runtime().ref(Account, `${n}`).pay(1))))
  for (const cents of [1, 2, 3]) await pay(cents)
  const stored = await archive()
  const { key: journal, ordinal } = mesh.journalsOf('a')[0]!
  const { length } = stored.entry
  const live = runtime().past.parts.journalCopies.live({ journal, ordinal, length })
  const answersOf = async (copy: Pick<StoredLog, 'names'>) => {
    const names: NameBlocks[] = []
    for await (const page of copy.names({ from: 'Account/1', to: 'Account/y' })) names.push(...page)
    return names
  }
  const answers = await mesh.await(answersOf(live))
  expect(answers).toEqual(await answersOf(stored))
  expect(answers).toHaveLength(600)
})
