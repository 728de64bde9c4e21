// What a real peer concludes about its surroundings: a directory that is gone stops it, and a shortage in its process does not.

import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { openHypercoreStore } from '../../checkpoint/store/hypercore-store.ts'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { CLOSE } from '../../node/api/close.ts'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { realRandom } from '../../node/ports/real-world.ts'
import { canFillDisk } from './full.ts'

class Orders extends Actor {
  static readonly options = { durability: 'synced' } as const
  override state = { count: 0, note: '' }
  add(note = '') {
    this.state.note = note
    return ++this.state.count
  }
}

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 20_000 })
const add = async (node: MeshNode, note?: string) => node.actor(Orders, 'a').add(note)
const warningsOf = (node: MeshNode): string => node.admin.status().warnings.join('\n')
const copy = (from: string, to: string): void => void execFileSync('cp', ['-a', `${from}/.`, to])
const hasPosixTools = process.platform !== 'win32'

async function start(dataDir: string, options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const quiet = (): void => {}
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet, fatal: quiet }
  const node = await createNode({ dataDir, actors: { Orders }, logger, ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

/** Blocks each thread of libuv's pool in the opening of a named pipe, which takes no processor. Returns the release. */
function fillPool(directory: string): () => Promise<void> {
  const pipe = join(directory, 'pipe')
  execFileSync('mkfifo', [pipe])
  const openings = Array.from({ length: Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) }, () => open(pipe))
  return async () => {
    const writer = openSync(pipe, constants.O_RDWR)
    for (const file of await Promise.all(openings)) await file.close()
    closeSync(writer)
  }
}

const FATES: Readonly<Record<string, (dataDir: string, backup: string) => void>> = {
  'is removed': (dataDir) => rmSync(dataDir, { recursive: true, maxRetries: 5 }),
  'loses only its store': (dataDir) => rmSync(join(dataDir, 'store'), { recursive: true, maxRetries: 5 }),
  'is renamed': (dataDir) => renameSync(dataDir, `${dataDir}.old`),
  'is exchanged for a backup': (dataDir, backup) => {
    renameSync(dataDir, `${dataDir}.old`)
    renameSync(backup, dataDir)
  },
  'is overwritten with a backup': (dataDir, backup) => copy(join(backup, 'store'), join(dataDir, 'store')),
}

test.skipIf(!hasPosixTools).each(Object.keys(FATES))(
  '[gone-store-answers-nothing]: a directory that %s stops its holder and an attached node',
  async (fate) => {
    const root = await temporaryDirectory()
    const dataDir = join(root, 'data')
    const backup = join(root, 'backup')
    const nodes = [await start(dataDir), await start(dataDir, { host: true })]
    await add(nodes[1]!)
    copy(dataDir, backup)
    await add(nodes[0]!)
    await sleep(200)
    await add(nodes[0]!)
    FATES[fate]!(dataDir, backup)
    await Promise.all(nodes.map(({ closed }) => closed))
    const cause = /store was (removed|replaced|overwritten).+ put the data directory back/
    for (const node of nodes) await expect(add(node)).rejects.toThrow(cause)
    for (const node of nodes) expect(warningsOf(node)).toMatch(cause)
    if (/removed|renamed|only/.test(fate)) expect(existsSync(join(dataDir, 'store'))).toBe(false)
  },
)

test.skipIf(!hasPosixTools)(
  '[only-proof-means-gone]: a peer goes on when a deployment switches the link to its directory, or a backup is made',
  async () => {
    const root = await temporaryDirectory()
    const at = (name: string): string => join(root, name)
    for (const name of ['shared', 'one', 'two']) mkdirSync(at(name))
    for (const release of ['one', 'two']) symlinkSync('../shared', at(`${release}/data`))
    symlinkSync('one', at('current'))
    symlinkSync('two', at('next'))
    const node = await start(at('current/data'))
    await add(node)
    renameSync(at('next'), at('current'))
    rmSync(at('one'), { recursive: true })
    copy(at('shared'), at('backup'))
    utimesSync(at('shared/store/presence'), 1, 1)
    await sleep(200)
    expect(await add(node)).toBe(2)
  },
)

test.skipIf(!hasPosixTools)('a peer that stops leaves the directory in its place as it is', async () => {
  const root = await temporaryDirectory()
  const dataDir = join(root, 'data')
  const backup = join(root, 'backup')
  const first = await start(dataDir)
  await add(first)
  await first.leave()
  cpSync(dataDir, backup, { recursive: true })
  const second = await start(dataDir)
  await add(second)
  FATES['is exchanged for a backup']!(dataDir, backup)
  const files = () =>
    ['place.info', 'write-ahead', 'logs/db/CURRENT'].map((name) => readFileSync(join(dataDir, 'store', name)))
  const before = files()
  await second[CLOSE]()
  expect(files()).toEqual(before)
  renameSync(dataDir, backup) // This process still has the first path open.
  expect(await add(await start(backup))).toBe(2)
})

test.skipIf(!hasPosixTools)(
  '[gone-store-answers-nothing]: a write that has waited for a full pool is not answered',
  async () => {
    const root = await temporaryDirectory()
    const node = await start(join(root, 'data'))
    await add(node)
    const release = fillPool(root)
    const refused = expect(add(node)).rejects.toThrow()
    await sleep(100)
    renameSync(join(root, 'data'), join(root, 'old'))
    await sleep(200)
    await release()
    await refused
  },
)

test.skipIf(!hasPosixTools)(
  '[gone-store-answers-nothing]: a store notices before its next operation, even if no timer has run',
  async () => {
    const directory = join(await temporaryDirectory(), 'store')
    const store = await openHypercoreStore({ directory, random: realRandom.id, onGone: () => {} })
    onTestFinished(() => store.close())
    const log = await store.createLog()
    await store.append(log, Uint8Array.of(1))
    renameSync(directory, `${directory}.old`)
    execFileSync('sleep', ['0.15'])
    await expect(store.append(log, Uint8Array.of(2))).rejects.toThrow('was removed, renamed or unmounted')
  },
)

test.skipIf(!hasPosixTools)(
  '[shortage-is-no-disk-fault]: a full pool is named, and stops no peer',
  async () => {
    const root = await temporaryDirectory()
    const node = await start(join(root, 'data'), { settings: { diskTimeoutMs: 1500 } })
    await add(node)
    const release = fillPool(root)
    const adding = add(node)
    try {
      await soon(() => warningsOf(node)).toContain('UV_THREADPOOL_SIZE')
      await sleep(3000)
    } finally {
      await release()
    }
    expect(await adding).toBe(2)
    await soon(() => warningsOf(node)).not.toContain('UV_THREADPOOL_SIZE')
  },
)

test.skipIf(!canFillDisk())(
  '[open-awaits-descriptor]: a lack of descriptors is named, and stops no peer',
  async () => {
    const dataDir = await temporaryDirectory()
    const node = await start(dataDir)
    await add(node)
    const limit = /^Max open files +(\w+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))![1]
    const setLimit = (to: unknown) => execFileSync('prlimit', ['--pid', `${process.pid}`, `--nofile=${to}:`])
    const taken: number[] = []
    setLimit(512)
    let adding = Promise.resolve(1)
    let isShort = true
    try {
      expect(() => {
        for (;;) taken.push(openSync('/dev/null', 'r'))
      }).toThrow('EMFILE')
      // Sooner or later, large blocks need a new file.
      const keepAdding = (count: number): Promise<number> | number =>
        isShort ? add(node, randomBytes(250_000).toString('hex')).then(keepAdding) : count
      adding = adding.then(keepAdding)
      await soon(() => warningsOf(node)).toContain('no file descriptor left')
    } finally {
      isShort = false
      for (const descriptor of taken) closeSync(descriptor)
      setLimit(limit)
    }
    const count = await adding
    await node.leave()
    expect(await add(await start(dataDir))).toBe(count + 1)
  },
)
