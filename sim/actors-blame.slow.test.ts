// Directed scenarios of work that ends its host. The mesh finds it among everything that ran there, and does not retry
// it for ever.

import { expect, test } from 'vitest'
import { encode } from '../checkpoint/records/codec.ts'
import { actorKey, type PeerId } from '../mesh/ids.ts'
import { isQuarantined } from '../mesh/registry/poison-checks.ts'
import { Actor } from '../node/api/actor.ts'
import { index } from '../node/api/indexes.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { workOf } from '../node/kernel/activation/poison/poison-checks.ts'
import { STEADY_MS } from '../node/kernel/activation/shared/health.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, LEDGER_KINDS, meshOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** Ends the process in which it runs, and records that. */
const deadly = {
  is: (_what: string, _name: string): boolean => false,
  end: (_peer: string): void => {},
  pause: async (): Promise<void> => {},
}

class Deadly extends Ledger {
  static readonly actorName = 'Ledger'
  #live(what: string): void {
    if (!deadly.is(what, this.context.name)) return
    deadly.end(this.context.peer)
    throw new Error('its process is gone')
  }
  protected override onActivate(): void {
    this.#live('onActivate')
  }
  override add(token: string): ReturnType<Ledger['add']> {
    this.#live(token)
    return super.add(token)
  }
  override all(): ReturnType<Ledger['all']> {
    this.#live('all')
    return super.all()
  }
  async later(): Promise<void> {
    await deadly.pause()
    this.#live('later')
  }
}

class Drowsy extends Deadly {
  static override readonly options = { ...Ledger.options, idleMs: 500 }
}

class Wakeful extends Deadly {
  static override readonly options = { ...Ledger.options, idleMs: 0 }
}

/** Restarts every process that ends, like a supervisor. */
async function supervised(
  type: typeof Ledger = Deadly,
): Promise<{ readonly at: ActorMesh; readonly ended: string[] }> {
  Object.assign(deadly, { is: () => false })
  const at = await meshOf(5, { types: [type, WideLedger] })
  const ended: string[] = []
  deadly.end = (peer) => {
    ended.push(peer)
    at.mesh.kill(peer as PeerId)
    void at.mesh.clock.run(0)
  }
  return { at, ended }
}

const quarantinedOf = (at: ActorMesh, name: string): readonly string[] =>
  (at.entry(name)?.poisonChecks ?? []).filter(isQuarantined).map(({ method }) => method)

/** Runs until then, and restarts ended processes. */
async function until(at: ActorMesh, what: string, condition: () => boolean, minutes = 1): Promise<void> {
  for (let time = 0; time < 120 * minutes; time++) {
    if (condition()) return
    await at.mesh.clock.run(500)
    for (const id of at.ids) if (!at.mesh.peers.has(id)) await at.mesh.start(id)
  }
  throw new Error(`not in time: ${what}`)
}

const NEIGHBOURS = ['b', 'c', 'd', 'e', 'f']

test.each(['add', 'all'])(
  '[blame-only-running-work] [quarantine-is-a-pause]: a call of %s that ends its hosts is quarantined; those that ran beside it are not',
  async (method) => {
    const { at, ended } = await supervised()
    const [zero, one] = at.ids as [PeerId, PeerId]
    const caller = at.head === zero ? zero : at.head
    for (const name of ['a', ...NEIGHBOURS])
      await at.place(name, one === caller ? at.ids[2]! : one, `${name}1`)
    deadly.is = (what, name) => name === 'a' && (what === 'deadly' || what === 'all')
    const killing = code(at.send(caller, 'a', method, method === 'add' ? ['deadly'] : []))
    const innocent = NEIGHBOURS.map((name) => code(at.send(caller, name, 'add', [`${name}2`])))
    const beside = code(at.send(caller, 'a', 'add', ['a2']))
    let answer = ''
    void killing.then((text) => {
      answer = text
    })
    await until(at, 'it is answered', () => answer !== '')
    expect(answer).toBe('QUARANTINED')
    expect(ended.length).toBe(3)
    expect(quarantinedOf(at, 'a')).toEqual([method])
    for (const call of [...innocent, beside]) expect(await at.mesh.await(call)).toContain('"size":2')
    // If anybody repeats the call, it is the same work, and refused at once.
    expect(
      await code(at.mesh.await(at.send(at.live[0]!.id, 'a', method, method === 'add' ? ['deadly'] : []))),
    ).toBe('QUARANTINED')
    deadly.is = () => false
    expect(await at.call(caller, 'a', 'size')).toMatchObject({ size: 2 })
    for (const name of NEIGHBOURS) expect(quarantinedOf(at, name)).toEqual([])
    // Repaired, and then restarted by a person.
    await at.mesh.await(at.runtimes.get(caller)!.restart('Ledger', 'a'))
    expect(
      await code(at.mesh.await(at.send(caller, 'a', method, method === 'add' ? ['deadly'] : []))),
    ).toMatch(/size/)
    expect(ended.length).toBe(3)
  },
)

test.each([true, false])(
  '[suspect-gives-way]: a call that waits for long work of another suspect is refused only if calls are behind it: %s',
  async (hasCallBehind) => {
    const { at } = await supervised(Wakeful)
    const [zero, one] = at.ids as [PeerId, PeerId]
    const work = workOf({ method: 'later', args: encode([]) })
    for (const name of ['a', 'b']) {
      await at.place(name, one, `${name}1`)
      const { driver } = at.mesh.peers.get(one)!
      const works = [{ actor: actorKey('Ledger', name), epoch: at.entry(name)!.epoch, ...work }]
      const about = { boot: driver.boot, works }
      await at.mesh.await(driver.command({ kind: 'trying', ...about }))
      for (let crashes = 0; crashes < 4; crashes++)
        await at.mesh.await(driver.command({ kind: 'tried', lostAt: 1, ...about }))
    }
    const long = Promise.withResolvers<void>()
    deadly.pause = () => long.promise
    const first = code(at.send(zero, 'a', 'later', []))
    await at.mesh.clock.run(100)
    const second = code(at.send(zero, 'b', 'later', []))
    await at.mesh.clock.run(100)
    const behind = hasCallBehind ? watch(at.send(zero, 'b', 'add', ['b2'])) : undefined
    await at.mesh.clock.run(5000)
    expect(behind?.settled ?? false).toBe(hasCallBehind)
    long.resolve()
    expect(await at.mesh.await(first)).not.toBe('QUARANTINED')
    expect((await at.mesh.await(second)) === 'QUARANTINED').toBe(hasCallBehind)
    await at.call(zero, 'b', 'later')
    await at.mesh.clock.run(1000)
    expect([quarantinedOf(at, 'a'), quarantinedOf(at, 'b')]).toEqual([[], []])
  },
)

test('[blame-only-running-work] [quarantine-is-a-pause]: a call that ends its hosts is quarantined, even if its caller abandons and repeats it', async () => {
  const { at, ended } = await supervised()
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  deadly.is = (what) => what === 'deadly'
  const answers: string[] = []
  await until(at, 'it is quarantined', () => {
    const call = at.runtimes.get(zero)!.call('Ledger', 'a', 'add', ['deadly'], { maxRetries: 0 })
    void code(call).then((answer) => answers.push(answer))
    return answers.includes('QUARANTINED')
  })
  expect(ended.length).toBe(3)
  expect(quarantinedOf(at, 'a')).toEqual(['add'])
  expect(await at.call(zero, 'a', 'add', 'a2')).toMatchObject({ size: 2 })
})

test.each(['deadly', 'onActivate'])(
  '[blame-only-running-work] [quarantine-is-a-pause]: the first call of a name is quarantined, too, although it creates nothing: %s',
  async (poison) => {
    const { at, ended } = await supervised()
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.tokens(zero, 'a')
    await at.move('a', one)
    deadly.is = (what) => what === poison
    at.send(zero, 'a', 'add', ['deadly'])
    await until(at, 'it is quarantined', () => quarantinedOf(at, 'a').length > 0)
    await at.mesh.clock.run(5000)
    expect([ended.length, await at.exists('a')]).toEqual([3, false])
  },
)

/** After this time at its next owner, the registry has forgotten that an actor lost a host. */
const FORGOTTEN_MS = STEADY_MS + 3000

test('[blame-only-running-work] [quarantine-is-a-pause]: a call that takes seconds to end its host is quarantined after three hosts, too', async () => {
  const { at, ended } = await supervised()
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  deadly.is = (what) => what === 'later'
  deadly.pause = () => new Promise((resolve) => at.mesh.clock.set(2 * FORGOTTEN_MS, resolve))
  const call = at.send(zero, 'a', 'later', [], 120_000)
  const seen = watch(call)
  await until(at, 'it is answered', () => seen.settled)
  expect([await code(call), ended.length]).toEqual(['QUARANTINED', 3])
})

const MINUTE_MS = 60_000

test('[blame-only-running-work]: a long call outlasts three kills that lie minutes apart', async () => {
  const { at } = await supervised()
  const caller = at.head
  await at.place('a', at.others(caller)[0]!, 'a1')
  const work = Promise.withResolvers<void>()
  deadly.pause = () => work.promise
  const call = at.send(caller, 'a', 'later', [], 60 * MINUTE_MS)
  for (let kills = 0; kills < 3; kills++) {
    const killAt = at.mesh.clock.now + 2.5 * MINUTE_MS
    await until(at, 'the time has come', () => at.mesh.clock.now >= killAt, 3)
    if (at.owner('a') === caller) throw new Error('the caller has become the host')
    at.mesh.kill(at.owner('a'))
  }
  work.resolve()
  const seen = watch(call)
  await until(at, 'it is answered', () => seen.settled)
  await expect(call).resolves.toBeUndefined()
})

test('[blame-only-running-work]: a call that takes 90 seconds to end its host is quarantined after four hosts', {
  tags: 'night',
}, async () => {
  const { at, ended } = await supervised()
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  deadly.is = (what) => what === 'later'
  deadly.pause = () => new Promise((resolve) => at.mesh.clock.set(1.5 * MINUTE_MS, resolve))
  const call = at.send(zero, 'a', 'later', [], 60 * MINUTE_MS)
  const seen = watch(call)
  await until(at, 'it is answered', () => seen.settled, 10)
  expect([await code(call), ended.length]).toEqual(['QUARANTINED', 4])
})

test('[blame-only-running-work] [quarantine-is-a-pause]: a call that is abandoned, and repeated only after its actor has run steadily, ends three hosts, too', async () => {
  const { at, ended } = await supervised()
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  deadly.is = (what) => what === 'deadly'
  const answers: string[] = []
  for (let n = 0; n < 4; n++) {
    const call = code(at.runtimes.get(zero)!.call('Ledger', 'a', 'add', ['deadly'], { maxRetries: 0 }))
    const seen = watch(call)
    await until(at, 'it is answered', () => seen.settled)
    answers.push(await call)
    await at.call(zero, 'a', 'size')
    await at.mesh.clock.run(FORGOTTEN_MS)
    expect(at.entry('a')!.crashes).toBeUndefined()
  }
  expect([answers.at(-1), ended.length]).toEqual(['QUARANTINED', 3])
})

test('[blame-only-running-work] [quarantine-is-a-pause]: an actor that ends its hosts at its start has to wait, until it is killed once; its neighbours continue', async () => {
  const { at, ended } = await supervised(Wakeful)
  const [zero, one] = at.ids as [PeerId, PeerId]
  const caller = at.head === zero ? zero : at.head
  const owner = one === caller ? at.ids[2]! : one
  for (const name of ['a', ...NEIGHBOURS]) await at.place(name, owner, `${name}1`)
  await at.mesh.clock.run(200)
  await at.call(caller, 'a', 'add', 'a2') // [proven-start-skips-check]
  deadly.is = (what, name) => name === 'a' && what === 'onActivate'
  at.mesh.kill(owner)
  await until(at, 'it is quarantined', () => quarantinedOf(at, 'a').length > 0)
  expect(ended.length).toBeLessThanOrEqual(3)
  const { length } = ended
  for (const name of NEIGHBOURS) expect((await at.tokens(caller, name)).length).toBe(1)
  const waiting = at.send(caller, 'a', 'all')
  await at.mesh.clock.run(15_000)
  expect(ended.length).toBe(length)
  deadly.is = () => false
  await at.mesh.await(at.runtimes.get(caller)!.restart('Ledger', 'a', { force: true }))
  expect(await at.mesh.await(waiting)).toMatchObject({ tokens: ['a1', 'a2'] })
})

sweep([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12], 3)(
  '[proven-start-skips-check]: a start that ends the host of a passivated actor is quarantined after three hosts, after %i calls',
  async (calls) => {
    const { at, ended } = await supervised(Drowsy)
    const caller = at.head
    await at.place('a', at.others(caller)[0]!, 'a')
    for (let n = 1; n < calls; n++) await at.call(caller, 'a', 'add', `${n}`.repeat(100))
    await at.mesh.clock.run(2000)
    deadly.is = (what) => what === 'onActivate'
    void code(at.send(caller, 'a', 'size'))
    await until(at, 'it is quarantined', () => quarantinedOf(at, 'a').length > 0)
    expect([ended.length, quarantinedOf(at, 'a')]).toEqual([3, ['']])
  },
)

test.each([{ type: Wakeful }, { type: Ledger }])(
  '[proven-start-skips-check]: actors that were serving start at their next owner without a record, unless that is lost too: $type.name',
  async ({ type }) => {
    const { at } = await supervised(type)
    const [owner] = at.others(at.head) as [PeerId]
    await at.place('a', owner, 'a1')
    await at.mesh.clock.run(200)
    await at.call(at.head, 'a', 'add', 'a2')
    const starts = new Set<PeerId>()
    at.mesh.network.fate = (from, _to, message) => {
      if (message.kind === 'cmd' && message.issued.command.kind === 'trying') starts.add(from)
      return 0
    }
    for (const recorded of [0, 1]) {
      const boot = at.boot(at.owner('a'))
      at.mesh.kill(at.owner('a'))
      await at.recovered(boot)
      await at.tokens(at.head, 'a')
      await at.mesh.clock.run(200)
      await at.call(at.head, 'a', 'add', `${recorded}`)
      expect(starts.size).toBe(recorded)
    }
  },
)

test.each(LEDGER_KINDS)(
  '[waiting-call-blamed-once]: the loss of hosts where an actor waits for its state does not quarantine it, %s',
  async (_, types) => {
    const hosts = new Set(['01'])
    const describe = (id: PeerId) => ({ canHost: hosts.has(id.slice(-2)) })
    const at = await meshOf(8, { types, describe, settings: { rebalanceMoves: 0 } })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.call(zero, 'a', 'add', 'a1')
    // They have to ask for the state.
    for (const next of at.others(zero, one, ...at.replicas('a')).slice(0, 3)) {
      hosts.add(next.slice(-2))
      at.mesh.kill(next)
      await at.mesh.start(next)
      await at.mesh.until('it is admitted', () => at.mesh.peers.get(next)!.driver.admitted)
    }
    at.onRestore = () => false
    const reading = at.send(zero, 'a', 'all')
    for (let lost = 0; lost < 3; lost++) {
      const owner = at.owner('a', zero)
      const boot = at.boot(owner)
      at.mesh.kill(owner)
      await at.recovered(boot)
      await at.mesh.until('it has another owner', () => at.entry('a', zero)?.owner !== boot)
      await at.mesh.clock.run(1000)
    }
    expect(quarantinedOf(at, 'a')).toEqual([])
    at.onRestore = () => true
    expect(await at.mesh.await(reading)).toMatchObject({ tokens: ['a1'] })
  },
)

test.each([
  ['a', 'post', ['x', 'Ledger', 'b']],
  ['b', 'arm', ['x', 100]],
])(
  '[quarantine-is-a-pause]: what %s.%s leaves to do ends three hosts, and is a dead letter after three more',
  { tags: 'night' },
  async (name, method, args) => {
    const { at, ended } = await supervised()
    await at.place('a', at.ids[1]!, 'a1')
    await at.place('b', at.ids[2]!, 'b1')
    deadly.is = (what) => what.startsWith('x.')
    await at.call(at.head, name, method, ...args)
    await until(at, 'it is quarantined', () => quarantinedOf(at, 'b').length > 0)
    await at.call(at.head, 'b', 'arm', 'y', 100)
    await at.mesh.clock.run(15_000)
    expect([ended.length, at.failed]).toEqual([3, []])
    expect(await at.tokens(at.head, 'b')).toContain('y.rung')
    await until(at, 'it has failed', () => at.failed.length > 0, 7)
    expect([ended.length, at.failed]).toMatchObject([6, [{ method: 'add', error: { code: 'QUARANTINED' } }]])
  },
)

class Brittle extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = Drowsy.options
  constructor() {
    super()
    if (!deadly.is('constructor', this.context.name)) return
    deadly.end(this.context.peer)
    throw new Error('its process is gone')
  }
}

test('[proven-start-skips-check]: so is a constructor that ends the host of a passivated actor', async () => {
  const { at, ended } = await supervised(Brittle)
  await at.place('a', at.others(at.head)[0]!, 'a')
  await at.call(at.head, 'a', 'add', 'b')
  await at.mesh.clock.run(2000)
  deadly.is = () => true
  void code(at.send(at.head, 'a', 'size'))
  await until(at, 'it is quarantined', () => quarantinedOf(at, 'a').length > 0)
  expect(ended.length).toBe(3)
})

test.each(['add', 'all'])(
  '[client-repeat-is-suspect]: %s is quarantined although each gateway ends with the host',
  async (method) => {
    const { at, ended } = await supervised()
    await at.place('a', at.ids[1]!, 'a1')
    deadly.is = (what) => what === 'deadly' || what === 'all'
    for (let hosts = 1; hosts <= 3; hosts++) {
      const { epoch } = at.entry('a')!
      const ref = at.runtimes.get(at.owner('a'))!.ref('Ledger', 'a')
      if (method === 'add') void code(ref.with({ idempotencyKey: 'k' }).add!('deadly'))
      else void code(ref.watch.all!()[Symbol.asyncIterator]().next())
      await until(at, 'its host has ended', () => ended.length === hosts)
      await at.mesh.clock.run(3000)
      expect(at.entry('a')!.epoch).toBeGreaterThan(epoch)
    }
    expect(quarantinedOf(at, 'a')).toEqual([method])
  },
)

test('[culprit-ends-one-host] [culprit-awaits-replicas]: a call that its host has named waits until that peer is back', async () => {
  const at = await meshOf(3, { types: [Deadly, WideLedger] })
  const [caller, host] = [at.head, at.others(at.head)[0]!]
  deadly.is = () => false
  await at.place('a', host, 'a1')
  const ended: string[] = []
  deadly.is = (what) => what === 'deadly'
  deadly.end = (peer) => {
    ended.push(peer)
    at.runtimes.get(peer as PeerId)!.culprits.reportRunning()
    at.mesh.freeze(peer as PeerId)
  }
  const call = () => code(at.call(caller, 'a', 'add', 'deadly'))
  expect(await call()).toBe('QUARANTINED')
  expect(quarantinedOf(at, 'a')).toEqual(['add'])
  at.mesh.kill(host)
  await at.mesh.clock.run(120_000)
  expect([await call(), ended]).toEqual(['QUARANTINED', [host]])
  deadly.is = () => false
  await at.mesh.start(host)
  await at.mesh.clock.run(5000)
  expect(await call()).toContain('"size":2')
  // The third peer has heard the report, too. It must not hold that against the repaired call.
  await at.move('a', at.ids.find((id) => id !== host && id !== at.owner('a'))!)
  at.mesh.kill(host)
  await at.mesh.clock.run(10_000)
  expect(await call()).toContain('"size":3')
})

/** Runs the test's code in places that are no method of a call. */
let reach = (_place: string): void => {}

class Devious extends Actor<{ text: string }> {
  static readonly actorName = 'Ledger'
  static readonly options = { methods: { read: { read: true } } }
  static readonly indexes = { all: index(({ text }: { text: string }) => void reach(`index ${text}`)) }
  override state = { text: '' }
  constructor() {
    super()
    reach('constructor')
  }
  read(): void {}
  set(text: string): void {
    this.state.text = text
  }
  begin(): void {
    for (const id of ['a', 'b', 'c']) this.workflows.start(id, this._work)
  }
  async _work(flow: Workflow): Promise<void> {
    await flow.sleep('a while', 500)
    await flow.step('only', () => reach(`step ${flow.id}`))
    await flow.turn('last', () => this.set(flow.id))
  }
}

class OwnFields extends Actor {
  static readonly actorName = 'Ledger'
  #text = ''
  set(text: string): void {
    this.#text = text
  }
  getState(): object {
    reach(`getState ${this.#text}`)
    return {}
  }
  loadState(): void {}
}

test.each([
  ['constructor', 'read', Devious],
  ['index deadly', 'set', Devious],
  ['getState deadly', 'set', OwnFields],
  ['step b', 'begin', Devious],
  ['index b', 'begin', Devious],
])('[culprit-ends-one-host]: "%s" after a call of %s', { tags: 'night' }, async (place, method, type) => {
  reach = () => {}
  const at = await meshOf(5, { types: [type, WideLedger] })
  const reports: boolean[] = []
  reach = (reached) => {
    if (reached !== place) return
    const host = at.owner('a')
    reports.push(at.runtimes.get(host)!.culprits.reportRunning())
    at.mesh.freeze(host)
  }
  for (const caller of method === 'begin' ? [at.head] : at.ids.slice(0, 2))
    void at.send(caller, 'a', method, ['deadly'])
  await at.mesh.clock.run(25_000)
  expect(reports).toEqual([true])
  expect(quarantinedOf(at, 'a')).toHaveLength(1)
})

/** Keeps a closing host waiting. */
class Clinging extends Ledger {
  static readonly actorName = 'Ledger'
  protected override onDeactivate(): Promise<void> {
    return new Promise(() => {})
  }
}

test.each([
  ['', Ledger],
  [', whatever holds them up', Clinging],
])(
  '[blame-only-running-work]: the work of hosts that close gracefully is not blamed%s',
  { tags: 'night' },
  async (_, type) => {
    const at = await meshOf(5, { types: [type, WideLedger] })
    const [zero, one, two, three, four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
    await at.place('b', zero, 'b1')
    await at.place('a', one, 'a1')
    for (let n = 0; n < 10; n++) await at.call(zero, `c${n}`, 'add', 'c')
    const long = code(at.send(zero, 'a', 'slowly', ['a2', 'Ledger', 'b', 1_000_000], 600_000))
    let answer = ''
    void long.then((text) => {
      answer = text
    })
    for (let restart = 0; restart < 5; restart++) {
      await at.mesh.clock.run(1000)
      const owner = at.owner('a')
      if (owner === zero) break
      const boot = at.boot(owner)
      await at.mesh.await(at.runtimes.get(owner)!.finish('closing'))
      at.mesh.kill(owner)
      await at.recovered(boot)
      await at.mesh.start(owner)
    }
    expect([one, two, three, four]).toContain(at.owner('a'))
    expect(answer).toBe('')
    expect(at.entry('a')!.poisonChecks?.filter(({ lost }) => lost > 0) ?? []).toEqual([])
  },
)
