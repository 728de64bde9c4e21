// What docs/operating/trust.md promises about members that only keep copies or only call.

import { serialize } from 'node:v8'
import { expect, test, vi } from 'vitest'
import type { Role } from '../../../mesh/registry/roles.ts'
import { Actor, index, type MeshNode, unique } from '../../index.ts'
import { METRICS } from '../../ops/observe/metrics-schema.ts'
import { insideOf, isWhole, soon, start } from './test-support/nodes.ts'

const TOO_LOW = { code: 'ROLE_TOO_LOW', executed: 'no' }
const SECRET = 'Zq7-confidential'

class Patient extends Actor<{ finding: string }> {
  static readonly options = { methods: { read: { read: true } }, retry: { attempts: 1 } }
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

const actors = { Patient }
const ada = (node: MeshNode) => node.actor(Patient, 'ada')
const findings = (node: MeshNode) => node.index(Patient, 'finding')
const first = (values: AsyncIterable<unknown>) => values[Symbol.asyncIterator]().next()

async function hostAnd(role: Role) {
  const host = await start({ actors })
  const other = await start({
    name: 'other',
    actors,
    host: false,
    invite: await host.admin.members.invite({ role }),
  })
  await isWhole([host, other])
  const { driver } = insideOf(other)
  const spies = [vi.spyOn(driver, 'service'), vi.spyOn(driver, 'message'), vi.spyOn(driver, 'gossip')]
  const isCopy = (call: readonly unknown[]) =>
    call.some((each) => 'proofs' in Object(each) || 'blocks' in Object(each))
  return {
    host,
    other,
    /** In anything but the blocks of the logs that it keeps. */
    hasHeard: (text: string) =>
      spies.some(({ mock }) => serialize(mock.calls.filter((call) => !isCopy(call))).includes(text)),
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
]

const readsOfHosts = (node: MeshNode) => [
  () => node.states(Patient, ['ada']),
  () => findings(node).page({ states: true }),
  () => first(node.changes(Patient)),
  () => node.admin.actors.explain(Patient, 'ada'),
  () => node.transaction((tx) => tx.actor(Patient, 'ada').read()),
  () => node.admin.workflows.list(),
  () => node.admin.actors.erase(),
]

async function expectRefused(deeds: readonly (() => PromiseLike<unknown>)[]): Promise<void> {
  for (const deed of deeds) await expect(deed(), String(deed)).rejects.toMatchObject(TOO_LOW)
}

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
      () => node.admin.actors.list(),
    ])
    expect(node.admin.status()).toMatchObject({ admitted: true, members: 2 })
    await soon(async () => {
      const [own, ...others] = await node.admin.metrics()
      expect(own).toMatchObject({ memory: {} })
      expect(others.filter((each) => 'memory' in each)).toEqual([])
      expect(others.find(({ peer }) => peer.peerId === host.peerId)).toMatchObject({
        missing: 'does not tell that to a peer with the role "keep"',
      })
    })
  }
  const ofEachProcess = [{ memory: {} }, { memory: {} }, { memory: {} }]
  await soon(async () => expect(await host.admin.metrics()).toMatchObject(ofEachProcess))
})

test('[keepers-only-keep]: a modified keeper hears no data but its copies, and changes none', async () => {
  const { host, other, hasHeard, skipOwnChecks } = await hostAnd('keep')
  await isWhole([
    host,
    other,
    await start({ host: false, invite: await host.admin.members.invite({ role: 'keep' }) }),
  ])
  await host.admin.metrics()
  await ada(host).write(SECRET)
  await host.kv.put('k', SECRET)
  await host.kv.put(SECRET, 1)
  await ada(host).send.fail()
  expect(await findings(host).get(SECRET)).toMatchObject({ name: 'ada' })
  await soon(async () => expect(await host.admin.deadLetters.list()).toHaveLength(1))

  const own = skipOwnChecks()
  await expectRefused(callsAndWatches(other))
  await soon(() => expect(findings(other).with({ timeoutMs: 500 }).page()).rejects.toThrow('the role "keep"'))
  await other.admin.metrics()
  own.mockRestore()

  expect([await ada(host).read(), await host.kv.get('k')]).toMatchObject([SECRET, { value: SECRET }])
  expect([hasHeard('the role "keep"'), hasHeard(SECRET)]).toEqual([true, false])
})

test('a caller reads rows, but no states, and watches none of the bookkeeping', async () => {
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
  await host.admin.members.invite({ role: 'call' })
  const watches = [ada(other).watch.read(), findings(other).watch()].map((each) =>
    each[Symbol.asyncIterator](),
  )
  for (const watch of watches) await watch.next()
  expect(await host.admin.members.setRole('other', 'keep')).toMatchObject({ withdrawn: 1 })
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
