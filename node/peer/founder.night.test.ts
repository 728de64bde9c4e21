// Peers with empty disks and an archive. sim/founding.slow.test.ts has the races of the vote, and cli/self-restore.night.test.ts the kills.

import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterEach, expect, test, vi } from 'vitest'
import { openHypercoreStore } from '../../checkpoint/store/hypercore-store.ts'
import { CLOSE } from '../api/close.ts'
import { Actor, createNode, type MeshNode, type NodeOptions, restoreMesh } from '../index.ts'
import { realRandom } from '../ports/real-world.ts'
import { ReservedPorts } from './platform/reserved-ports.ts'

class Notes extends Actor<{ all: string[] }> {
  override state = { all: [] as string[] }
  add(note: string): void {
    this.state.all.push(note)
  }
  addLater(note: string, delayMs: number): void {
    this.schedule.after(delayMs, this.add, note)
  }
  list(): readonly string[] {
    return [...this.state.all]
  }
}

const secret = '5'.repeat(64)
const key = '7'.repeat(64)
const open: MeshNode[] = []
const dirs: string[] = []
const logged: string[] = []
const logger = pino({ level: 'info' }, { write: (line) => logged.push(line) })
const reserved = new ReservedPorts()
afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
  logged.length = 0
  reserved.free()
})

function tempDir(): string {
  dirs.push(mkdtempSync(join(tmpdir(), 'founder-')))
  return dirs.at(-1)!
}

async function start(options: Partial<NodeOptions>): Promise<MeshNode> {
  const node = await createNode({ dataDir: tempDir(), actors: { Notes }, logger, ...options })
  open.push(node)
  return node
}

const failure = (options: Partial<NodeOptions>) => start(options).catch((error) => error)
const notes = (node: MeshNode) => node.actor(Notes, 'ada')
const restoring = (url: string, keyed = {}) => ({ archive: { url, restore: true, ...keyed } })
const archived = (node: MeshNode, time = Date.now()) =>
  vi.waitFor(() => expect(node.admin.status().archive?.newest).toBeGreaterThan(time), 20_000)
const filesIn = (directory: string): readonly string[] =>
  (readdirSync(directory, { recursive: true }) as string[])
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile())
    .sort()

/** The archive of a mesh that is gone. */
async function filled(keyed = {}, options: Partial<NodeOptions> = {}): Promise<string> {
  const archive = join(tempDir(), 'archive')
  const node = await start({ archive: { url: archive, ...keyed }, ...options })
  await notes(node).add('old')
  await node[CLOSE]()
  return archive
}

/** Starts one of three identical peers. */
async function identical() {
  const addresses = (await reserved.takeMany(3)).map((port) => `127.0.0.1:${port}`)
  return (index: number, options: Partial<NodeOptions>) =>
    start({ listen: [addresses[index]!], join: addresses, secret, expect: 3, ...options })
}

test('[no-empty-mesh-beside-archive]: a founder refuses, also without the key, and both pieces of advice work', async () => {
  const [archive, dataDir, other] = [await filled({ key }), tempDir(), tempDir()]
  const keyed = { url: archive, key }
  for (const options of [{ dataDir, secret, archive: keyed }, { dataDir: other }])
    expect(await failure({ archive, ...options })).toMatchObject({
      code: 'DATA_DIR_EMPTY',
      message: expect.stringContaining(`mesh restore ${archive} --take-over --data-dir ${options.dataDir}`),
    })
  expect(await notes(await start({ dataDir: other, archive: tempDir() })).list()).toEqual([])

  await expect(restoreMesh(archive, dataDir)).rejects.toThrow('needs its key')
  await restoreMesh(keyed, dataDir, { takeOver: true })
  await expect(restoreMesh(keyed, dataDir)).rejects.toThrow('is not empty')
  const node = await start({ archive: keyed, dataDir, secret })
  expect(await notes(node).list()).toEqual(['old'])
  await archived(node)
})

test('a founder has to see the archive, but a peer that joins or returns does not', async () => {
  const [mount, dataDir] = [join(tempDir(), 'mount'), tempDir()]
  const archive = join(mount, 'archive')
  expect(await failure({ archive, dataDir, joinTimeoutMs: 0 })).toMatchObject({
    code: 'MESH_UNAVAILABLE',
    message: expect.stringContaining(`${mount} is not there`),
  })
  const starting = start({ archive, dataDir })
  mkdirSync(mount)
  await (await starting)[CLOSE]()
  rmSync(mount, { recursive: true })
  writeFileSync(mount, '')
  const returned = await start({ archive, dataDir })
  await notes(returned).add('served')
  const joined = await start({
    ...restoring(archive),
    invite: await returned.admin.members.invite(),
    keep: true,
  })
  expect(await notes(joined).list()).toEqual(['served'])
})

test('a timeline without a moment keeps nobody out', async () => {
  const archive = await filled()
  for (const file of filesIn(join(archive, '1', 'manifests')).slice(1)) rmSync(file)
  const node = await start({ archive })
  await notes(node).add('new')
  await node[CLOSE]()
  expect(await notes(await start(restoring(archive))).list()).toEqual(['new'])
})

test('a member that has lost its store is told of its archive', async () => {
  const dataDir = tempDir()
  const archive = await filled({}, { dataDir })
  rmSync(join(dataDir, 'store'), { recursive: true })
  await expect(start({ dataDir, ...restoring(archive) })).rejects.toThrow(`restore the archive ${archive}`)
})

test('[restored-peer-awaits-moment]: a single peer loses its disk again and again, and no answered call', async () => {
  const archive = join(tempDir(), 'archive')
  const services = vi.fn(() => ({}))
  const all: string[] = []
  for (const note of [undefined, 'a', undefined, 'b', 'c']) {
    const node = await start({ ...restoring(archive, { key }), services })
    const { paused, archive: status } = node.admin.status()
    const isRestored = services.mock.calls.length > 1
    expect(paused).toBe(false)
    if (isRestored) expect(status?.newest).toBeDefined()
    if (note) await notes(node).add(note)
    if (note) all.push(note)
    if (note) expect(await notes(node).list()).toEqual(all)
    else if (!isRestored) await archived(node)
    await node[CLOSE]()
  }
  expect(services).toHaveBeenCalledTimes(5)
})

test('nothing is founded if the restore fails, and the same directory serves once that is mended', async () => {
  const [archive, dataDir] = [await filled({ key }), tempDir()]
  const options = { ...restoring(archive), dataDir }
  await expect(start(options)).rejects.toThrow('needs its key')
  await expect(start({ ...restoring(archive, { key: '8'.repeat(64) }), dataDir })).rejects.toThrow(
    'Give that key',
  )
  const second = await start({ ...restoring(archive, { key }) })
  await notes(second).add('second')
  await second[CLOSE]()
  // The first timeline is whole, but must not stand in for the second.
  const [, withMoment] = filesIn(join(archive, '2', 'manifests'))
  const chunks = filesIn(join(archive, '2', 'logs'))
  for (const files of [[withMoment!], chunks]) {
    const contents = files.map((file) => readFileSync(file))
    for (const file of files) writeFileSync(file, 'spoiled')
    await expect(start({ ...restoring(archive, { key }), dataDir })).rejects.toThrow("can't be restored")
    for (const [n, file] of files.entries()) writeFileSync(file, contents[n]!)
  }
  expect(await notes(await start({ ...restoring(archive, { key }), dataDir })).list()).toEqual([
    'old',
    'second',
  ])
})

test.each(['by itself', 'by hand'])('an interrupted restore is cleaned up, and repeated %s', async (how) => {
  const [archive, dataDir] = [await filled(), tempDir()]
  const store = await openHypercoreStore({ directory: join(dataDir, 'store'), random: realRandom.id })
  writeFileSync(join(dataDir, 'store.restoring'), '')
  async function* blocks() {
    yield [Buffer.from('a block')]
  }
  await store.importLog(1, blocks())
  const [orphan] = filesIn(join(dataDir, 'store', 'segments'))
  for (const second of [() => start({ dataDir, ...restoring(archive) }), () => restoreMesh(archive, dataDir)])
    await expect(second()).rejects.toMatchObject({ code: 'DATA_DIR_IN_USE' })
  expect(existsSync(orphan!)).toBe(true)
  await store.close()

  if (how === 'by hand') {
    await expect(start({ dataDir })).rejects.toThrow('was interrupted')
    await restoreMesh(archive, dataDir)
  }
  expect(await notes(await start({ dataDir, ...restoring(archive) })).list()).toEqual(['old'])
  expect([orphan!, join(dataDir, 'store.restoring')].filter(existsSync)).toEqual([])
})

test('of three identical peers, the chosen one refuses, and the others join it after its restore', async () => {
  const [archive, peer] = [await filled(), await identical()]
  const dataDirs = [tempDir(), tempDir(), tempDir()]
  const starts = dataDirs.map((dataDir, index) => peer(index, { dataDir, archive }))
  const [chosen, error] = await Promise.race(
    starts.map((each, index) => each.then(String, (thrown) => thrown).then((end) => [index, end] as const)),
  )
  expect(error).toMatchObject({ code: 'DATA_DIR_EMPTY' })
  await restoreMesh(archive, dataDirs[chosen]!, { takeOver: true })
  const nodes = await Promise.all(starts.with(chosen, peer(chosen, { dataDir: dataDirs[chosen]!, archive })))
  for (const node of nodes) expect(await notes(node).list()).toEqual(['old'])
})

test('three identical peers found a mesh, restore it once, get three copies again, and take in a successor', async () => {
  const [options, peer] = [restoring(join(tempDir(), 'archive')), await identical()]
  const first = await Promise.all([0, 1, 2].map((index) => peer(index, options)))
  await notes(first[0]!).add('old')
  await archived(first[0]!)
  await Promise.all(first.map((node) => node[CLOSE]()))

  const nodes = await Promise.all([0, 1, 2].map((index) => peer(index, options)))
  for (const node of nodes) expect(await notes(node).list()).toEqual(['old'])
  expect(nodes[0]!.admin.status().paused).toBe(true)
  await vi.waitFor(
    () => expect(nodes[0]!.admin.status().risks.filter(({ intended }) => !intended)).toEqual([]),
    30_000,
  )
  const head = await vi.waitUntil(() => nodes[0]!.admin.status().head, 30_000)
  const restorer = nodes.findIndex(({ peerId }) => peerId === head.peerId)
  await nodes[restorer]![CLOSE]()
  const successor = await peer(restorer, options)
  expect(successor.admin.status().meshId).toBe(nodes[(restorer + 1) % 3]!.admin.status().meshId)
  expect(await notes(successor).list()).toEqual(['old'])
  expect(logged.filter((line) => line.includes('so it restores'))).toHaveLength(1)
})

test('[founder-holds-lease]: of two new containers, one succeeds the old one when that leaves, with every call and alarm', async () => {
  const options = restoring(join(tempDir(), 'archive'))
  const old = await start(options)
  await archived(old)
  const starts = [start(options), start(options)]
  await vi.waitFor(
    () => expect(logged.filter((line) => line.includes('ARCHIVE_IN_USE'))).toHaveLength(2),
    20_000,
  )
  await expect(restoreMesh(options.archive, tempDir(), { takeOver: true })).rejects.toThrow('still running')
  await restoreMesh(options.archive, tempDir())
  await notes(old).add('last')
  await notes(old).addLater('alarm', 1500)
  await old.leave()
  const next = await Promise.race(starts)
  expect(next.admin.status().paused).toBe(false)
  await vi.waitFor(async () => expect(await notes(next).list()).toEqual(['last', 'alarm']), 20_000)
  await notes(next).add('next')
  await next.leave()
  const last = (await Promise.all(starts)).find((node) => node !== next)!
  expect(await notes(last).list()).toEqual(['last', 'alarm', 'next'])
})

test('a server that returns with its volume after a successor takes no write, and each piece of advice works', async () => {
  const dataDir = tempDir()
  const archive = await filled({}, { dataDir })
  const successor = await start(restoring(archive))
  await notes(successor).add('of the successor')
  const refused = async (): Promise<MeshNode> => {
    const node = await start({ archive, dataDir })
    await expect(notes(node).add('refused')).rejects.toMatchObject({ code: 'ARCHIVE_TAKEN_OVER' })
    expect(node.admin.status().archive?.problem).toContain('mesh archive take-over')
    return node
  }
  const first = await refused()
  await first.admin.backup(join(tempDir(), 'backup'))
  await expect(first.admin.archive.takeOver()).rejects.toThrow('still running')
  await first.leave()
  await successor.leave()
  const alone = await start({ dataDir })
  await notes(alone).add('alone')
  await alone.leave()
  // The timeline of the first mesh has expired.
  for (const name of ['1', 'timelines/1']) rmSync(join(archive, name), { recursive: true })
  const second = await refused()
  await second.admin.archive.takeOver()
  await notes(second).add('again')
  await second.leave()
  expect(await notes(await start(restoring(archive))).list()).toEqual(['old', 'alone', 'again'])
})
