// Real peers whose data directories lose files: each repairs itself, or gives advice that works.

import { randomBytes } from 'node:crypto'
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import { MeshDriver } from '../../node/driver/driver.ts'
import { Actor, createNode } from '../../node/index.ts'
import { ControlClient } from '../../node/ops/control/client.ts'
import { findingsIn } from '../../node/peer/directory/findings.ts'
import { isWhole } from '../view.ts'
import { DAMAGES, damageFile } from './damage.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

const open: MeshNode[] = []
const dirs: string[] = []
const log: string[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
  log.length = 0
})

function tempDir(): string {
  dirs.push(mkdtempSync(join(tmpdir(), 'damaged-')))
  return dirs.at(-1)!
}

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const logger = pino({ level: 'warn' }, { write: (line) => void log.push(JSON.parse(line).msg) })
  const node = await createNode({ dataDir: tempDir(), actors: { Counter }, logger, keep: true, ...options })
  open.push(node)
  return node
}

const add = (node: MeshNode): Promise<number> => node.actor(Counter, 'c').add()
const lose = (dataDir: string, ...names: string[]): void => {
  for (const name of names) rmSync(join(dataDir, name), { recursive: true })
}
const refusal = (text: string) => ({ code: 'DATA_DIR_UNREADABLE', message: expect.stringContaining(text) })

const whole = (nodes: readonly MeshNode[]): Promise<void> =>
  vi.waitFor(
    () => {
      for (const node of nodes) {
        const seen = {
          status: node.admin.status(),
          members: node.admin.members.list(),
          groups: node.admin.actors.groups(),
        }
        expect(seen.status).toMatchObject({ admitted: true, members: nodes.length })
        expect(isWhole(seen)).toBe(true)
      }
    },
    { timeout: 30_000 },
  )

/** A mesh whose counter is at 1. */
async function meshOf(size: number, options: Partial<NodeOptions> = {}): Promise<[MeshNode, ...MeshNode[]]> {
  const nodes: [MeshNode, ...MeshNode[]] = [await start(options)]
  while (nodes.length < size)
    nodes.push(await start({ ...options, invite: await nodes[0].admin.members.invite({ role: 'admin' }) }))
  await add(nodes[0])
  await whole(nodes)
  return nodes
}

/** The directory of a stopped peer that was alone. */
async function loneDirectory(): Promise<string> {
  const [node] = await meshOf(1)
  await node[CLOSE]()
  return node.dataDir
}

describe('small files', () => {
  const CHECKED = ['identity.key', 'mesh.secret', 'peer.info', 'access.info', 'listen.info']
  const FILES = [...CHECKED, 'store/place.info']

  test.each([1, 3].flatMap((size) => DAMAGES.map((damage) => [damage, size] as const)))(
    '%s each, in a mesh of %i: the same peer returns, with the same secret',
    { timeout: 120_000 },
    async (damage, size) => {
      let [node, ...others] = await meshOf(size)
      const { dataDir, peerId } = node
      const read = (name: string) => readFileSync(join(dataDir, name))
      const keys = () => [read('identity.key'), read('mesh.secret')]
      const before = keys()
      for (const [round, name] of FILES.entries()) {
        await node[CLOSE]()
        const file = join(dataDir, name)
        damageFile(file, damage)
        const isNoticed = damage !== 'delete' && CHECKED.includes(name)
        if (isNoticed)
          expect(await findingsIn(dataDir)).toEqual([{ heals: true, text: expect.stringContaining(file) }])
        node = await start({ dataDir })
        if (isNoticed) expect(log).toContainEqual(expect.stringContaining(file))
        expect([node.peerId, keys(), await add(node)], name).toEqual([peerId, before, round + 2])
        expect(await findingsIn(dataDir)).toEqual([])
      }
      await whole([node, ...others])
    },
  )

  test('control.info of a running peer: commands still reach it', async () => {
    const { dataDir, peerId } = await start({ control: true })
    const file = join(dataDir, 'control.info')
    const sound = readFileSync(file)
    for (const damage of DAMAGES)
      for (let at = 0; at < sound.length; at += 5) {
        writeFileSync(file, sound)
        damageFile(file, damage, at / sound.length)
        expect(await new ControlClient(dataDir).send('GET /v1/status')).toMatchObject({ peerId })
      }
  })

  test('both copies of the identity: the peer refuses until the file is back', async () => {
    const dataDir = await loneDirectory()
    const [file, copy] = [join(dataDir, 'identity.key'), join(tempDir(), 'copy')]
    copyFileSync(file, copy)
    lose(dataDir, 'peer.info')
    for (const damage of ['flip', 'delete'] as const) {
      damageFile(file, damage, 0.2)
      await expect(start({ dataDir })).rejects.toMatchObject(refusal('Put a copy of the file back'))
      expect(await findingsIn(dataDir)).toMatchObject([{ heals: false }])
    }
    copyFileSync(copy, file)
    expect(await add(await start({ dataDir }))).toBe(2)
  })

  test('the identity of another peer is refused until it is moved away', async () => {
    const [dataDir, other] = [await loneDirectory(), await loneDirectory()]
    copyFileSync(join(other, 'identity.key'), join(dataDir, 'identity.key'))
    await expect(start({ dataDir })).rejects.toMatchObject(refusal('is the key of another peer'))
    lose(dataDir, 'identity.key')
    expect(await add(await start({ dataDir }))).toBe(2)
  })

  test('both copies of the secret: the peer goes on without it, and others join', async () => {
    const dataDir = await loneDirectory()
    const file = join(dataDir, 'mesh.secret')
    lose(dataDir, 'access.info')
    damageFile(file, 'cut')
    await expect(start({ dataDir })).rejects.toMatchObject(refusal('move it away'))
    damageFile(file, 'delete')
    const node = await start({ dataDir })
    expect(await add(await start({ invite: await node.admin.members.invite() }))).toBe(2)
  })
})

describe('the inventory of sleeping actors', () => {
  class Sleeper extends Counter {
    static readonly options = { idleMs: 50 }
  }
  const options = { actors: { Counter, Sleeper }, settings: { shards: 4, journalMaxBytes: 8192 } }
  const names = Array.from({ length: 400 }, (_, n) => `sleeper-${n}`)

  async function addToAll(node: MeshNode, expected: number): Promise<void> {
    for (let from = 0; from < names.length; from += 20) {
      const some = names.slice(from, from + 20)
      expect(await Promise.all(some.map((name) => node.actor(Sleeper, name).add()))).toEqual(
        some.map(() => expected),
      )
    }
  }
  function ruin(dataDir: string): void {
    const inventory = join(dataDir, 'inventory')
    for (const name of readdirSync(inventory)) writeFileSync(join(inventory, name), 'garbage')
  }

  test.each([
    ['is gone', 1, (dataDir: string) => lose(dataDir, 'inventory')],
    ['is unreadable', 1, ruin],
    // With four peers, the cold segments of one shard have different replicas.
    ['outlives its store', 4, (dataDir: string) => lose(dataDir, 'store')],
  ])(
    'it %s, in a mesh of %i: every actor is there, with all copies',
    { timeout: 120_000 },
    async (_how, size, spoil) => {
      const nodes = await meshOf(size, options)
      // Only the replicas of a cold segment have an inventory, and all actors may have fallen asleep in open journals.
      const withInventory = () => nodes.find(({ dataDir }) => existsSync(join(dataDir, 'inventory')))
      await addToAll(nodes[0], 1)
      while (withInventory() === undefined) await add(nodes[0])
      const first = withInventory()!
      const others = nodes.filter((node) => node !== first)
      const { dataDir } = first
      await whole([first, ...others])
      await first[CLOSE]()
      spoil(dataDir)
      const again = await start({ ...options, dataDir })
      await whole([again, ...others])
      await addToAll(again, 2)
      const { actors } = await again.admin.actors.list({ type: Sleeper, limit: 1000 })
      expect(actors.map(({ name }) => name)).toEqual(names.toSorted())
      await expect.poll(() => again.admin.status().actorsTotal, { timeout: 30_000 }).toBe(names.length + 1)
    },
  )
})

describe('the file of a cold segment', () => {
  class Page extends Actor<{ text: string }> {
    static readonly options = { idleMs: 20 }
    override state = { text: '' }
    write(text: string): void {
      this.state.text = text
    }
  }
  const options = { actors: { Counter, Page }, settings: { shards: 1, journalMaxBytes: 65_536 } }

  /** Writes until all peers have moved several segments to files. Returns the path of the first, within a data directory. */
  async function movedToFiles(nodes: readonly MeshNode[]): Promise<string> {
    const directory = join('store', 'segments')
    const seen = new Set<string>()
    for (let n = 0; ; n++) {
      await nodes[0]!.actor(Page, `page-${n}`).write(randomBytes(10_000).toString('hex'))
      await sleep(50)
      for (const name of readdirSync(join(nodes[0]!.dataDir, directory)))
        if (/\.\d+\.\d+$/.test(name)) seen.add(join(directory, name))
      const files = [...seen].filter((file) => nodes.every(({ dataDir }) => existsSync(join(dataDir, file))))
      if (files.length >= 3) return files[0]!
    }
  }

  test('is fetched again after any damage, even without the lengths', { timeout: 120_000 }, async () => {
    const nodes = await meshOf(3, options)
    const { dataDir } = nodes[2]!
    const file = join(dataDir, await movedToFiles(nodes))
    const sound = readFileSync(file)
    for (const alsoLost of [[], ['store/lengths']])
      for (const damage of DAMAGES) {
        await nodes[2]![CLOSE]()
        damageFile(file, damage)
        // Only a read finds wrong bytes, and a new inventory reads everything.
        if (damage === 'flip' || damage === 'zero')
          rmSync(join(dataDir, 'inventory'), { recursive: true, force: true })
        lose(dataDir, ...alsoLost)
        nodes[2] = await start({ ...options, dataDir })
        await vi.waitFor(() => expect(readFileSync(file).equals(sound), damage).toBe(true), 30_000)
        await whole(nodes)
      }
  })

  test('[reported-copy-is-owed]: is missed, even without the lengths', async () => {
    const [node] = await meshOf(1, options)
    const file = await movedToFiles([node])
    const { dataDir } = node
    await node[CLOSE]()
    lose(dataDir, file, 'store/lengths')
    await start({ ...options, dataDir })
    const warning = expect.stringContaining('has damaged its replica of journal')
    await vi.waitFor(() => expect(log).toContainEqual(warning), 10_000)
  })
})

describe('the store', () => {
  /** Nothing of it can be read, but all its files are there. */
  function ruin(dataDir: string): void {
    const store = join(dataDir, 'store')
    for (const entry of readdirSync(store, { withFileTypes: true }))
      if (entry.isFile()) writeFileSync(join(store, entry.name), 'garbage')
  }
  const asides = (dataDir: string) => readdirSync(dataDir).filter((name) => name.startsWith('store.damaged-'))

  test.each([
    ['gone', (dataDir: string) => lose(dataDir, 'store'), 0],
    ['unreadable', ruin, 1],
  ])('[lost-store-gets-new-id]: it is %s, and the founder rejoins by itself', async (_how, spoil, kept) => {
    const [a, ...others] = await meshOf(3)
    const { dataDir, peerId } = a
    await a[CLOSE]()
    spoil(dataDir)
    lose(dataDir, 'listen.info') // so the others do not find it
    const again = await start({ dataDir })
    expect([again.peerId, await add(again)]).toEqual([peerId, 2])
    expect(log).toContainEqual(expect.stringContaining('rejoins with a new disk'))
    expect(asides(dataDir)).toHaveLength(kept)
    await whole([again, ...others])
  })

  test('[lost-store-never-founds], [keep-damaged-store]: a peer that was alone refuses, and continues once its store is back', async () => {
    const dataDir = await loneDirectory()
    const [store, away] = [join(dataDir, 'store'), join(tempDir(), 'away')]
    renameSync(store, away)
    for (const alsoLost of [[], ['peer.info'], ['access.info']]) {
      lose(dataDir, ...alsoLost)
      await expect(start({ dataDir })).rejects.toMatchObject(refusal('put the store back'))
      expect(await findingsIn(dataDir)).toMatchObject([{ heals: false }])
      expect(existsSync(store)).toBe(false)
    }
    renameSync(away, store)
    const node = await start({ dataDir })
    expect(await add(node)).toBe(2)
    await node[CLOSE]()
    ruin(dataDir)
    await expect(start({ dataDir })).rejects.toMatchObject(refusal('mesh restore'))
    expect(asides(dataDir)).toEqual([])
  })

  test('[lost-store-never-founds]: all stores are gone, so all peers wait, and say what helps', async () => {
    const nodes = await meshOf(3)
    await Promise.all(nodes.map((node) => node[CLOSE]()))
    for (const { dataDir } of nodes) lose(dataDir, 'store')
    const failure = {
      code: 'JOIN_FAILED',
      message: expect.stringMatching(/has lost its store.+mesh restore/),
    }
    await Promise.all(
      nodes.map(({ dataDir }) =>
        expect(start({ dataDir, joinTimeoutMs: 1000 })).rejects.toMatchObject(failure),
      ),
    )
  })

  test('[lost-store-never-founds]: without peer.info as well, it takes an invite, also after a failed join', async () => {
    const [a, b] = await meshOf(3)
    const { dataDir, peerId } = a
    await a[CLOSE]()
    lose(dataDir, 'store', 'peer.info', 'listen.info')
    const nowhere = { dataDir, join: ['127.0.0.1:1'], joinTimeoutMs: 100 }
    await expect(start(nowhere)).rejects.toMatchObject({ code: 'JOIN_FAILED' })
    await expect(start({ dataDir })).rejects.toMatchObject(refusal('with an invite'))
    const again = await start({ dataDir, invite: await b!.admin.members.invite() })
    expect([again.peerId, await add(again)]).toEqual([peerId, 2])
  })

  test('a first start that ended before the founding is no member yet', async () => {
    const dataDir = tempDir()
    const crash = vi.spyOn(MeshDriver.prototype, 'start').mockRejectedValueOnce(new Error('crash'))
    await expect(start({ dataDir })).rejects.toThrow('crash')
    crash.mockRestore()
    expect(readdirSync(dataDir)).toEqual(expect.arrayContaining(['identity.key', 'mesh.secret']))
    expect(await add(await start({ dataDir }))).toBe(1)
  })
})
