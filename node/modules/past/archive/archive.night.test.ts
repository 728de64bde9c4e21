// A mesh with a directory as its archive, as an app uses it.

import { randomBytes } from 'node:crypto'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { zstdDecompressSync } from 'node:zlib'
import { afterEach, expect, test, vi } from 'vitest'
import type { RestoreOptions } from '../../../api/admin.ts'
import type { ArchiveAddress } from '../../../api/archive.ts'
import { CLOSE } from '../../../api/close.ts'
import type { MeshNode, NodeOptions } from '../../../api/node.ts'
import { Actor, createNode, restoreMesh, verifyArchive } from '../../../index.ts'

class Notes extends Actor<{ all: string[] }> {
  override state = { all: [] as string[] }
  add(note: string): void {
    this.state.all.push(note)
  }
  list(): readonly string[] {
    return [...this.state.all]
  }
}

const [key, otherKey] = ['7'.repeat(64), Buffer.alloc(32, 8).toString('base64')]
const open: MeshNode[] = []
const dirs: string[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node[CLOSE]()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(): string {
  dirs.push(mkdtempSync(join(tmpdir(), 'archive-')))
  return dirs.at(-1)!
}

async function start(options: Partial<NodeOptions>): Promise<MeshNode> {
  open.push(await createNode({ dataDir: tempDir(), actors: { Notes }, ...options }))
  return open.at(-1)!
}

const notes = (node: MeshNode) => node.actor(Notes, 'ada')
const objectsIn = (archive: string): readonly string[] =>
  (readdirSync(archive, { recursive: true }) as string[])
    .filter((name) => !name.includes('leases/') && statSync(join(archive, name)).isFile())
    .sort()
const archived = (node: MeshNode, time = Date.now()) =>
  vi.waitFor(() => expect(node.admin.status().archive?.newest).toBeGreaterThan(time), 20_000)
const refused = (node: MeshNode, whose: string) =>
  vi.waitFor(() => expect(node.admin.status().archive?.problem).toContain(whose), 20_000)

/** An archive whose mesh has been closed. Resolves with a time between its two notes. */
async function filled(archive: string | ArchiveAddress, options: Partial<NodeOptions> = {}): Promise<number> {
  const node = await start({ archive, ...options })
  await notes(node).add('good')
  await archived(node)
  const between = Date.now()
  await sleep(5)
  await notes(node).add('bad')
  await node[CLOSE]()
  return between
}

async function restoredNotes(...[source, options]: [string | ArchiveAddress, RestoreOptions?]) {
  const dataDir = tempDir()
  await restoreMesh(source, dataDir, options)
  const node = await start({ dataDir })
  return notes(node).list()
}

test('a mesh that was closed is restored with its last call, or to a time, and says which', async () => {
  const archive = tempDir()
  const between = await filled(archive)
  expect(await restoredNotes(archive)).toEqual(['good', 'bad'])
  expect(await restoredNotes(archive, { at: new Date(between) })).toEqual(['good'])
  const onProgress = vi.fn()
  expect(await restoreMesh(archive, tempDir(), { at: between, onProgress })).toMatchObject({
    at: between,
    actors: 1,
  })
  expect(onProgress.mock.lastCall![0].doneBytes).toBe(onProgress.mock.lastCall![0].totalBytes)
  await expect(restoreMesh(archive, tempDir(), { at: between - 3600_000 })).rejects.toThrow('Choose one from')
  await expect(restoreMesh(archive, tempDir(), { at: new Date('soon') })).rejects.toThrow('give a Date')
  await expect(restoreMesh(join(archive, 'typo'), tempDir())).rejects.toThrow('no archive at that address')
})

test('a test or a tool does not write into the archive that its environment names', async () => {
  vi.stubEnv('MESH_ARCHIVE', tempDir())
  const node = await start({}).finally(() => vi.unstubAllEnvs())
  await expect(node.admin.archive.verify()).rejects.toThrow('needs its address')
})

/** All that is readable without a key: the bytes, and whatever zstd makes of them from any place on. */
function readableIn(file: string): Buffer {
  const bytes = readFileSync(file)
  const magic = Buffer.from('28b52ffd', 'hex')
  const found = [bytes]
  for (let at = bytes.indexOf(magic); at >= 0; at = bytes.indexOf(magic, at + 1))
    try {
      found.push(zstdDecompressSync(bytes.subarray(at)))
    } catch {
      // Ciphertext can have these four bytes by chance.
    }
  return Buffer.concat(found)
}

test('[key-covers-every-part]: no byte of an archive or a backup shows a type, a name or a state', async () => {
  const [name, note, peer] = [0, 1, 2].map(() => randomBytes(12).toString('hex')) as [string, string, string]
  const shownWith = async (keyed: { key?: string }) => {
    const place = tempDir()
    // Small journals, so that some end and get inventories.
    const settings = { journalMaxBlocks: 5 }
    const node = await start({ name: peer, settings, archive: { url: join(place, 'archive'), ...keyed } })
    await archived(node) // An archive that begins after the calls would lack the journals that were compacted by then.
    for (let n = 0; n < 20; n++) await node.actor(Notes, name).add(note)
    await archived(node)
    await node.admin.backup(join(place, 'mesh'))
    await node[CLOSE]()
    const files = objectsIn(place)
    for (const kind of ['timelines/', 'manifests/', '/pages-', '/inventory-'])
      expect(files.join()).toContain(kind)
    const texts = Object.entries({ type: 'Notes', name, note, peer })
    const shownIn = (prefix: string) => {
      const own = files.filter((file) => file.startsWith(prefix))
      const all = Buffer.concat([
        Buffer.from(own.join()),
        ...own.map((file) => readableIn(join(place, file))),
      ])
      return texts.flatMap(([what, text]) => (all.includes(text) ? what : []))
    }
    return ['archive', 'mesh'].map(shownIn)
  }
  const content = ['type', 'name', 'note']
  expect(await shownWith({})).toEqual([[...content, 'peer'], content])
  expect(await shownWith({ key })).toEqual([[], []])
})

test('[key-refuses-plain]: an archive and a backup are read with their own key, or with none if they have none', async () => {
  const sourcesWith = async (keyed: { key?: string }) => {
    const [archive, mesh] = [tempDir(), join(tempDir(), 'mesh')]
    const node = await start({ archive: { url: archive, ...keyed } })
    await notes(node).add('good')
    await archived(node)
    await node.admin.backup(mesh)
    return { node, mesh, all: [archive, mesh] }
  }
  const [keyed, plain, dataDir] = [await sourcesWith({ key }), await sourcesWith({}), tempDir()]
  for (const url of keyed.all) {
    for (const source of [url, { url, key: otherKey }])
      await expect(restoreMesh(source, dataDir)).rejects.toThrow(/needs its key.*Give that key/)
    await restoreMesh({ url, key }, tempDir())
  }
  for (const url of plain.all)
    await expect(restoreMesh({ url, key }, dataDir)).rejects.toThrow('was written without a key')
  await expect(restoreMesh({ url: plain.mesh, keys: key } as never, dataDir)).rejects.toThrow('source.keys')
  await expect(restoreMesh(plain.mesh, dataDir, { key } as never)).rejects.toThrow('options.key')
  expect(readdirSync(dataDir)).toEqual([])

  const restore = (node: MeshNode, source: string | ArchiveAddress) =>
    node.admin.actors.restore(Notes, { source })
  await expect(restore(keyed.node, plain.mesh)).rejects.toThrow('was written without a key')
  await expect(restore(plain.node, keyed.mesh)).rejects.toThrow('needs its key')
  await restore(keyed.node, keyed.mesh)
  await restore(plain.node, { url: keyed.mesh, key })
})

test('[one-key-per-address]: a mesh without the key, or with another one, begins no timeline, even after a take-over', async () => {
  const url = tempDir()
  await filled({ url, key })
  const [before, dataDir] = [objectsIn(url), tempDir()]
  await restoreMesh({ url, key }, dataDir, { takeOver: true })
  for (const archive of [url, { url, key: otherKey }]) {
    const node = await start({ dataDir, archive })
    await refused(node, 'needs its key')
    await node[CLOSE]()
  }
  expect(objectsIn(url)).toEqual(before)
})

test('[no-plain-copy-by-accident]: a host that lacks the key writes no backup, and nothing into an empty store', async () => {
  const [url, empty, file] = [tempDir(), tempDir(), join(tempDir(), 'backup')]
  const keyed = await start({ name: 'keyed', archive: { url, key } })
  const invite = await keyed.admin.members.invite({ uses: 2 })
  const keyless = await start({ invite, keep: true, archive: empty })
  await start({ invite, keep: true })
  await notes(keyed).add('good')
  await archived(keyless)
  const why = 'keyed has a key for its archive'
  await expect(keyless.admin.backup(file)).rejects.toThrow(why)
  await keyless.admin.backup(file, { key })
  await expect(keyless.admin.actors.restore(Notes, { source: file })).rejects.toThrow(why)
  await vi.waitFor(() => expect(keyed.admin.status().registryReplicas).toBe(3), 20_000)
  await keyed[CLOSE]()
  await refused(keyless, why)
  expect(objectsIn(empty)).toEqual([])
})

test('the key changes with the address, and the former archive stays readable with the former key', async () => {
  const [before, after, dataDir] = [{ url: tempDir(), key }, { url: tempDir(), key: otherKey }, tempDir()]
  await filled(before, { dataDir })
  const node = await start({ dataDir, archive: after })
  await notes(node).add('new')
  await archived(node)
  expect(await restoredNotes(after)).toEqual(['good', 'bad', 'new'])
  expect(await restoredNotes(before)).toEqual(['good', 'bad'])
})

test.for([
  ['no key', {}],
  ['a key', { key }],
] as const)(
  '[parent-has-hash] [restore-never-guesses]: each object is named if it is missing, damaged or from another mesh (%s)',
  async ([, keyed]) => {
    const [archive, other, dataDir] = [tempDir(), tempDir(), tempDir()]
    const source = { url: archive, ...keyed }
    await Promise.all([filled(source), filled({ url: other, ...keyed })])
    const names = objectsIn(archive)
    const kindOf = (name: string): string => name.split('/').slice(0, 2).join()
    const newest = names.findLast((name) => name.includes('manifests/'))
    expect(await verifyArchive(source)).toMatchObject({
      problems: [],
      timelines: [{ objects: names.length - 1 }],
    })
    for (const name of names) {
      const [file, content] = [join(archive, name), readFileSync(join(archive, name))]
      const foreign = objectsIn(other).findLast((each) => kindOf(each) === kindOf(name))!
      // Only a running mesh knows that there was a later manifest.
      const missing = name === newest ? [] : [undefined]
      for (const spoiled of [
        content.with(-1, content.at(-1)! ^ 1),
        readFileSync(join(other, foreign)),
        ...missing,
      ]) {
        if (spoiled) writeFileSync(file, spoiled)
        else rmSync(file)
        expect(JSON.stringify((await verifyArchive(source)).problems)).toContain(
          name.replace('1/manifests', 'manifests'),
        )
        await expect(restoreMesh(source, dataDir)).rejects.toMatchObject({ code: 'BAD_INPUT' })
        expect(readdirSync(dataDir)).toEqual([])
      }
      writeFileSync(file, content)
    }
  },
)

test('a running mesh misses its newest manifest, and uploads again what is damaged', async () => {
  const archive = tempDir()
  const node = await start({ archive })
  await notes(node).add('good')
  await archived(node)
  const last = objectsIn(archive).findLast((name) => name.includes('manifests/'))!
  rmSync(join(archive, last))
  expect((await node.admin.archive.verify()).problems).toEqual([{ object: last, why: 'is missing' }])
  const chunks = objectsIn(archive).filter((name) => name.includes('logs/'))
  for (const name of chunks) writeFileSync(join(archive, name), 'spoiled')
  expect((await node.admin.archive.verify()).problems.length).toBeGreaterThanOrEqual(chunks.length)
  await archived(node)
  expect((await node.admin.archive.verify()).problems).toEqual([])
  expect(await restoredNotes(archive)).toEqual(['good'])
})

test('[own-timeline-only]: a restored mesh writes nothing at the address of its origin, until it takes over', async () => {
  const [archive, dataDir] = [tempDir(), tempDir()]
  const between = await filled(archive)
  const before = objectsIn(archive)
  await restoreMesh(archive, dataDir)
  const copy = await start({ dataDir, archive })
  await notes(copy).add('of the copy')
  await refused(copy, 'it has the archive of the mesh')
  expect(objectsIn(archive)).toEqual(before)

  await copy.admin.archive.takeOver()
  await archived(copy)
  expect(objectsIn(archive).filter((name) => name.startsWith('1/'))).toEqual(
    before.filter((name) => name.startsWith('1/')),
  )
  expect(await restoredNotes(archive)).toEqual(['good', 'bad', 'of the copy'])
  expect(await restoredNotes(archive, { at: between })).toEqual(['good'])
  await expect(copy.admin.actors.restore(Notes, { at: between })).rejects.toThrow(
    `give ${archive} as the source`,
  )
  await copy.admin.actors.restore(Notes, { at: between, source: archive })
  expect(await notes(copy).list()).toEqual(['good'])
})

test('the timeline of a predecessor can be chosen by its number, until it expires', async () => {
  const archive = tempDir()
  const successor = async (retentionDays: number): Promise<MeshNode> => {
    const dataDir = tempDir()
    await restoreMesh(archive, dataDir, { takeOver: true })
    const node = await start({ dataDir, archive: { url: archive, retentionDays } })
    await archived(node)
    return node
  }
  await filled(archive)
  const second = await successor(1 / 86_400)
  expect(second.admin.status().archive?.retentionDays).toBe(7) // [retention-belongs-to-archive]
  await second.admin.archive.setRetention(1 / 86_400)
  await vi.waitFor(() => expect(readdirSync(archive).sort()).toEqual(['2', 'leases', 'timelines']), 20_000)
  await expect(restoredNotes(archive, { timeline: 9 })).rejects.toThrow(/no timeline 9.*: 2 \(mesh .* to /)
  await notes(second).add('second')
  await second[CLOSE]()
  await notes(await successor(7)).add('third')
  expect(await restoredNotes(archive, { timeline: 2 })).toEqual(['good', 'bad', 'second'])
})

test.each([
  ['below a mount point', 'shop'],
  ['a mount point', ''],
])('an archive that is %s gets all that has happened while its share was not mounted', async (_, below) => {
  const top = tempDir()
  const [mount, share, bare] = ['mount', 'share', 'bare'].map((name) => join(top, name)) as [
    string,
    string,
    string,
  ]
  for (const path of [mount, bare]) mkdirSync(path)
  const archive = join(mount, below)
  const node = await start({ archive })
  await notes(node).add('before')
  await archived(node)
  renameSync(mount, share)
  renameSync(bare, mount)
  await notes(node).add('meanwhile')
  // Nothing tells a bare mount point from a directory that somebody has emptied.
  await (below ? refused(node, 'it has vanished') : archived(node))
  if (below) expect(readdirSync(mount)).toEqual([])
  renameSync(mount, bare)
  renameSync(share, mount)
  await archived(node)
  expect(await restoredNotes(archive)).toEqual(['before', 'meanwhile'])
  expect((await verifyArchive(archive)).problems).toEqual([])
})

test('[timeline-follows-lineage]: an old copy of the disk does not write over what came later', async () => {
  const [archive, dataDir, copy] = [tempDir(), tempDir(), tempDir()]
  await filled(archive, { dataDir })
  cpSync(dataDir, copy, { recursive: true })
  await filled(archive, { dataDir })
  rmSync(dataDir, { recursive: true })
  const old = await start({ dataDir: copy, archive, moved: true })
  await notes(old).add('of the copy')
  await refused(old, 'a newer state of this mesh')
  expect(await restoredNotes(archive)).toEqual(['good', 'bad', 'good', 'bad'])
  await old.admin.archive.takeOver()
  await archived(old)
  expect(await restoredNotes(archive)).toEqual(['good', 'bad', 'of the copy'])
})

test('the option is checked before anything is opened, and shows no secret', async () => {
  const dataDir = tempDir()
  for (const [archive, advice] of [
    [join(dataDir, 'backups'), 'would be lost with it'],
    [{ url: tempDir(), retentionDays: 0 }, 'a number above 0'],
    [{ url: tempDir(), days: 3 }, 'retentionDays'],
    ['s3://me:hunter2@bucket/prefix', 'archive'],
  ] as const) {
    const error = await start({ dataDir, archive: archive as string }).catch((thrown) => thrown)
    expect(error).toMatchObject({ code: 'BAD_INPUT', message: expect.stringContaining(advice) })
    expect(error.message).not.toContain('hunter2')
  }
  expect(readdirSync(dataDir)).toEqual([])
})
