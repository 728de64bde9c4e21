// Real processes, each on a small file system of its own. No peer may stop, and every actor is read back.

import { hash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { ControlClient } from '../../node/ops/control/client.ts'
import { contentOf } from '../test-support/shelf-actors.ts'
import { canMount, SmallDisk } from '../test-support/small-disk.ts'
import { createTestnet } from '../testnet.ts'

const ACTORS = new URL('../test-support/shelf-actors.ts', import.meta.url).href
const AT_A_TIME = 10
const PATIENCE = { timeout: 70_000, interval: 250 }
/** For three peers, so that less data will do. A single peer has the defaults. */
const SCALED_DOWN = {
  diskReserveBytes: 32 * 2 ** 20,
  memoryBytes: 256 * 2 ** 20,
  settings: { journalMaxBytes: 4 * 2 ** 20 },
}
const onDisks = (name: string, run: () => Promise<void>) => test.skipIf(!canMount())(name, run, 170_000)

/** One peer for each size, in MiB. */
async function meshOn(...sizes: readonly number[]) {
  const dir = await temporaryDirectory()
  const teardowns: (() => Promise<void>)[] = []
  onTestFinished(() => teardowns[0]?.()) // Last, because it removes the mount points.
  const disks = sizes.map((mib, n) => new SmallDisk(join(dir, `peer-${n}`), mib))
  const net = await createTestnet(sizes.length, {
    dir,
    actors: ACTORS,
    teardown: (end) => teardowns.push(end),
    peer: () => ({ control: true, ...(sizes.length > 1 && SCALED_DOWN) }),
  })
  /** Whether each document has its content. */
  const docs = new Map<string, boolean>()
  const running = () => net.peers.filter(({ state }) => state.kind === 'running')
  const via = (): number => running()[0]!.number
  const each = async (names: readonly string[], work: (name: string) => Promise<unknown>): Promise<void> => {
    for (let at = 0; at < names.length; at += AT_A_TIME)
      await Promise.all(names.slice(at, at + AT_A_TIME).map(work))
  }
  const add = async (): Promise<boolean> => {
    const name = `${docs.size}`
    docs.set(name, false)
    await net.call(via(), 'Doc', name, 'fill', [name]).then(
      () => docs.set(name, true),
      (error) => expect(error).toMatchObject({ code: 'DISK_FULL' }),
    )
    return docs.get(name)!
  }
  const rounds = async () => (await net.call(via(), 'Relay', 'first', 'rounds')) as number[]
  const readBack = () =>
    each([...docs.keys()], async (name) =>
      expect(await net.call(via(), 'Doc', name, 'digest'), name).toBe(
        hash('sha1', docs.get(name) ? contentOf(name) : ''),
      ),
    )
  const grow = async (upTo = Number.POSITIVE_INFINITY): Promise<void> => {
    while (docs.size < upTo && !(await Promise.all(Array.from({ length: AT_A_TIME }, add))).includes(false));
  }
  await net.call(0, 'Relay', 'first', 'begin', [0])
  return {
    net,
    disks,
    dir,
    add,
    grow,
    readBack,
    control: () => new ControlClient(net.peer(via()).dir),
    warnings: async () => (await net.status(via())).status.warnings.join('\n'),
    /** Until it stays full: the store's own garbage leaves within seconds. */
    async fill(): Promise<void> {
      let since = 0
      const fullForMs = async (): Promise<number> => {
        if (await add()) since = await grow().then(Date.now)
        return Date.now() - since
      }
      await expect.poll(fullForMs, PATIENCE).toBeGreaterThan(3000)
    },
    /** Of every so many documents, so that no segment becomes empty. */
    remove: (every: number, how: 'delete' | 'clear') =>
      each(
        [...docs.keys()].filter((name) => docs.get(name)).filter((_, n) => n % every === 0),
        async (name) => {
          await (how === 'delete'
            ? net.deleteActor(via(), 'Doc', name)
            : net.call(via(), 'Doc', name, 'clear'))
          docs.set(name, false)
        },
      ),
    async recovers(): Promise<void> {
      await expect.poll(add, PATIENCE).toBe(true)
      const { length } = await rounds()
      await expect.poll(async () => (await rounds()).length, PATIENCE).toBeGreaterThan(length)
      expect((await rounds()).every((round, n) => round === n)).toBe(true)
      await readBack()
      expect(running()).toHaveLength(sizes.length)
    },
  }
}

onDisks('one peer: it restarts while it is full, and calls that empty actors end that', async () => {
  const mesh = await meshOn(160)
  await mesh.grow(100)
  expect(await mesh.warnings()).toContain('the disk of peer-0 is nearly full')
  await mesh.fill()
  expect(await mesh.warnings()).toContain('the disk of peer-0 is full')
  await mesh.net.restart(0)
  await mesh.readBack()
  await mesh.fill()
  await mesh.remove(2, 'clear')
  await mesh.recovers()
})

onDisks(
  'one peer: it starts although another program has taken every byte, and outlasts the loss of its reserve',
  async () => {
    const mesh = await meshOn(200)
    const disk = mesh.disks[0]!
    await mesh.grow(200)
    await mesh.net.kill(0)
    disk.occupy()
    await mesh.net.start(0)
    expect(await mesh.add()).toBe(false)
    await mesh.readBack()
    disk.occupy()
    await mesh.remove(20, 'delete')
    await expect.poll(() => disk.freeMib, PATIENCE).toBeGreaterThan(1)
    disk.occupy()
    const deleting = mesh.remove(5, 'delete')
    await expect.poll(mesh.warnings, PATIENCE).toContain('Its reserve is nearly used up')
    disk.vacate()
    await deleting
    await mesh.recovers()
  },
)

onDisks('[past-goes-first]: retained logs give way to another program, and no call is refused', async () => {
  const dir = await temporaryDirectory()
  const teardowns: (() => Promise<void>)[] = []
  onTestFinished(() => teardowns[0]?.())
  const disk = new SmallDisk(join(dir, 'peer-0'), 400)
  const net = await createTestnet(1, {
    dir,
    actors: ACTORS,
    teardown: (end) => teardowns.push(end),
    peer: () => SCALED_DOWN,
  })
  let calls = 0
  const fill = () => net.call(0, 'Doc', `${calls % AT_A_TIME}`, 'fill', [`${calls++}`])
  const retainedMib = async () => ((await net.status(0)).status.retained?.bytes ?? 0) / 2 ** 20
  const grown = () => Promise.all(Array.from({ length: AT_A_TIME }, fill)).then(retainedMib)
  await expect.poll(grown, PATIENCE).toBeGreaterThan(20)
  // With the ballast, that leaves less than the reserve.
  await writeFile(join(disk.path, 'foreign'), Buffer.alloc((Math.floor(disk.freeMib) - 4) * 2 ** 20))
  await expect.poll(retainedMib, PATIENCE).toBe(0)
  await expect.poll(() => disk.freeMib, PATIENCE).toBeGreaterThan(20)
  await fill()
})

onDisks('one full disk of three: it counts in a failover, and a larger disk ends the state', async () => {
  const mesh = await meshOn(400, 400, 55)
  await mesh.fill()
  expect(await mesh.warnings()).toContain('the disk of peer-2 is full')
  await expect.poll(() => mesh.net.peer(2).request('whyNotServing', undefined), PATIENCE).toBeUndefined()
  await mesh.net.kill(0)
  await mesh.readBack()
  await mesh.net.start(0)
  mesh.disks[2]!.resize(400)
  await mesh.recovers()
})

onDisks(
  'three full disks: a backup, a failover and a restart of all work, and deletions end the state',
  async () => {
    const mesh = await meshOn(90, 90, 90)
    const { net } = mesh
    await mesh.fill()
    const { actors } = await mesh.control().send('POST /v1/backup', { file: join(mesh.dir, 'backup') })
    expect(actors).toBeGreaterThan(200)
    await net.kill(await net.head())
    await mesh.readBack()
    await Promise.all(net.peers.map(({ number }) => net.kill(number)))
    await Promise.all(net.peers.map(({ number }) => net.start(number)))
    await mesh.fill()
    await mesh.remove(2, 'delete')
    await mesh.recovers()
  },
)

onDisks('another program fills three disks during an erasure and under load', async () => {
  const mesh = await meshOn(130, 130, 130)
  await mesh.grow(200)
  await mesh.remove(10, 'delete')
  const erasing = mesh.control().send('POST /v1/erase', {})
  await mesh.grow(220)
  const growing = mesh.grow()
  for (const disk of mesh.disks) disk.occupy()
  await growing
  await mesh.readBack()
  await mesh.remove(20, 'delete')
  for (const disk of mesh.disks) disk.vacate()
  await mesh.recovers()
  expect(await erasing).toMatchObject({ done: true })
})
