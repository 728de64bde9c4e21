// Alarms, sends, workflows and dead letters that one release stores, and another one runs.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, type StoredWork, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

const HOUR = 3_600_000
const WAYS = ['alarm', 'interval', 'send', 'constructor', 'workflow', 'result', 'app', 'transaction']

/** The bank is down until the test opens it. `unit`: the amount for one euro. */
function release(bank: { isOpen: boolean }, unit: number, statics: object = {}): ActorClass {
  class Account extends Actor<{ charged: number[] }> {
    static readonly options = {
      idleMs: 1000,
      retry: { attempts: 3, delayMs: HOUR, factor: 1, maxDelayMs: HOUR },
    }
    override state = { charged: [] as number[] }
    constructor(fee?: number) {
      super()
      if (fee !== undefined) this.state.charged.push(fee)
    }
    async order(way: string, euros = 20) {
      const amount = euros * unit
      if (way === 'alarm') this.schedule.with({ id: 'pay' }).after(HOUR, this.charge, amount)
      if (way === 'interval') this.schedule.every(HOUR, this._once, amount)
      if (way === 'send') await this.context.actor('Account', 'send').send['charge']!(amount)
      if (way === 'constructor') await this.context.actor('Account', way, amount).send['charge']!()
      if (way === 'workflow') this.workflows.start('pay', this._pay, amount)
      if (way === 'result') this.workflows.start('pay', this._quoted)
    }
    charge(amount?: number) {
      if (!bank.isOpen) throw new Error('503')
      if (amount !== undefined) this.state.charged.push(amount)
    }
    _once(amount: number) {
      if (this.state.charged.length === 0) this.charge(amount)
    }
    async _pay(flow: Workflow, amount: number) {
      await flow.sleep('trial', HOUR)
      await flow.turn('charge', () => this.charge(amount))
    }
    async _quoted(flow: Workflow) {
      await this._pay(flow, await flow.step('quote', () => 20 * unit))
    }
    async relay(amount: number) {
      await this.context.kv.put('relayed', true)
      if (!bank.isOpen) await new Promise(() => {})
      this.charge(amount)
    }
    cancel() {
      return [this.schedule.cancel('pay'), this.workflows.cancel('pay')]
    }
    alarms() {
      return this.schedule.list().map(({ args }) => args)
    }
    charged() {
      return this.state.charged
    }
  }
  return Object.assign(Account, statics)
}

const times = (factor: number) => (work: StoredWork) => ({
  ...work,
  args: work.args.map((amount) => amount * factor),
  results: Object.fromEntries(Object.entries(work.results).map(([step, amount]) => [step, amount * factor])),
})
const same = (state: object) => state
const raised = (migrateWork?: object, version = 1) => ({
  version,
  migrate: same,
  downgrade: same,
  migrateWork,
})

async function stage(peers: TestMeshOptions['peers'] = 1, unit = 1, statics: object = {}) {
  const bank = { isOpen: false }
  const lines: string[] = []
  const actors = { Account: release(bank, unit, statics) }
  const mesh = await createTestMesh({ peers, actors, patienceMs: 10, log: (line) => void lines.push(line) })
  onTestFinished(() => mesh.close())
  const call = (name: string, method: string, ...args: unknown[]) =>
    mesh.node.call('Account', name, method, args)
  return {
    mesh,
    bank,
    lines,
    call,
    deploy: (unit: number, statics: object) =>
      mesh.deploy({ actors: { Account: release(bank, unit, statics) } }),
    charged: (ways = WAYS) => Promise.all(ways.map((way) => call(way, 'charged'))),
    async orderAll() {
      for (const way of WAYS) await call(['send', 'constructor'].includes(way) ? 'shop' : way, 'order', way)
      await mesh.node.actor('Account', 'app').send['charge']!(20 * unit)
      await mesh.node.transaction((tx) => tx.actor('Account', 'transaction').send['charge']!(20 * unit))
      await mesh.advance('1 minute')
    },
  }
}

const each = (amount: number) => WAYS.map(() => [amount])

describe.each([1, 3])('on %d peers', (peers) => {
  test('[work-knows-its-version]: work passes through the entries of all versions since its own', async () => {
    const { mesh, bank, orderAll, deploy, charged } = await stage(peers)
    await orderAll()
    await deploy(100, raised({ 0: times(100) }))
    await mesh.advance('1 minute')
    await deploy(1000, raised({ 0: times(100), 1: 'unchanged', 2: times(10) }, 3))
    bank.isOpen = true
    await mesh.advance('3 hours')
    expect(await charged()).toEqual(each(20_000))
  })

  test('[undeclared-work-waits]: all kinds of work say why they wait, and go on with the release that declares them', async () => {
    const { mesh, bank, orderAll, deploy, charged } = await stage(peers)
    const existing = WAYS.filter((way) => way !== 'constructor')
    await charged(existing)
    await orderAll()
    await deploy(100, raised())
    bank.isOpen = true
    await mesh.advance('70 minutes')
    for (const way of existing) {
      const { answers, sentences, status } = await mesh.node.admin.actors.explain('Account', way)
      expect([answers, status.status]).toEqual([true, 'running'])
      expect(sentences[0]).toMatch(
        /has work that waits: .* of version 0, .*migrateWork = \{ 0: 'unchanged' \}/,
      )
    }
    expect(mesh.node.admin.actors.status('Account', 'constructor')?.cause).toContain('Account.constructor')
    expect(mesh.node.admin.status().warnings.join()).toContain('has work that waits')
    expect((await charged(existing)).flat()).toEqual([])
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
    await deploy(100, raised({ 0: times(100) }))
    await mesh.advance('1 minute')
    expect(mesh.node.admin.status().warnings.join()).not.toContain('has work that waits')
    expect(await charged()).toEqual(each(2000))
  })
})

test('an entry that throws, or is left over from the last release, converts nothing', async () => {
  const { mesh, bank, call, deploy } = await stage(1, 1, raised({ 0: times(100) }))
  await call('alarm', 'order', 'alarm')
  bank.isOpen = true
  const cause = async (migrateWork: object) => {
    await deploy(100, raised(migrateWork, 2))
    await mesh.advance('2 hours')
    return mesh.node.admin.actors.status('Account', 'alarm')?.cause
  }
  expect(await cause({ 0: 'unchanged' })).toContain("{ 1: 'unchanged' }")
  expect(await cause({ 1: () => {} })).toContain('migrateWork[1] failed for them: it must return the work')
  await expect(call('alarm', 'alarms')).rejects.toThrow('migrateWork[1] failed')
  expect(await call('alarm', 'charged')).toEqual([])
})

test('waiting work lets its actor sleep, and can be cancelled', async () => {
  const { mesh, bank, lines, call, deploy, charged } = await stage()
  for (const way of ['alarm', 'workflow']) await call(way, 'order', way)
  bank.isOpen = true
  await deploy(100, raised())
  await mesh.advance('1 day')
  for (const way of ['alarm', 'workflow']) {
    await call(way, 'charged')
    expect(mesh.node.admin.actors.status('Account', way)?.cause).toContain('migrateWork')
  }
  expect(lines.filter((line) => line.includes('waits for another release'))).toHaveLength(2)
  expect([await call('alarm', 'cancel'), await call('workflow', 'cancel')]).toEqual([
    [true, false],
    [false, true],
  ])
  await deploy(100, raised({ 0: times(100) }))
  await mesh.advance('1 hour')
  expect(await charged(['alarm', 'workflow'])).toEqual([[], []])
})

test('later sends stay behind one that waits', async () => {
  const { mesh, bank, call, deploy } = await stage()
  await call('send', 'charged')
  await call('shop', 'order', 'send')
  await deploy(100, raised())
  bank.isOpen = true
  await call('shop', 'order', 'send', 30)
  await mesh.advance('70 minutes')
  expect(mesh.node.admin.actors.status('Account', 'send')?.cause).toContain('migrateWork')
  await deploy(100, raised({ 0: times(100) }))
  await mesh.advance('1 minute')
  expect(await call('send', 'charged')).toEqual([2000, 3000])
})

test('a dead letter keeps its version', async () => {
  const { mesh, bank, orderAll, deploy, charged } = await stage()
  await orderAll()
  await mesh.advance('5 hours')
  await deploy(100, raised({ 0: times(100) }))
  bank.isOpen = true
  const ids = (await mesh.node.admin.deadLetters.list()).map(({ id }) => id)
  await mesh.node.admin.deadLetters.retry(ids, { force: true }) // The actor that has sent for the transaction is gone.
  await mesh.advance('1 minute')
  expect(await charged()).toEqual(each(2000))
})

test('a keyed call that a crash has left half done waits, too', async () => {
  const { mesh, bank, call, deploy } = await stage()
  await call('ada', 'charged')
  mesh.node.call('Account', 'ada', 'relay', [20], { idempotencyKey: 'k' }).catch(() => {})
  await mesh.advance(100)
  await mesh.crash(...mesh.peers)
  bank.isOpen = true
  await mesh.restart(mesh.peers[0]!, { actors: { Account: release(bank, 100, raised()) } })
  await mesh.advance('10 seconds')
  expect(await call('ada', 'charged')).toEqual([])
  await deploy(100, raised({ 0: times(100) }))
  await mesh.advance('10 seconds')
  expect(await call('ada', 'charged')).toEqual([2000])
})

test('an interval that is set again is known by its converted arguments', async () => {
  const { call, deploy } = await stage()
  await call('interval', 'order', 'interval')
  await deploy(100, raised())
  await expect(call('interval', 'order', 'interval')).rejects.toThrow('migrateWork')
  await deploy(100, raised({ 0: times(100) }))
  await call('interval', 'order', 'interval')
  await call('interval', 'order', 'interval', 0.2)
  expect(await call('interval', 'alarms')).toEqual([[2000], [20]])
})

test('after a rollback, unchanged work runs, and changed work needs the way back', async () => {
  for (const [unit, entry] of [
    [1, 'unchanged'],
    [100, times(100)],
  ] as const) {
    const { mesh, bank, orderAll, deploy, charged } = await stage(1, unit, raised({ 0: entry }))
    await orderAll()
    await mesh.node.admin.actors.migrate('Account', { to: 0 })
    await deploy(1, {})
    bank.isOpen = true
    await mesh.advance('70 minutes')
    if (unit === 100) {
      expect((await charged(['alarm', 'send', 'workflow'])).flat()).toEqual([])
      await deploy(1, { migrateWork: { 1: times(1 / 100) } })
      await mesh.advance('1 minute')
    }
    expect(await charged()).toEqual(each(20))
  }
})

test('a send of the new release brings its target to a new host', async () => {
  const { mesh, bank, call } = await stage(3)
  bank.isOpen = true
  const names = Array.from({ length: 8 }, (_, n) => `${n}`)
  for (const name of names) await call(name, 'charged')
  const last = mesh.peers.at(-1)!
  await mesh.restart(last, { actors: { Account: release(bank, 100, raised({ 0: times(100) })) } })
  for (const name of names) await mesh.peer(last).actor('Account', name).send['charge']!(2000)
  await mesh.advance('1 minute')
  expect(await Promise.all(names.map((name) => call(name, 'charged')))).toEqual(names.map(() => [2000]))
  expect(new Set(names.map((name) => mesh.hostOf(mesh.actor('Account', name))))).toEqual(new Set([last]))
})

test('a sender without the class means the version that runs', async () => {
  const { mesh, bank, call } = await stage([{}, { actors: {} }])
  const [host, caller] = mesh.peers as [number, number]
  await call('app', 'charged')
  await mesh.peer(caller).actor('Account', 'app').send['charge']!(20)
  await mesh.advance('1 minute')
  await mesh.restart(host, { actors: { Account: release(bank, 100, raised({ 0: times(100) })) } })
  bank.isOpen = true
  await mesh.advance('2 hours')
  expect(await call('app', 'charged')).toEqual([2000])
})

test('a deleted actor that is restored gets its work converted', async () => {
  const { mesh, bank, call, deploy, charged } = await stage()
  const ways = ['alarm', 'workflow', 'result']
  for (const way of ways) await call(way, 'order', way)
  await mesh.advance('1 minute')
  const at = new Date(mesh.now)
  await mesh.advance('1 minute')
  for (const way of ways) await mesh.node.deleteActor('Account', way)
  await deploy(100, raised({ 0: times(100) }))
  await mesh.node.admin.actors.restore('Account', { at })
  bank.isOpen = true
  await mesh.advance('2 hours')
  expect(await charged(ways)).toEqual([[2000], [2000], [2000]])
})

test.each([same, { 1: 'unchanged' }, { 0: 'same' }, { charge: same }])(
  '%o is no migrateWork for version 1',
  async (wrong) => {
    await expect(stage(1, 1, raised(wrong))).rejects.toThrow("static migrateWork = { 0: 'unchanged' }")
  },
)
