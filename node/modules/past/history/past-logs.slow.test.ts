// Retired logs are retained within their bounds, and any host finds them.

import { describe, expect, test, vi } from 'vitest'
import { StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import { peerId } from '../../../../mesh/ids.ts'
import { RETAINED_MS } from '../../../../mesh/registry/erasure.ts'
import { isOnDisks } from '../../../../testnet/in-process/mesh.ts'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { PastLogs } from './past-logs.ts'

class Diary extends Actor<{ line: string }> {
  override state = { line: '' }
  write(line: string): void {
    this.state.line = line
  }
}

async function stage(names: string) {
  const mesh = runtimeMesh()
  for (const name of names) await mesh.add(name, [Diary])
  const peer = (name: string) => mesh.peers.get(peerId(name))!
  const write = (line: string) => mesh.await([...mesh.nodes.values()][0]!.runtime.ref(Diary, 'x').write(line))
  await write('first')
  const host = mesh.hostOf('Diary/x')
  const isOnDisk = (key: string) =>
    [...mesh.peers.values()].some(({ driver }) => driver.logsOnDisk.some((log) => log.key === key))
  return {
    mesh,
    host,
    peer,
    write,
    isOnDisk,
    pastLogs: (name: string) => new PastLogs(peer(name).driver, peer(name).store, peer(name).clock),
    retainedAt: (name: string) => mesh.await(peer(name).driver.retained.list()),
    /** Ends the host's journal, and resolves when all stores have dropped it. */
    async retire() {
      const { key } = mesh.journalsOf(host)[0]!
      const blocks = await mesh.await(peer(host).store.read(key, 0, 2 ** 20))
      await mesh.await(mesh.roll(host))
      await mesh.untilTrue(() => !isOnDisk(key))
      return { key, blocks }
    },
    setClocks(aheadMs: number): void {
      for (const { clock } of mesh.peers.values()) {
        const offset = clock.wall() - clock.now() + aheadMs
        vi.spyOn(clock, 'wall').mockImplementation(() => clock.now() + offset)
      }
    },
  }
}

const bytesOf = (blocks: readonly Uint8Array[]) => blocks.map((block) => Buffer.from(block).toString('hex'))

describe('reading', () => {
  test('any host reads a retired journal, also one that never had a copy', async () => {
    const { mesh, write, retire, pastLogs } = await stage('abcde')
    for (const line of ['one', 'two', 'three']) await write(line)
    const { key, blocks } = await retire()
    for (const name of 'abcde') {
      const past = pastLogs(name)
      expect(bytesOf(await mesh.await(past.scan(key, 1, 3)))).toEqual(bytesOf(blocks.slice(1, 3)))
      expect(await mesh.await(past.scan(key, blocks.length, blocks.length + 1))).toEqual([])
      const log = await mesh.await(past.open(key, blocks.length))
      expect(bytesOf(await mesh.await(log!.read([0, 2])))).toEqual(bytesOf([blocks[0]!, blocks[2]!]))
      expect(await mesh.await(past.open(key, blocks.length + 1))).toBeUndefined()
    }
  })

  test('a registry log is found by the mark that its descendants have of it', async () => {
    const { mesh, peer, pastLogs, isOnDisk } = await stage('a')
    const { key } = peer('a').driver.pointer!
    const blocks = await mesh.await(peer('a').store.read(key, 0, 2 ** 20))
    while (isOnDisk(key)) {
      mesh.crash('a')
      await mesh.restart('a')
      await mesh.clock.run(500)
    }
    const [mark, length] = peer('a').driver.ancestors.find(([each]) => key.startsWith(each))!
    expect(bytesOf(await mesh.await(pastLogs('a').scan(mark, 0, length)))).toEqual(bytesOf(blocks))
  })

  test('[retain-before-drop]: a scan misses nothing while a journal goes from the store to retention', async () => {
    const { mesh, host, retire, pastLogs } = await stage('a')
    const [journal, past] = [mesh.journalsOf(host)[0]!, pastLogs('a')]
    const scans: Promise<readonly Uint8Array[]>[] = []
    for (let ms = 0; ms < 3000; ms++) mesh.clock.set(ms, () => void scans.push(past.scan(journal.key, 0, 1)))
    await retire()
    expect(scans.length).toBeLessThan(3000)
    expect(new Set((await mesh.await(Promise.all(scans))).map(({ length }) => length))).toEqual(new Set([1]))
  })

  test('a silent host is not taken for one that has nothing', async () => {
    const { mesh, peer, pastLogs } = await stage('abc')
    peer('c').driver.sendService = () => true
    const unknown = 'f'.repeat(64) as never
    await expect(mesh.await(pastLogs('a').scan(unknown, 0, 1))).rejects.toThrow(StoreUnavailable)
    await expect(mesh.await(pastLogs('a').open(unknown, 1))).rejects.toThrow('at c, which does not answer')
  })
})

describe('retaining', () => {
  test('[retain-only-committed]: blocks beyond the sealed end of a journal are left out', async () => {
    const { mesh, host, peer, isOnDisk, retainedAt } = await stage('abcd')
    const { key } = mesh.journalsOf(host)[0]!
    const committed = await mesh.blocksOf(host)
    mesh.abandon(host)
    mesh
      .node(host)
      .runtime.ref(Diary, 'x')
      .write('void')
      .catch(() => {})
    await mesh.clock.run(50)
    expect(await mesh.await(peer(host).store.length(key))).toBeGreaterThan(committed)
    await mesh.untilTrue(() => mesh.registry.journals.get(key)?.status.kind === 'sealed')
    mesh.network.heal()
    await mesh.untilTrue(() => !isOnDisk(key))
    expect((await retainedAt(host)).find((log) => log.key === key)).toMatchObject({ length: committed })
  })

  test('a kill at any operation of the disk loses no journal', async () => {
    for (let [operations, isOver] = [0, false]; !isOver; operations++) {
      const { mesh, peer, isOnDisk, retainedAt } = await stage('a')
      const { key } = mesh.journalsOf('a')[0]!
      const length = await mesh.blocksOf('a')
      let left = operations
      mesh.onDiskOperation = () => left-- === 0 && mesh.crash('a')
      peer('a').driver.roll(key)
      await mesh.untilTrue(() => !isOnDisk(key))
      mesh.onDiskOperation = undefined
      isOver = mesh.nodes.size === 1
      if (!isOver) await mesh.restart('a')
      await mesh.untilTrue(() => !isOnDisk(key))
      const logs = await retainedAt('a')
      expect(logs.find((log) => log.key === key)?.length, `operation ${operations}`).toBeGreaterThanOrEqual(
        length,
      )
    }
  })

  test('remains and damaged logs are removed at the start, and the others stay', async () => {
    const { mesh, peer, write, retire, retainedAt } = await stage('a')
    const first = await retire()
    await write('more')
    const second = await retire()
    const { objects } = peer('a').retained
    objects.set('logs/0123/0-4567456745674567', Uint8Array.of(1))
    objects.get(`logs/${first.key}/descriptor`)![40]! ^= 1
    mesh.crash('a')
    await mesh.restart('a')
    expect((await retainedAt('a')).map(({ key }) => key)).toContain(second.key)
    expect([...objects.keys()].filter((name) => name.includes(first.key) || name.includes('/0123/'))).toEqual(
      [],
    )
  })

  test('the logs of another mesh are removed', async () => {
    const [former, { mesh, peer }] = [await stage('b'), await stage('a')]
    await former.retire()
    const { objects } = peer('a').retained
    mesh.crash('a')
    for (const [name, bytes] of former.peer('b').retained.objects) objects.set(name, bytes)
    await mesh.restart('a')
    await mesh.untilTrue(
      () => ![...former.peer('b').retained.objects.keys()].some((name) => objects.has(name)),
    )
  })

  test('[retention-never-harms]: if the folder fails, the store drops its logs, and the peer warns once', async () => {
    const { peer, write, retire } = await stage('a')
    peer('a').retained.isAway = true
    await retire()
    await write('more')
    await retire()
    const warnings = peer('a').events.filter((event) => event.kind === 'warning')
    expect(warnings).toMatchObject([{ code: 'RETENTION_FAILED' }])
  })

  test('a peer that cannot host, or whose disk is short, retains nothing', async () => {
    const { mesh, host, peer, retire, retainedAt } = await stage('abc')
    const [keeper, short] = [...'abc'].filter((name) => name !== host) as [string, string]
    peer(keeper).driver.describe({ canHost: false })
    peer(short).driver.diskChanged('low')
    await mesh.clock.run(1000)
    const { key } = await retire()
    const has = async (name: string) => (await retainedAt(name)).some((log) => log.key === key)
    expect([await has(host), await has(keeper), await has(short)]).toEqual([true, false, false])
  })
})

describe('bounds', () => {
  test('the oldest logs make room, also after a restart, and 0 keeps none', async () => {
    const { mesh, peer, write, retire, retainedAt } = await stage('a')
    const keys = [(await retire()).key]
    mesh.retainedBytes = 2.5 * peer('a').driver.retained.status!.bytes
    for (const line of ['one', 'two', 'three']) {
      await write(line)
      keys.push((await retire()).key)
    }
    expect((await retainedAt('a')).map(({ key }) => key)).toEqual(keys.slice(-2))
    mesh.crash('a')
    mesh.retainedBytes = 0
    await mesh.restart('a')
    await mesh.clock.run(2000)
    expect([peer('a').driver.retained.status, peer('a').retained.objects.size]).toEqual([undefined, 0])
  })

  test('logs expire after a day, but not because a clock is ahead for a moment', async () => {
    const { mesh, peer, retire, setClocks } = await stage('a')
    await retire()
    const { status } = peer('a').driver.retained
    setClocks(365 * RETAINED_MS)
    await mesh.clock.run(5000)
    setClocks(-364 * RETAINED_MS - 120_000)
    await mesh.clock.run(60_000)
    expect(peer('a').driver.retained.status).toEqual(status)
    await mesh.clock.run(60_000)
    expect(peer('a').retained.objects.size).toBe(0)
  })
})

describe('an automatic erasure', () => {
  const HOUR_MS = 3600_000

  /** The erasure for a deleted secret has begun an hour ago, and has retired a journal with recent history. */
  async function begun(
    names: string,
    before: (staged: Awaited<ReturnType<typeof stage>>) => Promise<void> = async () => {},
  ) {
    const staged = await stage(names)
    const { mesh, write, setClocks } = staged
    const { runtime } = mesh.node('a')
    const pass = async (hours: number): Promise<void> => {
      setClocks(hours * HOUR_MS)
      await mesh.clock.run(30_000)
    }
    await before(staged)
    for (const [line, hours] of [
      ['long ago', 143],
      ['the secret', 0],
    ] as const) {
      await mesh.await(runtime.ref(Diary, `${hours}`).write(line))
      await mesh.await(runtime.delete(Diary, `${hours}`))
      await mesh.clock.run(2000)
      await pass(hours)
    }
    for (const line of ['an earlier line', 'newest']) await write(line)
    await pass(2)
    return {
      ...staged,
      pass,
      erase: (check: boolean) => mesh.await(runtime.eraser.erase({ check })),
      isStored: (text: string) => mesh.await(isOnDisks([...mesh.peers.values()], text)),
    }
  }

  test('[purge-waits-for-promise]: leaves the last day until the promised time, and nothing after it', async () => {
    const { pass, erase, isStored } = await begun('a')
    await pass(21)
    expect(await erase(true)).toMatchObject({ done: false, purgeAt: expect.any(Number), shards: [] })
    expect([await isStored('an earlier line'), await isStored('the secret')]).toEqual([true, true])
    await pass(2)
    expect(await erase(true)).toMatchObject({ done: true })
    expect([await isStored('an earlier line'), await isStored('the secret')]).toEqual([false, false])
  })

  test('[purge-covers-retained]: is ended at once by one that a person requests', async () => {
    const { erase, isStored } = await begun('a')
    expect(await isStored('the secret')).toBe(true)
    expect(await erase(false)).toMatchObject({ done: true })
    expect([await isStored('an earlier line'), await isStored('the secret')]).toEqual([false, false])
  })

  test('does not defer the purge of a peer that has missed an earlier one', async () => {
    const { mesh, erase } = await begun('abc', async ({ mesh }) => {
      mesh.crash('c')
      await mesh.await(mesh.node('a').runtime.eraser.erase())
    })
    await mesh.restart('c')
    await mesh.clock.run(30_000)
    expect((await erase(true)).pending.map(({ name }) => name).sort()).toEqual(['a', 'b'])
  })
})
