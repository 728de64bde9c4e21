// What docs/operating/trust.md promises about members without the encryption key, above all about a rented disk.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { serialize } from 'node:v8'
import { expect, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, index, type MeshNode, type NodeOptions, type Role, unique } from '../../index.ts'
import { METRICS } from '../../ops/observe/metrics-schema.ts'
import { insideOf, isWhole, soon, start, tempDir } from './test-support/nodes.ts'

const TOO_LOW = { code: 'ROLE_TOO_LOW', executed: 'no' }
const SECRET = 'Zq7-confidential'

class Patient extends Actor<{ finding: string }> {
  static readonly options = { readOnly: ['read'], retry: { attempts: 1 } } as const
  static readonly indexes = {
    finding: unique(({ finding }: Patient['state']) => finding && { key: finding, value: finding }),
    all: index(({ finding }: Patient['state']) => ({ key: 1, value: finding })),
  }
  override state = { finding: '' }
  write(finding: string): void {
    this.state.finding = finding
  }
  read(): string {
    return this.state.finding
  }
  fail(): void {
    throw new Error(this.state.finding)
  }
}

class Broken extends Actor {
  static readonly options = { maxRestarts: 0 }
  override onActivate(): void {
    throw new Error(SECRET)
  }
  touch(): void {}
}

const actors = { Patient, Broken }
const ada = (node: MeshNode) => node.actor(Patient, 'ada')
const findings = (node: MeshNode) => node.index(Patient, 'finding')
const first = (values: AsyncIterable<unknown>) => values[Symbol.asyncIterator]().next()

async function hostAnd(role: Role, options: Partial<NodeOptions> = {}) {
  const host = await start({ actors, encryption: { key: Buffer.alloc(32, 7) }, ...options })
  const other = await start({ name: 'other', actors, host: false, invite: await host.invite({ role }) })
  await isWhole([host, other])
  const { driver } = insideOf(other)
  const spies = [vi.spyOn(driver, 'service'), vi.spyOn(driver, 'message'), vi.spyOn(driver, 'gossip')]
  return {
    host,
    other,
    hasHeard: (text: string) => spies.some(({ mock }) => serialize(mock.calls).includes(text)),
    skipOwnChecks: () => vi.spyOn(driver, 'roleOf').mockReturnValue('admin'),
  }
}

const callsAndWatches = (node: MeshNode) => [
  () => ada(node).read(),
  () => ada(node).write('forged'),
  () => node.kv.get('k'),
  () => node.kv.put('k', 'forged'),
  () => first(ada(node).watch.read()),
  () => first(node.kv.watch('k')),
  () => ada(node).presence('here').seen(),
]

const readsOfHosts = (node: MeshNode) => [
  () => node.states(Patient, ['ada']),
  () => findings(node).page({ states: true }),
  () => first(node.changes(Patient)),
  () => node.explainActor(Patient, 'ada'),
  () => node.transaction(async () => ada(node).read()),
  () => node.workflows(),
  () => node.consumers(),
  () => node.erase(),
]

async function expectRefused(deeds: readonly (() => PromiseLike<unknown>)[]): Promise<void> {
  for (const deed of deeds) await expect(deed(), String(deed)).rejects.toMatchObject(TOO_LOW)
}

const filesWith = (text: string, directory: string): readonly string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((file) => file.isFile() && readFileSync(join(file.parentPath, file.name)).includes(text))
    .map(({ name }) => name)

test('an honest keeper is told at once, also in an attached process, and its own status works', async () => {
  const { host, other } = await hostAnd('keep')
  for (const node of [other, await start({ actors, host: false, dataDir: other.dataDir })]) {
    await expectRefused([
      ...callsAndWatches(node),
      ...readsOfHosts(node),
      () => ada(node).send.write('forged'),
      () => findings(node).page(),
      () => findings(node).get(SECRET),
      () => findings(node).count(),
      () => findings(node).counts(),
      () => findings(node).status(),
      () => first(findings(node).watch()),
      () => node.hasActor(Patient, 'ada'),
      () => node.actors(),
    ])
    expect(node.status()).toMatchObject({ admitted: true, members: 2 })
    await soon(async () =>
      expect(await node.metrics()).toMatchObject([
        { memory: {} },
        { missing: 'does not tell that to a peer with the role "keep"' },
      ]),
    )
  }
  await soon(async () => expect(await host.metrics()).toMatchObject([{ memory: {} }, { memory: {} }]))
})

test('[keepers-only-keep]: a modified keeper hears no data, and none is on any disk or in the archive', async () => {
  const bucket = tempDir()
  const { host, other, hasHeard, skipOwnChecks } = await hostAnd('keep', { archive: join(bucket, 'archive') })
  await isWhole([host, other, await start({ host: false, invite: await host.invite({ role: 'keep' }) })])
  await host.metrics()
  await ada(host).write(SECRET)
  await host.kv.put('k', SECRET)
  await host.kv.put(SECRET, 1)
  await ada(host).send.fail()
  await soon(async () => expect(await host.deadLetters()).toHaveLength(1))
  await expect(host.actor(Broken, 'b').touch()).rejects.toThrow()
  expect(await findings(host).get(SECRET)).toMatchObject({ name: 'ada' })

  const own = skipOwnChecks()
  await expectRefused(callsAndWatches(other))
  await soon(() => expect(findings(other).with({ timeoutMs: 500 }).page()).rejects.toThrow('the role "keep"'))
  await other.metrics()
  own.mockRestore()

  expect([await ada(host).read(), await host.kv.get('k')]).toMatchObject([SECRET, { value: SECRET }])
  await host.verifyArchive()
  await host.backup(join(bucket, 'file'))
  await Promise.all([host[CLOSE](), other[CLOSE]()])
  expect([hasHeard('Patient/ada'), hasHeard(SECRET)]).toEqual([true, false])
  expect([other.dataDir, host.dataDir, bucket].flatMap((each) => filesWith(SECRET, each))).toEqual([])
})

test('a caller without the key reads rows, but no states, and watches none of the bookkeeping', async () => {
  const { host, other } = await hostAnd('call')
  await ada(host).write(SECRET)
  expect(await findings(other).get(SECRET)).toMatchObject({ value: SECRET })
  await expectRefused(readsOfHosts(other))
  const { driver } = insideOf(other)
  const send = driver.sendService.bind(driver)
  for (const change of [{ actor: 'mesh:jobs/all' }, { actor: 'mesh:dead-letters/all' }, { depth: 1 }]) {
    vi.spyOn(driver, 'sendService').mockImplementation((to, { service, body }) =>
      send(to, { service, body: service === 'watch' ? { ...(body as object), ...change } : body }),
    )
    await expectRefused([() => first(ada(other).watch.read())])
  }
})

test('a caller that becomes a keeper loses its watches, and no open invite brings them back', async () => {
  const { host, other } = await hostAnd('call')
  await ada(host).write('harmless')
  await host.invite({ role: 'call' })
  const watches = [ada(other).watch.read(), findings(other).watch()].map((each) =>
    each[Symbol.asyncIterator](),
  )
  for (const watch of watches) await watch.next()
  expect(await host.setRole('other', 'keep')).toMatchObject({ withdrawn: 1 })
  await ada(host).write(SECRET)
  await expectRefused(watches.map((watch) => () => watch.next()))
})

test('[role-holds-until-answer]: what a modified caller has asked for ends with its role', async () => {
  const { host, other, hasHeard } = await hostAnd('call')
  const [asker, asked] = [insideOf(other).driver, insideOf(host).driver]
  await ada(host).write('harmless')
  await first(ada(other).watch.read())
  const [arrived, demoted] = [Promise.withResolvers<void>(), Promise.withResolvers<never>()]
  asked.answer(METRICS, () => {
    arrived.resolve()
    return demoted.promise
  })
  const held = asker.ask(asked.self, METRICS, null, 60_000)
  await arrived.promise
  // An honest peer would close its links now, because a demotion ends its boot.
  vi.spyOn(asked, 'roleOf').mockImplementation((peer) => (peer === asker.self ? 'keep' : 'admin'))
  await ada(host).write(SECRET)
  await first(ada(host).watch.read())
  demoted.resolve(SECRET as never)
  await expect(held).rejects.toThrow('the role "keep"')
  expect([hasHeard('harmless'), hasHeard(SECRET)]).toEqual([true, false])
})

test('a host without the key reads rows, and gets states only encrypted', async () => {
  const { host, other, hasHeard } = await hostAnd('host')
  await ada(host).write(SECRET)
  const [asker, asked] = [insideOf(other).driver, insideOf(host).driver]
  const requests = vi.spyOn(asked, 'ask')
  await first(host.changes(Patient, { follow: false }))
  await host.workflows()
  await host.explainActor(Patient, 'ada')
  const replayed = requests.mock.calls.filter(([, { kind }]) =>
    ['states', 'workflows', 'actor'].includes(kind),
  )
  expect(replayed.map(([, { kind }]) => kind)).toContain('states')
  for (const request of replayed) await asker.ask(...request)
  await expect(other.actorState(Patient, 'ada')).rejects.toThrow('encrypted')
  await expect(first(other.changes(Patient))).rejects.toThrow('encrypted')
  expect(hasHeard(SECRET)).toBe(false)
  expect(await findings(other).get(SECRET)).toMatchObject({ value: SECRET })
})
