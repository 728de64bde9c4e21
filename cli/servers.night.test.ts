// Servers and visitors, with real disks and sockets, and the recipes of docs/operating/servers.md.

import { randomBytes } from 'node:crypto'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode, type MeshNode, type NodeOptions } from '../node/index.ts'
import { Counter, soon } from '../node/net/trust/test-support/nodes.ts'
import { measuredNodes } from '../node/ops/metrics/offer.ts'
import { ReservedPorts } from '../node/peer/platform/reserved-ports.ts'
import { cli, startCli, tempDir } from './test-support/run-cli.ts'

const ADVICE = /is a visitor.*keep: true.*MESH_JOIN/s

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const logger = pino({ level: 'silent' })
  const node = await createNode({
    dataDir: tempDir(),
    actors: { Counter },
    control: true,
    logger,
    ...options,
  })
  onTestFinished(() => node[CLOSE]())
  return node
}

async function freeAddresses(count: number): Promise<string[]> {
  const reserved = new ReservedPorts()
  onTestFinished(() => reserved.free())
  return (await reserved.takeMany(count)).map((port) => `127.0.0.1:${port}`)
}

const mesh = ({ dataDir }: MeshNode, command: string) => cli([...command.split(' '), '--data-dir', dataDir])
const succeeds = async (node: MeshNode, command: string) =>
  expect(await mesh(node, command)).toMatchObject({ code: 0, err: '' })
const readinessOf = ({ peerId }: MeshNode) =>
  [...measuredNodes].find(({ peer }) => peer === peerId)!.readiness
const add = (node: MeshNode) => node.actor(Counter, 'visits').increment()
const withDuties = (node: MeshNode) =>
  node.admin.members
    .list()
    .flatMap(({ name, host, keep }) => (host || keep ? name : []))
    .sort()

test('[replicas-are-declared]: a single server outlives its scripts, which take nothing from it when it stops', async () => {
  let server = await start({ name: 'a' })
  const invite = await server.admin.members.invite({ uses: 3, role: 'admin' })
  const scripts = [await start({ invite }), await start({ invite }), await start({ invite, host: false })]
  for (const script of scripts) await add(script)
  expect(await server.leave()).toMatchObject({ handedOver: true })
  await scripts[0]![CLOSE]()
  server = await start({ name: 'a', dataDir: server.dataDir })
  scripts[0] = await start({ dataDir: scripts[0]!.dataDir })
  for (const script of scripts) await add(script)
  expect(withDuties(server)).toEqual(['a'])

  await Promise.all([scripts[0][CLOSE](), scripts[1]![CLOSE](), scripts[2]!.leave()])
  expect(await add(server)).toBe(7)
  await soon(() =>
    expect(server.admin.status()).toMatchObject({
      members: 1,
      registryReplicas: 1,
      warnings: [],
      missingLinks: [],
    }),
  )
  expect(await readinessOf(server).whyNotReady()).toBeUndefined()
})

test('[replicas-are-declared]: scripts with the settings of three servers neither found the mesh nor replace a server', async () => {
  const join = await freeAddresses(3)
  const shared = { join, secret: randomBytes(32).toString('hex'), expect: 3 }
  const [a, b, c, ...scripts] = await Promise.all([
    ...join.map((address, at) => start({ ...shared, name: 'abc'[at]!, listen: [address] })),
    start(shared),
    start({ ...shared, listen: ['127.0.0.1:0'] }),
    start({ ...shared, host: false, keep: false }),
  ])
  await succeeds(a!, 'wait --for members=3,replicas-ok')
  await c!.leave()
  for (const script of scripts) await add(script)
  expect([withDuties(a!), a!.admin.status().registryReplicas]).toEqual([['a', 'b', 'c'], 3])
  await Promise.all(scripts.map((script) => script[CLOSE]()))
  expect(await add(b!)).toBe(4)
})

test('[only-copy-stays]: a new container beside the only server is told what to do, and that works', async () => {
  const old = await start({ name: 'old' })
  await add(old)
  const lines: string[] = []
  const logger = pino({ level: 'warn' }, { write: (line) => void lines.push(line) })
  const visitor = await start({ invite: await old.admin.members.invite({ role: 'admin' }), logger })
  expect(lines.join()).toMatch(ADVICE)
  expect(await readinessOf(visitor).whyNotReady()).toMatch(ADVICE)
  expect(await readinessOf(visitor).whyNotServing()).toMatch(ADVICE)
  for (const node of [old, visitor]) {
    await soon(() => expect(node.admin.status().warnings.join()).toMatch(ADVICE))
    for (const condition of ['members=2', 'replicas-ok'])
      expect((await mesh(node, `wait --for ${condition} --timeout 1ms`)).err).toMatch(ADVICE)
  }

  await visitor.leave()
  const next = await start({ dataDir: visitor.dataDir, keep: true })
  await soon(async () => expect(await readinessOf(next).whyNotServing()).toBeUndefined())
  await soon(async () => expect(await readinessOf(next).whyNotReady()).toContain('"mesh members remove old"'))
  expect((await mesh(next, 'wait --for replicas-ok --timeout 1ms')).err).toContain('only old keeps')
  await succeeds(next, 'members remove old --yes')
  await old.closed
  await soon(async () => expect(await readinessOf(next).whyNotReady()).toBeUndefined())
  expect(await add(next)).toBe(2)
})

test('one machine grows to three, survives a loss, and becomes one again', async () => {
  const join = await freeAddresses(3)
  let a = await start({ name: 'a', listen: [join[0]!] })
  await add(a)
  const { invite } = JSON.parse((await mesh(a, 'members invite --uses 2 --role admin --json')).out)
  const b = await start({ name: 'b', listen: [join[1]!], join, invite })
  const c = await start({ name: 'c', listen: [join[2]!], join, invite })
  await succeeds(a, 'wait --for members=3,replicas-ok')
  await a[CLOSE]()
  expect(await add(b)).toBe(2)
  a = await start({ name: 'a', dataDir: a.dataDir, listen: [join[0]!] })
  await succeeds(a, 'wait --for members=3,replicas-ok')

  for (const name of ['c', 'b']) await succeeds(a, `members remove ${name} --yes`)
  await Promise.all([b.closed, c.closed])
  await a[CLOSE]()
  a = await start({ dataDir: a.dataDir })
  expect(await add(a)).toBe(3)
  await soon(() => expect(a.admin.status()).toMatchObject({ registryReplicas: 1, warnings: [] }))
})

test('the role "keep" and an earlier start declare a replica, and the role "call" needs no warning', async () => {
  const a = await start({ name: 'a' })
  const b = await start({ invite: await a.admin.members.invite(), keep: true })
  await b.leave()
  await add(await start({ name: 'b', dataDir: b.dataDir }))
  await start({ name: 'c', invite: await a.admin.members.invite({ role: 'keep' }) })
  await start({ invite: await a.admin.members.invite({ role: 'call' }) })
  await soon(() => expect(a.admin.status()).toMatchObject({ members: 4, registryReplicas: 3, warnings: [] }))
  expect(withDuties(a)).toEqual(['a', 'b', 'c'])
})

test('a second "mesh node" on one data directory says that it is no second peer', async () => {
  const server = await start()
  const run = startCli(['node', '--data-dir', server.dataDir], { createNode: start })
  await soon(() => expect(run.out()).toMatch(/is attached to it.*another --data-dir/s))
  expect((await mesh(server, 'status')).out).toMatch(/members +1\n.*holder +process.*attached +process/s)
})
