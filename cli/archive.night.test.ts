// `mesh archive` and `mesh restore` with real nodes, and what `mesh status` and the metrics say about an archive.

import { once } from 'node:events'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { pino } from 'pino'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../node/index.ts'
import { cli, fakeNode, tempDir } from './test-support/run-cli.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

const PATIENCE_MS = 20_000

async function start(options: Partial<NodeOptions>) {
  const lines: string[] = []
  const logger = pino({ level: 'trace' }, { write: (line) => void lines.push(line) })
  const node = await createNode({
    dataDir: tempDir(),
    actors: { Counter },
    control: true,
    logger,
    keep: true,
    ...options,
  })
  onTestFinished(() => node[CLOSE]())
  const metricsUrl = (): string => lines.map((line) => JSON.parse(line).url).find(Boolean)
  return {
    node,
    log: () => lines.join(''),
    get: (path: string) => fetch(`${metricsUrl()}${path}`),
    mesh: (...argv: string[]) => cli([...argv, '--data-dir', node.dataDir]),
  }
}

async function addArchived(node: MeshNode): Promise<number> {
  await node.actor(Counter, 'a').add()
  const time = Date.now()
  await vi.waitFor(() => expect(node.admin.status().archive?.newest).toBeGreaterThan(time), PATIENCE_MS)
  return time
}

async function bucketAt(store: Server): Promise<string> {
  await once(store.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void store.close().closeAllConnections())
  return `s3://shop/mesh?endpoint=http://127.0.0.1:${(store.address() as AddressInfo).port}`
}

const iso = (time: number): string => new Date(time).toISOString()
const unwrapped = (text: string): string => text.replace(/\s+/g, ' ')

test('every peer shows the newest moment, and a verification names a missing object', async () => {
  const archive = tempDir()
  const first = await start({ archive, metrics: '0' })
  const second = await start({ archive, metrics: '0', invite: await first.node.admin.members.invite() })
  for (const { node, mesh, get } of [first, second]) {
    await addArchived(node)
    expect((await mesh('status')).out).toMatch(
      /\narchive .+ kB\n {2}newest +\S+Z \(.+ ago\)\n {2}oldest +\S+Z\n/,
    )
    expect(await (await get('/metrics')).text()).toMatch(/^actor_mesh_archive_age_seconds\S* \d/m)
  }
  expect(unwrapped((await first.mesh('archive')).out)).toMatch(/in timeline 1 note: unless all hosts share/)
  const sound = await second.mesh('archive', 'verify')
  expect(sound).toMatchObject({ code: 0, err: '' })
  expect(sound.out).toMatch(
    /^timeline 1 of mesh \w{8}: \d+ objects, .+\n {2}restore points +from \S+ to \S+\n\S+ is healthy\n$/,
  )

  await Promise.all([first.node[CLOSE](), second.node[CLOSE]()])
  const log = readdirSync(join(archive, '1/logs'))[0]!
  rmSync(join(archive, '1/logs', log), { recursive: true })
  const damaged = await cli(['archive', 'verify', archive])
  expect(damaged.code).toBe(1)
  expect(damaged.out).toMatch(new RegExp(`^bad: 1/logs/${log}/\\S+ is missing`, 'm'))
})

test('a restore says which moment it got, and its advice for taking the archive over works', async () => {
  const archive = tempDir()
  const origin = await start({ archive })
  await vi.waitFor(() => expect(origin.node.admin.status().archive?.oldest).toBeDefined(), PATIENCE_MS)
  const between = await addArchived(origin.node)
  await sleep(5)
  await addArchived(origin.node)
  await origin.node[CLOSE]()

  const dataDir = tempDir()
  const restored = await cli(['restore', archive, '--at', iso(between), '--data-dir', dataDir], {
    isTty: true,
  })
  expect(restored.out).toMatch(/^restoring: .+ %\)\n/)
  expect(restored.out).toContain(
    `\u001b[J${dataDir} is a new mesh with 1 actor, as of ${iso(between)}.\nStart`,
  )
  expect(unwrapped(restored.out)).toContain(`It is a copy, and writes nothing to ${archive}.`)
  const takeOver = (at: string) =>
    cli(['restore', archive, '--at', at, '--take-over', '--data-dir', tempDir()])
  expect((await takeOver('2999-01-01T00:00Z')).err).toContain('is in the future. Check the time zone')
  const soon = iso(Date.now() + 30_000)
  const late = await takeOver(soon)
  expect(late.out).toMatch(new RegExp(`That is .+ before ${soon}`))
  expect(late.out).toContain(`--archive ${archive} --actors <module>\n`)
  rmSync(join(archive, 'leases'), { recursive: true }) // That mesh never starts, and its lease would take 20 s to expire.
  const asJson = await cli(['restore', archive, '--json', '--data-dir', tempDir()], { isTty: true })
  expect(JSON.parse(asJson.out)).toMatchObject({ actors: 1 })

  const { node, mesh } = await start({ archive, dataDir })
  expect(await node.actor(Counter, 'a').add()).toBe(2)
  await vi.waitFor(
    () => expect(node.admin.status().warnings.join()).toContain('mesh archive take-over'),
    PATIENCE_MS,
  )
  expect(await mesh('archive', 'take-over')).toMatchObject({ code: 2, err: expect.stringContaining('--yes') })
  expect((await mesh('archive', 'take-over', '--yes')).code).toBe(0)
  await addArchived(node)
  expect((await mesh('archive', 'verify')).out).toMatch(/^timeline 1 .+\n.+\ntimeline 2 /)
  expect(await mesh('archive', 'retention', '3')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--yes'),
  })
  expect((await mesh('archive', 'retention', '3', '--yes')).out).toMatch(/kept for +3 days\n/)
})

test('an encrypted backup file is read only with its key, also without a mesh', async () => {
  const [cwd, key] = [tempDir(), '7'.repeat(64)]
  const { node, mesh } = await start({})
  await node.actor(Counter, 'a').add()
  const [file, keyFile] = [join(cwd, 'a.backup'), join(cwd, 'key')]
  writeFileSync(keyFile, key, { mode: 0o600 })
  expect((await mesh('backup', file, '--key-file', keyFile)).code).toBe(0)
  const fromFile = ['actors', 'restore', 'Counter', '--source', file, '--dry-run']
  expect((await mesh(...fromFile)).err).toContain('needs its key')
  expect((await mesh(...fromFile, '--key-file', keyFile)).code).toBe(0)
  expect((await cli(['archive', 'verify', 'a.backup'], { cwd })).code).not.toBe(0)
  expect(await cli(['archive', 'verify', 'a.backup', '--key-file', 'key'], { cwd })).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^backup of mesh /),
  })

  // Whoever has the key in the environment does not take a plain file for the encrypted one.
  const env = { MESH_ARCHIVE_KEY_FILE: keyFile }
  expect((await cli(['archive', 'verify', 'a.backup'], { cwd, env })).code).toBe(0)
  await node.admin.backup(join(cwd, 'plain.backup'))
  for (const command of [
    ['archive', 'verify', 'plain.backup'],
    ['restore', 'plain.backup', '--data-dir', 'new'],
  ]) {
    const { code, out, err } = await cli(command, { cwd, env })
    expect([code === 0, out + err]).toEqual([false, expect.stringContaining('without a key')])
  }
})

test('a store that refuses is reported, the peer stays ready, and no credential is shown', async () => {
  const credentials = {
    accessKeyId: 'AKIAOFTHESHOP',
    secretAccessKey: 'hush-hush',
    sessionToken: 'token-of-today',
  }
  // Like real stores, it repeats what it was sent.
  const store = createServer((request, response) => {
    const message = `${JSON.stringify(request.headers)} ${credentials.secretAccessKey}`
    response
      .writeHead(403)
      .end(`<Error><Code>SignatureDoesNotMatch</Code><Message>${message}</Message></Error>`)
  })
  const url = await bucketAt(store)
  const founder = await start({})
  await founder.node[CLOSE]()
  const { dataDir } = founder.node
  const { node, mesh, log, get } = await start({ dataDir, archive: { url, credentials }, metrics: '0' })
  await vi.waitFor(() => expect(log()).toMatch(/ARCHIVE_BEHIND.+it refuses the credentials/), PATIENCE_MS)
  expect((await get('/readyz')).status).toBe(200)
  const metrics = await (await get('/metrics')).text()
  expect(metrics).toMatch(/^actor_mesh_archive_failing\S* 1$/m)

  vi.stubEnv('AWS_ACCESS_KEY_ID', credentials.accessKeyId)
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', credentials.secretAccessKey)
  onTestFinished(() => void vi.unstubAllEnvs())
  const refused = [
    await mesh('archive', 'verify', '--verbose'),
    await mesh('archive', 'take-over', '--yes', '--verbose'),
    await cli(['archive', 'verify', url, '--verbose']),
    await cli(['restore', url, '--verbose', '--data-dir', tempDir()]),
  ]
  for (const each of refused)
    expect(each).toMatchObject({ code: 10, err: expect.stringContaining('it refuses the credentials') })
  await vi.waitFor(async () => expect((await mesh('archive')).code).toBe(1), 30_000)
  const inAddress = `s3://${credentials.accessKeyId}:${credentials.secretAccessKey}@shop/mesh`
  const shown = [
    refused,
    metrics,
    log(),
    await mesh('status', '--json'),
    await mesh('archive'),
    await node.admin.archive.verify().catch((error: unknown) => error),
    await cli(['restore', inAddress, '--verbose', '--data-dir', tempDir()]),
    await cli(['node', '--archive', inAddress, '--verbose', '--data-dir', tempDir()], { createNode }),
  ]
  const all = inspect(shown, { depth: null, maxStringLength: null })
  for (const secret of Object.values(credentials)) expect(all).not.toContain(secret)
})

test('a peer shows its archive before the store has answered', async () => {
  const store = createServer(() => {})
  const url = await bucketAt(store)
  const { node } = await start({})
  await node[CLOSE]()
  const credentials = { accessKeyId: 'a', secretAccessKey: 'b' }
  const { mesh } = await start({ dataDir: node.dataDir, archive: { url, credentials } })
  expect(unwrapped((await mesh('status')).out)).toContain(`archive ${url} newest none known yet`)
})

test('a mesh without an archive says so calmly', async () => {
  const node = await fakeNode()
  expect((await cli(['status'], { node })).out).toMatch(/\narchive +none\n/)
  expect(await cli(['archive'], { node })).toMatchObject({
    code: 0,
    out: expect.stringContaining('--archive'),
  })
})

test.each([
  [['restore', 'a.backup', '--at', 'yesterday'], 'is not a time'],
  [['archive', 'verify', '--key-file', 'key'], 'uses its own key'],
])('%j is refused with advice', async (argv, advice) => {
  expect(await cli(argv)).toMatchObject({ code: 2, err: expect.stringContaining(advice) })
})
