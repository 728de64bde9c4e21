// Calls that their actor stores, because they write to another actor or take a checkpoint. Many end as dead letters, which an
// operator retries.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { Ledger, type Tried, WideLedger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

/** `app` is the head, and hosts nothing. Each ledger has a shard of its own. */
async function stage(isIsolated = false) {
  const app = nameOf(0)
  const world = { afterWrite: (): Promise<void> | void => {}, stalls: false }
  const pause = (ms: number) => new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
  class Payer extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = {
      ...Ledger.options,
      resources: {},
      ...(isIsolated && { isolation: SIM_ISOLATION }),
    }
    constructor(...tokens: string[]) {
      super()
      this.state.tokens = tokens
    }
    async order(token: string): Promise<void> {
      await this.context.actor(Payer, 'a').send.pay(token)
    }
    plan(token: string): void {
      this.schedule.after(0, this.pay, token)
    }
    async pay(token: string): Promise<void> {
      const bank = this.context.actor(Payer, 'bank')
      await bank.add(token)
      await world.afterWrite()
      await bank.with({ timeoutMs: world.stalls ? 100 : 30_000 }).stall()
      this.add(token)
    }
    async payOrGiveUp(token: string): Promise<void> {
      await this.pay(token).catch(() => Promise.reject(new Error('the bank is slow')))
    }
    async payWithKey(token: string): Promise<void> {
      await this.context.actor(Payer, 'bank').with({ idempotencyKey: token }).add(token)
      await world.afterWrite()
    }
    /** One branch throws while the other has yet to pay. */
    async payBeside(how: 'call' | 'send'): Promise<void> {
      const early = this.context.actor(Payer, 'bank')
      const paying = async (): Promise<void> => {
        await pause(100)
        const late = this.context.actor(Payer, 'bank')
        await Promise.all([early, late].map((bank) => (how === 'send' ? bank.send.add('x') : bank.add('x'))))
      }
      await Promise.all([paying(), Promise.reject(new Error('no paper'))])
    }
    payBesideInStep(how: 'call' | 'send'): void {
      this.workflows.start('one', this._payBeside, how)
    }
    async _payBeside(flow: Workflow, how: 'call' | 'send'): Promise<void> {
      await flow.step('pay', () => this.payBeside(how))
    }
    async payInRounds(rounds: number): Promise<void> {
      await this.context.actor(Payer, 'bank').add(rounds > 1 ? 'round' : 'last')
      if (rounds > 1) return this.checkpoint(rounds - 1)
      await world.afterWrite()
    }
    /** Like `payInRounds`, but its last round calls nobody. */
    async payAndWait(rounds: number): Promise<void> {
      if (rounds === 1) return world.afterWrite()
      await this.context.actor(Payer, 'bank').add(rounds > 1 ? 'round' : 'last')
      return this.checkpoint(rounds - 1)
    }
    ignoreCheckpoint(isFirst: boolean): string {
      if (isFirst) this.checkpoint(false)
      return 'done'
    }
    async stall(): Promise<void> {
      if (world.stalls) await pause(300)
      this.context.signal.throwIfAborted()
    }
    async payIfEven(token: string): Promise<Tried> {
      const tried = await this.context.actor(Payer, 'bank').addIfEven(token)
      await world.afterWrite()
      return tried
    }
  }
  const at = await meshOf(5, { types: [Payer, WideLedger], describe: (id) => ({ canHost: id !== app }) })
  const { mesh } = at
  const deadLetters = () => at.runtimes.get(app)!.deadLetters // `app` has a new runtime after a restart.
  const letters = () => mesh.await(deadLetters().list())
  const retry = async (force = false): Promise<void> => {
    const ids = (await letters()).map(({ id }) => id)
    await mesh.await(deadLetters().retry(ids, { force }))
    await mesh.clock.run(5000)
  }
  /** Ends the peer, and starts it again. */
  const crash = async (id: PeerId): Promise<void> => {
    const boot = at.boot(id)
    mesh.kill(id)
    await at.recovered(boot)
    await mesh.start(id)
  }
  /** Resolves when a run has written, and holds that run for ever. */
  const held = async (): Promise<void> => {
    let isHeld = false
    world.afterWrite = () => {
      world.afterWrite = () => {}
      isHeld = true
      return new Promise(() => {})
    }
    await mesh.until('a run has written', () => isHeld || at.failed.length > 0, 600_000)
  }
  await at.place('bank', at.ids[1]!, 'open')
  return { at, app, mesh, world, letters, retry, crash, held }
}

test('[trail-before-write]: a write does not leave while the journal of its caller cannot grow', async () => {
  const { at, app, mesh } = await stage()
  const host = at.ids[2]!
  await at.place('a', host, 'open')
  mesh.network.fate = (from, _to, { kind }) => (from === host && kind === 'append' ? 'lost' : 0)
  watch(at.send(app, 'a', 'pay', ['x']))
  await mesh.clock.run(500)
  expect(await at.tokens(app, 'bank')).toEqual(['open'])
})

test('each run between two checkpoints has a trail of its own, so equal calls are new ones', async () => {
  const { at, app } = await stage()
  await code(at.call(app, 'a', 'payInRounds', 3))
  expect(await at.tokens(app, 'bank')).toEqual(['open', 'round', 'round', 'last'])
})

test('[checkpoint-ends-method]: a method that returns something else than its checkpoint fails', async () => {
  const { at, app } = await stage()
  expect(await code(at.call(app, 'a', 'ignoreCheckpoint', true))).toBe('BAD_STATE_CHANGE')
})

test.each([
  ['payBeside', 'call', false],
  ['payBeside', 'send', false],
  ['payBeside', 'call', true],
  ['payBesideInStep', 'call', false],
])(
  '[thrown-run-makes-no-calls]: a branch of %s makes no %s after the throw (isolated: %s)',
  async (method, how, isIsolated) => {
    const { at, app, mesh } = await stage(isIsolated)
    await at.call(app, 'a', 'size')
    await code(at.call(app, 'a', method, how))
    await mesh.clock.run(2000)
    expect(await at.tokens(app, 'bank')).toEqual(['open'])
  },
)

const STARTS = [
  ['send', 'shop', 'order'],
  ['alarm', 'a', 'plan'],
]

test.each(STARTS)(
  '[call-has-one-owner]: a quarantined %s is left to its dead letter, whose retry pays once',
  { tags: 'night' },
  async (_, name, method) => {
    const { at, app, mesh, world, letters, retry, crash, held } = await stage()
    await at.call(app, 'a', 'size')
    watch(at.send(app, name, method, ['x']))
    for (await held(); at.failed.length === 0; await held()) await crash(at.owner('a'))
    world.afterWrite = () => {}
    await mesh.clock.run(900_000) // Long after the quarantine, the actor has still not finished the call.
    expect(await letters()).toMatchObject([{ method: 'pay', code: 'QUARANTINED' }])
    expect(await at.tokens(app, 'a')).toEqual([])
    await retry()
    expect(await at.tokens(app, 'a')).toEqual(['x'])
    expect(await at.tokens(app, 'bank')).toEqual(['open', 'x'])
  },
)

test.each(STARTS)(
  '[call-has-one-owner]: an interrupted %s waits for its dead letter through a crash, and goes on under its number',
  async (_, name, method) => {
    const { at, app, mesh, world, letters, retry, crash } = await stage()
    await at.place('a', at.ids[2]!, 'open')
    world.stalls = true
    await at.call(app, name, method, 'x')
    await mesh.clock.run(10_000)
    world.stalls = false
    await crash(at.owner('a'))
    await at.call(app, 'a', 'size')
    await mesh.clock.run(10_000)
    expect(await letters()).toMatchObject([{ method: 'pay' }])
    expect(await at.tokens(app, 'a')).toEqual(['open'])
    await retry()
    expect(await at.tokens(app, 'a')).toEqual(['open', 'x'])
    expect(await at.tokens(app, 'bank')).toEqual(['open', 'x'])
  },
)

test('beside a paused call, a target forgets the results of later writes, and keeps that of the paused one', async () => {
  const { at, app, mesh, world, letters, retry } = await stage()
  world.stalls = true
  await at.call(app, 'shop', 'order', 'x')
  await mesh.clock.run(10_000)
  world.stalls = false
  for (let n = 0; n < 20; n++) await at.call(app, 'a', 'pay', 'later')
  const { calls } = at.runtimes.get(at.owner('bank'))!.host.awake(at.key('bank'))!.live!.log
  expect(calls.toData().flatMap(([, , , results]) => results).length).toBeLessThan(10)
  await retry()
  expect(await letters()).toEqual([])
  expect((await at.tokens(app, 'bank')).filter((token) => token === 'x')).toEqual(['x'])
})

test('[nested-write-leaves-record]: a write that has changed nothing gives a rerun its first answer, also at a new host', async () => {
  const { at, app, mesh, crash, held } = await stage()
  await at.place('a', at.ids[2]!, 'open')
  const tried = at.send(app, 'a', 'payIfEven', ['x'])
  await held()
  await at.call(app, 'bank', 'add', 'even')
  await crash(at.owner('bank'))
  await crash(at.owner('a'))
  expect(await mesh.await(tried)).toMatchObject({ isAdded: false })
})

/** Calls the actor `new` from a peer that dies. The method then throws, after its write. */
async function throwUnheard(method: string) {
  const made = await stage()
  const { at, mesh, world, crash } = made
  const caller = at.ids[4]!
  const resume = Promise.withResolvers<void>()
  let hasWritten = false
  world.afterWrite = () => {
    hasWritten = true
    return resume.promise
  }
  watch(at.runtimes.get(caller)!.ref('Ledger', 'new', 'given')[method]!('x'))
  await mesh.until('it has written', () => hasWritten)
  await crash(caller)
  resume.reject(new Error('no paper'))
  await mesh.clock.run(10_000)
  return made
}

test('a call whose caller has died leaves a dead letter if it throws, also after a write with a key', async () => {
  const { letters } = await throwUnheard('payWithKey')
  expect(await letters()).toMatchObject([{ kind: 'call', cause: expect.stringContaining('no paper') }])
})

test('a call with a key leaves a dead letter if only its caller has died, and a repeat of the key withdraws the letter', async () => {
  const { at, app, mesh, world, crash, letters } = await stage()
  const caller = at.ids[4]!
  const pay = (from: PeerId) =>
    at.runtimes.get(from)!.call('Ledger', 'a', 'pay', ['x'], { idempotencyKey: 'order 1' })
  await at.place('a', at.ids[2]!, 'open')
  const resume = Promise.withResolvers<void>()
  let hasWritten = false
  world.afterWrite = () => {
    hasWritten = true
    return resume.promise
  }
  watch(pay(caller))
  await mesh.until('it has written', () => hasWritten)
  await crash(caller)
  await mesh.clock.run(1000) // The host learns that the caller is fenced.
  resume.reject(new Error('no paper'))
  await mesh.clock.run(10_000)
  expect(await letters()).toMatchObject([{ kind: 'call', cause: expect.stringContaining('no paper') }])
  world.afterWrite = () => {}
  await mesh.await(pay(app))
  await mesh.clock.run(5000)
  expect(await letters()).toEqual([])
  expect(await at.tokens(app, 'bank')).toEqual(['open', 'x'])
})

// After a restart of all peers, the registry lists the caller as live for some seconds more, although the caller has ended.
test.for([
  {
    ending: 'its time-out has expired',
    method: 'payAndWait',
    timeoutMs: 5000,
    cause: 'expired before the call could continue',
  },
  { ending: 'the round that it finishes after its time-out throws', timeoutMs: 5000, cause: 'no paper' },
  { ending: 'its rerun throws', timeoutMs: 600_000, cause: 'no paper' },
])(
  '[missing-caller-hears-nothing]: a call leaves a dead letter if $ending before its caller is known to be dead',
  async ({ method = 'payInRounds', timeoutMs, cause }) => {
    const { at, mesh, world, held, letters } = await stage()
    const caller = at.ids[4]!
    const others = at.ids.filter((id) => id !== caller)
    await at.place('a', at.ids[2]!, 'open')
    watch(at.runtimes.get(caller)!.call('Ledger', 'a', method, [2], { timeoutMs }))
    await held()
    for (const id of at.ids) mesh.kill(id)
    world.afterWrite = () => Promise.reject(new Error('no paper'))
    await mesh.clock.run(10_000)
    await mesh.await(Promise.all(others.map((id) => mesh.begin(id))))
    await mesh.clock.run(60_000)
    expect(await letters()).toMatchObject([{ kind: 'call', cause: expect.stringContaining(cause) }])
  },
)

test('[missing-caller-hears-nothing]: a rerun that gives up before its caller is known to be dead leaves a dead letter, whose retry pays once', async () => {
  const { at, app, mesh, world, held, letters, retry } = await stage()
  const caller = at.ids[4]!
  await at.place('a', at.ids[2]!, 'open')
  watch(at.runtimes.get(caller)!.call('Ledger', 'a', 'payOrGiveUp', ['x']))
  await held()
  for (const id of at.ids) mesh.kill(id)
  world.stalls = true
  await mesh.clock.run(10_000)
  await mesh.await(Promise.all(at.ids.filter((id) => id !== caller).map((id) => mesh.begin(id))))
  await mesh.clock.run(60_000)
  expect(await letters()).toMatchObject([
    { kind: 'call', cause: expect.stringContaining('the bank is slow') },
  ])
  world.stalls = false
  await retry()
  expect(await at.tokens(app, 'a')).toEqual(['open', 'x'])
  expect(await at.tokens(app, 'bank')).toEqual(['open', 'x'])
})

test('[missing-caller-hears-nothing]: the dead letter is withdrawn if the caller was only frozen, and gets the error', async () => {
  const { at, mesh, world, held, letters } = await stage()
  const host = at.owner('bank')
  await at.place('a', host, 'open')
  const caller = at.others(at.head, ...at.replicas('a'))[0]! // The host's recovery must not need the caller.
  const paying = at.send(caller, 'a', 'pay', ['x'])
  await held()
  let hasThrown = false
  world.afterWrite = () => {
    hasThrown = true
    throw new Error('no paper')
  }
  mesh.freeze(caller)
  await mesh.clock.run(3000)
  mesh.kill(host)
  await mesh.until('the rerun has thrown', () => hasThrown)
  await mesh.clock.run(500)
  expect(await letters()).toMatchObject([{ method: 'pay' }])
  mesh.thaw(caller)
  await expect(mesh.await(paying)).rejects.toThrow('no paper')
  await mesh.clock.run(5000)
  expect(await letters()).toEqual([])
})

test('the dead letter of a first call creates its actor when it is retried, with the first arguments', async () => {
  const { at, app, world, letters, retry } = await throwUnheard('pay')
  expect(await letters()).toMatchObject([{ kind: 'call', name: 'new' }])
  expect(await at.exists('new')).toBe(false)
  world.afterWrite = () => {}
  await retry(true)
  expect(await at.tokens(app, 'new')).toEqual(['given', 'x'])
})
