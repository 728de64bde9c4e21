// Encryption at rest on real disks: which data the files of each peer contain, and which keys are accepted.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { Cipher, type CipherPlace } from '../../../checkpoint/records/cipher.ts'
import { readHeader } from '../../../checkpoint/records/records.ts'
import { openHypercoreStore } from '../../../checkpoint/store/hypercore-store.ts'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode, NodeOptions } from '../../api/node.ts'
import { Actor, createNode, type MeshError, restoreBackup } from '../../index.ts'
import { realRandom } from '../../ports/real-world.ts'

const KEY = '5e'.repeat(32)
const OTHER_KEY = Buffer.alloc(32, 7).toString('base64')
/** A text that a storage engine cannot compress. */
const mark = (what: string): string => `kJ9-${what}-x2Qv7Rt0`

class Vault extends Actor<{ said: string[] }> {
  override state: { said: string[] }
  constructor(first = '') {
    super()
    this.state = { said: first === '' ? [] : [first] }
  }
  say(word: string): string {
    this.state.said.push(word)
    this.schedule.after(3_600_000, this.say, mark('alarm'))
    return mark('result')
  }
  said(): readonly string[] {
    return this.state.said
  }
}

const open: MeshNode[] = []
const dirs: string[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})
function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'encryption-'))
  dirs.push(dir)
  return dir
}
async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const node = await createNode({ dataDir: tempDir(), actors: { Vault }, keep: true, ...options })
  open.push(node)
  return node
}
const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no error',
    (error: MeshError) => error.code,
  )

/** All files in the directory, and below it, that contain the text. */
async function filesWith(dir: string, text: string): Promise<string[]> {
  const found: string[] = []
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const path = join(entry.parentPath, entry.name)
    // A running peer deletes files at any time.
    const content = await readFile(path).catch((error) =>
      error.code === 'ENOENT' ? '' : Promise.reject(error),
    )
    if (content.includes(text)) found.push(path)
  }
  return found
}

async function meshWith(encryption: NodeOptions['encryption']): Promise<MeshNode[]> {
  const keyed = encryption === undefined ? {} : { encryption }
  const a = await start({ ...keyed, name: 'a' })
  const invite = await a.invite({ uses: 2 })
  const b = await start({ ...keyed, name: 'b', invite })
  const replica = await start({ name: 'replica', invite })
  return [a, b, replica]
}
const PARTS = ['init', 'state', 'alarm', 'result', 'kv']

async function fill([a]: readonly MeshNode[]): Promise<void> {
  await a!.createActor(Vault, 'v', { init: [mark('init')] })
  for (let n = 0; n < 3; n++) await a!.actor(Vault, 'v').say(mark('state'))
  await a!.kv.put(mark('kv'), 1) // values are in base64
}
const where = async (nodes: readonly MeshNode[]): Promise<Record<string, string[]>> => {
  const found: Record<string, string[]> = {}
  for (const part of PARTS)
    for (const { name, dataDir } of nodes)
      if ((await filesWith(dataDir, mark(part))).length > 0) found[part] = [...(found[part] ?? []), name]
  return found
}

test('without a key, the files of a replica contain all data', { timeout: 60_000 }, async () => {
  const nodes = await meshWith(undefined)
  await fill(nodes)
  await vi.waitFor(
    async () => expect(Object.keys(await where([nodes[2]!])).sort()).toEqual([...PARTS].sort()),
    20_000,
  )
})

test('with a key, no file contains readable data, and a peer with the key continues from the copies', {
  timeout: 90_000,
}, async () => {
  const nodes = await meshWith({ key: KEY })
  const [a, b, replica] = nodes as [MeshNode, MeshNode, MeshNode]
  await fill(nodes)
  await vi.waitFor(async () => {
    const kept = (await a.actors()).actors.find(({ name }) => name === 'v')?.replicas.map(({ name }) => name)
    expect(kept).toContain('replica')
  }, 20_000)
  expect(await where(nodes)).toEqual({})
  expect((await a.actors()).actors.every(({ peer }) => peer?.name !== 'replica')).toBe(true)
  const host = (await a.actors()).actors.find(({ name }) => name === 'v')!.peer!.name
  const [lost, other] = host === 'a' ? [a, b] : [b, a]
  await lost[CLOSE]()
  expect(await replica.actor(Vault, 'v').with({ timeoutMs: 45_000 }).said()).toEqual([
    mark('init'),
    ...Array.from({ length: 3 }, () => mark('state')),
  ])
  expect((await other.actors()).actors.find(({ name }) => name === 'v')!.peer!.name).toBe(other.name)
  expect(await where(nodes)).toEqual({})
})

test('refused keys: invalid ones, that of another mesh, and another one than this directory had before', {
  timeout: 60_000,
}, async () => {
  expect(await codeOf(start({ encryption: { key: 'short' } }))).toBe('BAD_INPUT')
  expect(await codeOf(start({ encryption: { key: new Uint8Array(16) } }))).toBe('BAD_INPUT')
  for (const previous of [['short'], [KEY], OTHER_KEY as never])
    expect(await codeOf(start({ encryption: { key: KEY, previous } }))).toBe('BAD_INPUT')
  const a = await start({ encryption: { key: Buffer.from(KEY, 'hex') } })
  const invite = await a.invite()
  const began = performance.now()
  const refused = await start({ invite, encryption: { key: OTHER_KEY } }).catch((error: MeshError) => error)
  expect(refused).toMatchObject({ code: 'WRONG_KEY', message: expect.stringContaining('another key') })
  expect(performance.now() - began).toBeLessThan(10_000)
  const { dataDir } = a
  await vi.waitFor(() => readFileSync(join(dataDir, 'key.id')))
  await a[CLOSE]()
  open.length = 0
  expect(await codeOf(start({ dataDir, encryption: { key: OTHER_KEY } }))).toBe('WRONG_KEY')
  expect(await codeOf(start({ dataDir }))).toBe('WRONG_KEY')
  const again = await start({ dataDir, encryption: { key: KEY } })
  expect(await again.actor(Vault, 'v').say('x')).toBe(mark('result'))
  const remembered = JSON.parse(readFileSync(join(dataDir, 'key.id'), 'utf8'))
  expect(remembered.ids).toEqual([again.members()[0]!.keyId])
})

test('a wrong key does not open the disk either, because the stored ID is not the key', async () => {
  const a = await start({ encryption: { key: KEY } })
  const { dataDir } = a
  await a.actor(Vault, 'v').say(mark('state'))
  await vi.waitFor(() => readFileSync(join(dataDir, 'key.id')))
  await a[CLOSE]()
  open.length = 0
  // If somebody edits the file, the peer starts, and the registry refuses it.
  rmSync(join(dataDir, 'key.id'))
  const told: string[] = []
  const node = await createNode({ dataDir, actors: { Vault }, encryption: { key: OTHER_KEY } }).catch(
    (error: MeshError) => error,
  )
  if ('on' in node) {
    node.on('warning', ({ text }) => told.push(text))
    await node.closed
    await expect(node.actor(Vault, 'v').said()).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
  } else expect(node.code).toBe('WRONG_KEY')
  const again = await start({ dataDir, encryption: { key: KEY } })
  expect(await again.actor(Vault, 'v').said()).toEqual([mark('state')])
})

/** Every encrypted text in the logs of a stopped peer. */
async function textsIn(dataDir: string): Promise<(readonly [CipherPlace, Uint8Array])[]> {
  const store = await openHypercoreStore({ directory: join(dataDir, 'store'), random: realRandom.id })
  const texts: (readonly [CipherPlace, Uint8Array])[] = []
  for (const { key, class: logClass, dropped } of Object.values(store.hardState.logs)) {
    for (let index = 0; !dropped && index < (await store.length(key)); index++) {
      const [block] = (await store.read(key, index, index + 1)) as [Uint8Array]
      for (const entry of logClass === 'registry' ? [] : readHeader(block))
        texts.push([{ what: 'record', ...entry }, block.subarray(entry.offset, entry.offset + entry.length)])
    }
  }
  await store.close()
  return texts.filter(([, bytes]) => bytes.length > 0)
}

const openedBy = (key: Buffer, texts: Awaited<ReturnType<typeof textsIn>>): number =>
  texts.filter(([place, bytes]) => {
    try {
      return new Cipher(key).decrypt(place, bytes) !== undefined
    } catch {
      return false
    }
  }).length

test('after a change of the key, the old one opens nothing in any log, and the new one alone opens all', {
  timeout: 120_000,
}, async () => {
  const [oldKey, newKey] = [Buffer.from(KEY, 'hex'), Buffer.from(OTHER_KEY, 'base64')]
  const nodes = await meshWith({ key: oldKey })
  const replica = nodes[2]!
  const vault = replica.actor(Vault, 'v').with({ timeoutMs: 45_000 })
  const status = () => replica.status().encryption
  await fill(nodes)
  const backup = join(tempDir(), 'before')
  await nodes[0]!.backup(backup)
  const encryption = { key: newKey, previous: [oldKey] }
  for (const index of [0, 1]) {
    const { name, dataDir } = nodes[index]!
    await nodes[index]![CLOSE]()
    expect(openedBy(oldKey, await textsIn(dataDir))).toBeGreaterThan(0)
    nodes[index] = await start({ name, dataDir, encryption })
    await vault.say(`${name} has both keys`)
    if (index === 0)
      await vi.waitFor(
        () =>
          expect(status()).toMatchObject({ stage: 'waiting', detail: expect.stringContaining('key of b') }),
        30_000,
      )
  }
  const settled = { keyId: new Cipher(newKey).keyId, stage: 'settled' }
  await vi.waitFor(() => expect(status()).toMatchObject(settled), 45_000)
  expect(status()?.detail).toContain('previous keys can be dropped from a, b')
  const said = await vault.said()
  expect(said.length).toBe(6)
  await Promise.all(nodes.map((node) => node[CLOSE]()))
  for (const { dataDir } of nodes) {
    const texts = await textsIn(dataDir)
    expect(texts.length).toBeGreaterThan(0)
    expect([openedBy(oldKey, texts), openedBy(newKey, texts)]).toEqual([0, texts.length])
  }
  const [a] = (await Promise.all(
    nodes.map(({ name, dataDir }) =>
      start({ name, dataDir, ...(name !== 'replica' && { encryption: { key: newKey } }) }),
    ),
  )) as [MeshNode]
  const again = a.actor(Vault, 'v').with({ timeoutMs: 45_000 })
  expect(await again.said()).toEqual(said)
  expect((await a.kv.get(mark('kv')))?.value).toBe(1)
  await expect(a.restoreActor(backup, 'Vault', 'v')).rejects.toMatchObject({
    code: 'BAD_INPUT',
    message: expect.stringContaining(new Cipher(oldKey).keyId),
  })
  expect(await codeOf(start({ invite: await a.invite(), encryption: { key: oldKey } }))).toBe('WRONG_KEY')
  // A mesh from the older backup needs the old key once more, and changes it by itself.
  const dataDir = tempDir()
  await restoreBackup(backup, dataDir, { encryption })
  const restored = await start({ dataDir, encryption })
  await vi.waitFor(() => expect(restored.status().encryption).toMatchObject(settled), 30_000)
})
