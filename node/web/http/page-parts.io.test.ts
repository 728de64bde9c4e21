import { readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { MESH, type MeshHandle } from '../../driver/mesh-handle.ts'
import { OFFERS } from './offers.ts'
import { servePage } from './page.ts'
import { PAGE_PART, PageParts } from './page-parts.ts'
import { folderWith, serving } from './test-support/pages.ts'

const DAY_MS = 24 * 3600_000
const OLD = { 'index.html': 'old', 'assets/old.js': 'old script', 'app.css': 'old style' }
const NEW = { 'index.html': 'new', 'assets/new.js': 'new script', 'app.css': 'new style' }

async function threePeers() {
  const mesh = await createTestMesh({ peers: 3, actors: {} })
  onTestFinished(() => mesh.close())
  async function run(peer: number, files: Record<string, string>, dataDir = folderWith()) {
    const node = mesh.peer(peer)
    const handle: MeshHandle = Reflect.get(node, MESH)
    const page = folderWith(files)
    const withDisk = { [MESH]: handle, dataDir, closed: node.closed }
    const parts = new PageParts(withDisk, page, console)
    await parts.refresh()
    return { get: await serving(servePage(page, { parts })), parts, handle, page, dataDir }
  }
  return { mesh, run }
}

test('each release serves the scripts and pictures of the other, and [own-page-comes-first]', async () => {
  const { run } = await threePeers()
  const large = 'ä'.repeat(400_000)
  const older = await run(0, OLD)
  const newer = await run(1, { ...NEW, 'a b/large.js': large, 'empty.css': '', 'logo.svg': '<svg/>' })
  expect(await older.get('/assets/new.js')).toMatchObject({
    body: 'new script',
    headers: { 'content-type': expect.stringContaining('javascript') },
  })
  expect((await older.get('/a%20b/large.js')).body).toBe(large)
  expect((await older.get('/empty.css')).status).toBe(200)
  expect((await older.get('/logo.svg')).body).toBe('<svg/>')
  expect((await newer.get('/assets/old.js')).body).toBe('old script')
  expect((await older.get('/app.css')).body).toBe('old style')
  expect((await newer.get('/app.css')).body).toBe('new style')
})

test('a machine that restarts with a new release still has the chunks of an open page, but not its pictures', async () => {
  const { mesh, run } = await threePeers()
  const { dataDir } = await run(0, { ...OLD, 'removed.png': 'picture' })
  await mesh.crash(0)
  await mesh.restart(0)
  const { get } = await run(0, NEW, dataDir)
  expect((await get('/assets/old.js')).body).toBe('old script')
  expect((await get('/removed.png')).status).toBe(404)
})

test('new disks get the chunks of an open page from each other, and [copies-never-renew]', async () => {
  const { mesh, run } = await threePeers()
  await run(0, OLD)
  const second = await run(1, NEW)
  await mesh.crash(0)
  const expiry = new Date(Date.now() + DAY_MS)
  utimesSync(join(second.dataDir, 'page-parts/assets%2Fold.js'), expiry, expiry)
  const third = await run(2, NEW)
  expect((await third.get('/assets/old.js')).body).toBe('old script')
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * DAY_MS })
  onTestFinished(() => void vi.useRealTimers())
  expect((await third.get('/assets/old.js')).status).toBe(404)
  await third.parts.refresh()
  expect(readdirSync(join(third.dataDir, 'page-parts')).sort()).toEqual(['app.css', 'assets%2Fnew.js'])
})

test('a page that is built again in place is served by the others, and so is the former one', async () => {
  const { run } = await threePeers()
  const built = await run(0, OLD)
  const other = await run(1, OLD)
  await built.get('/')
  rmSync(join(built.page, 'assets/old.js'))
  for (const [name, content] of Object.entries(NEW)) writeFileSync(join(built.page, name), content)
  expect((await built.get('/')).body).toBe('new')
  expect((await other.get('/assets/new.js')).body).toBe('new script')
  expect((await built.get('/assets/old.js')).body).toBe('old script')
})

test('documents, data and secrets do not go to other peers', async () => {
  const { run } = await threePeers()
  const names = ['admin.html', 'users.json', 'assets/tls.key', 'assets/.env', 'assets/a.js.map', '.x/a.js']
  const owner = await run(0, Object.fromEntries(names.map((name) => [name, 'secret'])))
  const other = await run(1, OLD)
  for (const name of [...names, '../a.js', 'assets/../users.json']) {
    expect((await other.get(`/${name}`)).status).toBe(404)
    const asking = other.handle.ask(owner.handle.self, PAGE_PART, { name, offset: 0 }, 1000)
    await expect(asking).rejects.toThrow('has no such part')
  }
})

test('[parts-come-from-equals]: a host takes no script from a caller', async () => {
  const { run } = await threePeers()
  const host = await run(0, OLD)
  const caller = await run(1, NEW)
  vi.spyOn(host.handle, 'roleOf').mockImplementation((peer) =>
    peer === caller.handle.self ? 'call' : 'host',
  )
  expect((await host.get('/assets/new.js')).status).toBe(404)
})

test('[misses-share-a-question]: a flood of unknown scripts hardly reaches the other peers', async () => {
  const { run } = await threePeers()
  const older = await run(0, OLD)
  await run(1, NEW)
  const ask = vi.spyOn(older.handle, 'ask')
  const found = await Promise.all(Array.from({ length: 1000 }, (_, n) => older.parts.fetch(`assets/${n}.js`)))
  expect(found).not.toContain(true)
  expect(ask.mock.calls.filter(([, request]) => request === OFFERS)).toHaveLength(
    older.handle.members().length - 1,
  )
})

test('[withdrawn-stays-withdrawn]: a copy that is deleted at one peer goes at all, also at new ones and after restarts', async () => {
  const { mesh, run } = await threePeers()
  const { dataDir } = await run(0, OLD)
  await mesh.crash(0)
  await mesh.restart(0)
  const first = await run(0, NEW, dataDir)
  const second = await run(1, NEW)
  expect((await second.get('/assets/old.js')).status).toBe(200)
  rmSync(join(dataDir, 'page-parts/assets%2Fold.js'))
  expect((await first.get('/assets/old.js')).status).toBe(404)
  const third = await run(2, NEW)
  for (const { get } of [third, second, first]) expect((await get('/assets/old.js')).status).toBe(404)
  await mesh.crash(0)
  await mesh.restart(0)
  for (const peer of [second, third, await run(0, NEW, dataDir)]) {
    await peer.parts.refresh()
    expect((await peer.get('/assets/old.js')).status).toBe(404)
    expect(readdirSync(join(peer.dataDir, 'page-parts'))).not.toContain('assets%2Fold.js')
  }
})
