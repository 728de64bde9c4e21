// A node of its own process's disk and sockets, read over HTTP as Prometheus and a container's supervisor do.

import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Logger, pino } from 'pino'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { callEnded } from '../../api/channels.ts'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, index, type MeshNode, type NodeOptions, PoolWorker } from '../../index.ts'
import { readExposition, type Sample } from './test-support/exposition.ts'

class Counter extends Actor<{ count: number }> {
  static readonly options = { methods: { both: { transaction: true } } }
  static readonly indexes = { byCount: index((s) => ({ key: s.count })) }
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
  async both(other: string): Promise<void> {
    this.increment()
    await this.context.actor(Counter, other).increment()
  }
  plan(): void {
    for (const ms of [0, 0, 600_000]) this.schedule.after(ms, this.hang)
  }
  async hang(): Promise<void> {
    await hanging.promise
  }
  fail(): void {
    throw Object.assign(new Error('no'), { code: 'NOPE' })
  }
}

class Echo extends PoolWorker {
  work(input: string): string {
    return input
  }
}

const hanging = Promise.withResolvers<void>()
const open: { readonly node: MeshNode; readonly dir: string }[] = []
afterEach(async () => {
  for (const { node, dir } of open.splice(0).reverse()) {
    await node[CLOSE]()
    rmSync(dir, { recursive: true, force: true })
  }
})

/** Starts a node that serves its metrics, and finds out where. */
async function start(options: Partial<NodeOptions> = {}): Promise<{ node: MeshNode; url: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'metrics-'))
  let url = ''
  const write = (line: string): void => {
    url ||= JSON.parse(line).url ?? ''
  }
  const logger: Logger = pino({ level: 'info' }, { write })
  const node = await createNode({
    dataDir: dir,
    actors: { Counter },
    metrics: '0',
    logger,
    keep: true,
    ...options,
  })
  open.push({ node, dir })
  return { node, url }
}

const sampleOf = (samples: readonly Sample[], name: string, labels: Readonly<Record<string, string>> = {}) =>
  samples.find(
    (each) =>
      each.name === name && Object.entries(labels).every(([key, value]) => each.labels[key] === value),
  )?.value

/** Metrics and their labels. */
const namesIn = (text: string): string[] => [
  ...new Set(text.match(/\b(?:actor_mesh|rpc|process|nodejs)_\w+/g)),
]

test('a node serves what it measures, and never the names of its actors', async () => {
  const { node, url } = await start({ actors: { Counter, Echo } })
  await node.admin.pools.submit('Echo', 'job-of-somebody', [], { workers: 1, hasMore: true })
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
  const counter = node.actor(Counter, 'of-somebody')
  for (let call = 0; call < 3; call++) await counter.increment()
  await expect(counter.fail()).rejects.toMatchObject({ code: 'NOPE' })
  for (const method of ['wrong', 'other'])
    callEnded.publish({
      peer: node.peerId,
      type: 'Counter',
      name: 'of-somebody',
      method,
      durationMs: 1,
      error: 'UNKNOWN_METHOD',
    })

  const response = await fetch(`${url}/metrics`)
  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8')
  const text = await response.text()
  const samples = readExposition(text)
  const served = 'rpc_server_call_duration_seconds_count'
  expect(sampleOf(samples, served, { rpc_method: 'Counter/increment' })).toBe(3)
  expect(sampleOf(samples, served, { rpc_method: 'Counter/fail', error_type: 'NOPE' })).toBe(1)
  const unknown = { rpc_method: '_OTHER', error_type: 'UNKNOWN_METHOD' }
  expect(sampleOf(samples, 'rpc_client_call_duration_seconds_count', unknown)).toBe(2)
  expect(sampleOf(samples, 'actor_mesh_actors')).toBe(1)
  expect(sampleOf(samples, 'actor_mesh_ready')).toBe(1)
  expect(sampleOf(samples, 'actor_mesh_heads')).toBe(1)
  expect(sampleOf(samples, 'actor_mesh_risks', { actor_mesh_risk_intended: 'true' })).toBe(1)
  expect(sampleOf(samples, 'actor_mesh_risks', { actor_mesh_risk_intended: 'false' })).toBe(0)
  expect(sampleOf(samples, 'actor_mesh_append_duration_seconds_count')).toBeGreaterThan(0)
  expect(
    sampleOf(samples, 'actor_mesh_disk_used_bytes', { actor_mesh_disk_content: 'journals' }),
  ).toBeGreaterThan(0)
  expect(sampleOf(samples, 'actor_mesh_pool_jobs', { actor_mesh_pool_waits_for: 'inputs' })).toBe(1)
  expect(text).not.toContain('of-somebody')
  for (const file of ['grafana.json', 'alerts.yml'])
    expect(namesIn(text)).toEqual(
      expect.arrayContaining(namesIn(readFileSync(`docs/operating/metrics/${file}`, 'utf8'))),
    )

  const { error, status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: text })
  if (error === undefined) expect(`${stdout}${stderr}`).toBe('')
  if (error === undefined) expect(status).toBe(0)
})

test('the process with the port shows all processes of its machine, and the machine once', async () => {
  const holder = await start({ name: 'shop' })
  const attached = await start({ dataDir: holder.node.dataDir })
  const processes = () => holder.node.admin.members.list()[0]!.processes?.filter(({ host }) => host)
  await expect.poll(processes, { timeout: 20_000 }).toHaveLength(2)
  const names = Array.from({ length: 40 }, (_, n) => `${n}`)
  await Promise.all(names.map((name) => attached.node.actor(Counter, name).increment()))
  const label = `shop:${process.pid}`
  for (const { url } of [holder, attached]) {
    const samples = readExposition(await (await fetch(`${url}/metrics`)).text())
    const all = (name: string) => samples.filter((each) => each.name === name)
    const processesIn = (name: string) =>
      all(name)
        .map(({ labels }) => labels.actor_mesh_process)
        .sort()
    const runs = all('rpc_server_call_duration_seconds_count').filter(
      ({ labels }) => labels.rpc_method === 'Counter/increment',
    )
    expect(runs.reduce((sum, { value }) => sum + value, 0)).toBe(40)
    expect(processesIn('actor_mesh_actors')).toEqual([label, undefined])
    for (const name of ['actor_mesh_members', 'actor_mesh_disk_free_bytes', 'actor_mesh_memory_budget_bytes'])
      expect(processesIn(name)).toEqual([undefined])
    await expect.poll(async () => (await fetch(`${url}/readyz`)).text(), { timeout: 20_000 }).toBe('ok\n')
  }
  await expect(holder.node.admin.members.expel(label)).rejects.toThrow(/is a process.*name the machine: shop/)
  expect(await attached.node.admin.metrics()).toMatchObject([
    { peer: { name: 'shop' }, disk: {} },
    { peer: { name: label } },
  ])
  await expect
    .poll(() => holder.node.admin.status(), { timeout: 20_000 })
    .toMatchObject({
      actorsHere: 40,
      processes: [
        { name: 'shop', pid: process.pid },
        { name: label, host: true },
      ],
      warnings: [],
    })
})

test('transactions are counted by outcome, with their retries and their waits for locks', async () => {
  const { node, url } = await start()
  const [a, b] = [node.actor(Counter, 'a'), node.actor(Counter, 'b')]
  await Promise.all([a.increment(), b.increment()])
  const [hasA, hasB] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const cross = (first: string, own: typeof hasA, other: typeof hasA, second: string) =>
    node.transaction(async (tx) => {
      await tx.actor(Counter, first).increment()
      own.resolve()
      await other.promise
      await tx.actor(Counter, second).increment()
    })
  await Promise.all([cross('a', hasA, hasB, 'b'), cross('b', hasB, hasA, 'a')])
  await expect(node.transaction((tx) => tx.actor(Counter, 'a').fail())).rejects.toMatchObject({
    code: 'NOPE',
  })
  await a.both('b')

  const samples = readExposition(await (await fetch(`${url}/metrics`)).text())
  const ended = (rpc_method: string, actor_mesh_transaction_outcome: string) =>
    sampleOf(samples, 'actor_mesh_transaction_duration_seconds_count', {
      rpc_method,
      actor_mesh_transaction_outcome,
    })
  expect(ended('node.transaction', 'committed')).toBe(2)
  expect(ended('node.transaction', 'aborted')).toBe(1)
  expect(ended('Counter/both', 'committed')).toBe(1)
  expect(sampleOf(samples, 'actor_mesh_transaction_retries_total')).toBeGreaterThan(0)
  expect(sampleOf(samples, 'actor_mesh_lock_wait_duration_seconds_count')).toBeGreaterThanOrEqual(8)
  // A conflict is no error of a method or a call.
  expect(new Set(samples.flatMap(({ labels }) => labels.error_type ?? []))).toEqual(new Set(['NOPE']))
})

test('alarms that are overdue count as late', async () => {
  const { node, url } = await start()
  const late = async () =>
    sampleOf(readExposition(await (await fetch(`${url}/metrics`)).text()), 'actor_mesh_alarms_late')
  await node.actor(Counter, 'x').plan()
  await expect.poll(late, { timeout: 20_000 }).toBe(2)
  hanging.resolve()
  await expect.poll(late, { timeout: 20_000 }).toBe(0)
})

test('it says whether it is alive and ready, and ends with the node', async () => {
  const { node, url } = await start()
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`${url}${path}`)
    return `${response.status} ${await response.text()}`
  }
  expect(await get('/livez')).toBe('200 ok\n')
  expect(await get('/readyz')).toBe('200 ok\n')
  expect(await get('/')).toBe('404 there is /metrics, /livez, /readyz, /servingz\n')
  await node[CLOSE]()
  await expect(fetch(`${url}/livez`)).rejects.toThrow()
})

test('after a loss, the others are not ready but go on serving, and the last one cannot hand over', async () => {
  const a = await start()
  const invite = await a.node.admin.members.invite({ uses: 2 })
  const [b, c] = [await start({ invite }), await start({ invite })]
  await a.node.actor(Counter, 'x').increment()
  const statuses = async () => [
    (await fetch(`${a.url}/readyz`)).status,
    (await fetch(`${a.url}/servingz`)).status,
  ]
  await expect.poll(statuses, { timeout: 20_000 }).toEqual([200, 200])
  await c.node[CLOSE]()
  expect(await statuses()).toEqual([503, 200])
  await b.node[CLOSE]()
  expect(await a.node.leave()).toEqual({ handedOver: false })
  expect(await (await start()).node.leave()).toEqual({ handedOver: true })
})

test('a peer that still waits for its mesh is alive, but not ready', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'metrics-'))
  const answers = Promise.withResolvers<readonly string[]>()
  const write = async (line: string): Promise<void> => {
    const { url } = JSON.parse(line)
    if (url === undefined) return
    const pages = ['/livez', '/readyz'].map(async (path) => (await fetch(url + path)).text())
    answers.resolve(Promise.all(pages))
  }
  const starting = createNode({
    dataDir: dir,
    join: ['127.0.0.1:9'],
    secret: randomBytes(32).toString('base64url'),
    joinTimeoutMs: 3000,
    metrics: '0',
    logger: pino({ level: 'info' }, { write }),
  })
  const [pages, outcome] = await Promise.all([answers.promise, starting.catch((error: unknown) => error)])
  expect(pages).toEqual(['ok\n', 'the mesh has not admitted this peer yet. Its log says what it waits for\n'])
  expect(outcome).toMatchObject({ code: 'JOIN_FAILED' })
  rmSync(dir, { recursive: true, force: true })
})

test('it passes no health check before its app has the node, and can open a port', async () => {
  const archive = mkdtempSync(join(tmpdir(), 'archive-'))
  onTestFinished(() => rmSync(archive, { recursive: true, force: true }))
  const listening = Promise.withResolvers<string>()
  const write = (line: string): void => listening.resolve(JSON.parse(line).url)
  let isStarting = true
  const started = start({ archive: join(archive, 'mesh'), logger: pino({}, { write }) }).finally(() => {
    isStarting = false
  })
  const url = await listening.promise
  const statuses = new Set<number>()
  while (isStarting) {
    const response = await fetch(`${url}/servingz`)
    if (isStarting) statuses.add(response.status)
    await response.text()
  }
  await started
  expect(statuses).not.toContain(200)
})

test('a port in use and a wrong address are told before the node joins', async () => {
  const { url } = await start()
  const port = new URL(url).port
  await expect(start({ metrics: port })).rejects.toMatchObject({
    code: 'PORT_IN_USE',
    message: expect.stringContaining(`127.0.0.1:${port}`),
  })
  await expect(start({ metrics: 'http://x' })).rejects.toMatchObject({ code: 'BAD_INPUT' })
})
