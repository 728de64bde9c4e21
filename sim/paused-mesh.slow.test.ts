// A restored mesh begins no work of the app until it is resumed, and then all that is overdue.

import { expect, onTestFinished, test } from 'vitest'
import { peerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { PoolWorker } from '../node/index.ts'
import { sweep } from '../test/sweep.ts'
import { seededRandom } from '../testnet/random.ts'
import { type App, AppRun } from './app-run.ts'

const MINUTE = 60_000
const SLEEPERS = Array.from({ length: 70 }, (_, n) => `sleeper-${n}`)

/** What has happened outside the mesh. */
let outside: string[] = []
/** The actors that have got an object. */
let started = new Set<string>()
/** While it is set, the slow parts of the app do not end. */
let isStuck = true
const slowPart = (): Promise<void> => (isStuck ? new Promise(() => {}) : Promise.resolve())

class Mailer extends Actor<{ isApproved: boolean }> {
  override state = { isApproved: false }
  protected override onActivate(): void {
    started.add(this.context.name)
  }
  mail(what: string): void {
    outside.push(`${what} of ${this.context.name}`)
  }
  remind(ms: number): void {
    this.schedule.after(ms, this.mail, 'alarm')
  }
  repeat(): void {
    this.schedule.every(MINUTE, this.mail, 'interval')
  }
  begin(how: string): void {
    this.workflows.start('work', this._work, how)
  }
  approve(): void {
    this.state.isApproved = true
  }
  async _work(flow: Workflow, how: string): Promise<void> {
    if (how === 'sleep') await flow.sleep('sleep', MINUTE)
    if (how === 'until') await flow.until('approval', () => this.state.isApproved)
    await flow.step('mail', async () => {
      await slowPart()
      this.mail('step')
    })
  }
  poll(): void {
    if (isStuck) throw new Error('the supplier is down')
    this.mail('job')
  }
}

class Account extends Actor<{ balance: number }> {
  override state = { balance: 10 }
  protected override onActivate(): void {
    if (isStuck && this.context.name === 'shop') throw new Error('its database is down')
  }
  pay(to: string): void {
    this.state.balance--
    void this.context.actor(Account, to).send.receive()
  }
  payAndClose(to: string): void {
    this.pay(to)
    this.context.deleteSelf()
  }
  async tip(waiter: string, cook: string): Promise<void> {
    this.state.balance -= 2
    await this.context.actor(Account, waiter).receive()
    await slowPart()
    await this.context.actor(Account, cook).receive()
  }
  receive(): void {
    this.state.balance++
  }
  balance(): number {
    return this.state.balance
  }
}

class Listener extends Actor<{ calls: number }> {
  static readonly options = { idleMs: 0 }
  override state = { calls: 0 }
  protected override onActivate(): void {
    outside.push('listener')
  }
  listen(): void {
    this.state.calls++
  }
}

class Campaign extends PoolWorker {
  async work(customer: string): Promise<string> {
    await slowPart()
    outside.push(`mail to ${customer}`)
    return customer
  }
}

/** Its `work` may write, so each input has a stored assignment. */
class BilledCampaign extends Campaign {
  static readonly options = { methods: { work: { read: false } } }
}

/** Restores a backup with work of every kind, and lets a test act during the pause. */
class Restore extends AppRun {
  readonly #whilePaused: (run: Restore) => Promise<void>

  constructor(size: number, whilePaused: (run: Restore) => Promise<void>, actorBytes = 2 ** 30) {
    const peers = ['a', 'b', 'c'].slice(0, size).map(peerId)
    const settings = { tickMs: 100, leaveTimeoutMs: 3000, shards: 4, journalMaxBlocks: 40 }
    super({
      seed: 1,
      random: seededRandom(1),
      trace: undefined,
      peers,
      limits: { idleMs: 1000, actorBytes },
      settings,
    })
    this.#whilePaused = whilePaused
    onTestFinished(() => this.end())
  }

  afterResume = async (): Promise<void> => {}

  override call = super.call
  override ask = super.ask
  override pause = super.pause

  protected appFor(): App {
    const cron = (calendar: string) => ({ cron: calendar, timeZone: 'UTC', actor: 'Mailer', method: 'poll' })
    return {
      types: { Mailer, Account, Listener, Campaign, BilledCampaign },
      jobs: { often: cron('* * * * *'), yearly: cron('0 0 1 7 *') },
    }
  }

  /** Returns what has happened outside in the ten seconds after the resume. */
  async play(): Promise<readonly string[]> {
    isStuck = true
    await this.begin()
    await this.mesh.await(this.#play(), 20 * MINUTE)
    expect(this.mesh.failures).toEqual([])
    return outside
  }

  async #play(): Promise<void> {
    await this.pause(MINUTE + 1000 - (this.mesh.peers.get(this.peers[0]!)!.clock.wall() % MINUTE))
    for (const name of SLEEPERS) await this.call('Mailer', name, 'remind', MINUTE)
    await this.call('Mailer', 'repeater', 'repeat')
    for (const how of ['sleep', 'until', 'running']) await this.call('Mailer', how, 'begin', how)
    await this.call('Account', 'ada', 'pay', 'shop')
    await this.call('Listener', 'one', 'listen')
    await this.ask(async (runtime) => {
      const bob = runtime.ref('Account', 'bob').with({ idempotencyKey: 'dinner' })
      bob.tip!('waiter', 'cook').catch(() => {}) // The restore ends its caller.
    })
    await this.beforeBackup()
    await this.pause(3000)
    const restore = await this.backUp()
    outside = []
    started = new Set()
    const restored = restore() // It ends all peers at once.
    isStuck = false
    await restored
    await this.pause(10_000)
    await this.afterResume()
  }

  protected async beforeBackup(): Promise<void> {}

  protected override async whilePaused(): Promise<void> {
    await this.pause(2 * MINUTE)
    await this.#whilePaused(this)
    expect(outside).toEqual([])
    // No calendar and no interval has its next time while the test looks.
    await this.pause(MINUTE + 30_000 - (this.mesh.peers.get(this.peers[0]!)!.clock.wall() % MINUTE))
    expect(outside).toEqual([])
  }

  async strike(): Promise<void> {
    for (const kind of ['crash', 'deployment', 'crash of all'] as const) {
      await this.stop(kind, this.peers[0]!)
      await this.pause(10_000)
    }
  }

  /** No peer has a reason to look again by itself. */
  get isAtRest(): boolean {
    return this.runtimes
      .values()
      .every(({ host, jobs }) => Math.min(host.nextAlarmAt, jobs.nextAt) === Infinity)
  }
}

/** The job runs twice: once for the run that was failing at the backup, and once for all times since. */
const OVERDUE = [
  ...SLEEPERS.map((name) => `alarm of ${name}`),
  ...['interval of repeater', 'step of sleep', 'step of running', 'job of often', 'job of often'],
  'listener',
]

test.each([1, 3])(
  '[paused-mesh-begins-nothing], and wakes nobody for it, on %i peers',
  { tags: 'night' },
  async (size) => {
    const happened = await new Restore(size, async (run) => {
      expect([...started]).toEqual([])
      expect(run.isAtRest).toBe(true)
    }).play()
    expect(happened.toSorted()).toEqual(OVERDUE.toSorted())
  },
)

const balances = (run: Restore, ...names: string[]) =>
  Promise.all(names.map((name) => run.call('Account', name, 'balance')))

test('a job runs in the pause if somebody asks for it', async () => {
  await new Restore(1, async (run) => {
    await run.ask(({ jobs }) => jobs.run('yearly'))
    await run.pause(1000)
    expect(outside.splice(0)).toEqual(['job of yearly'])
  }).play()
})

sweep(
  [
    [1, 'nothing', undefined],
    [1, 'calls', undefined],
    [1, 'calls', 1],
    [3, 'calls', undefined],
    [3, 'stops', undefined],
  ],
  3,
)(
  '[pause-holds-stored-work]: a send and a half-done call end after the resume, on %i peers with %s and %s bytes',
  async (size, what, actorBytes) => {
    const whilePaused = async (run: Restore) => {
      if (what !== 'nothing') expect(await balances(run, 'ada', 'bob')).toEqual([9, 10])
      if (what === 'stops') await run.strike()
      await run.pause(5000)
      expect(await balances(run, 'shop', 'waiter', 'cook')).toEqual([10, 11, 10])
    }
    const restore = new Restore(size, whilePaused, actorBytes)
    // The targets come first, because a call would start the senders in any case.
    restore.afterResume = async () => {
      expect(await balances(restore, 'shop', 'waiter', 'cook')).toEqual([11, 11, 11])
      expect(await balances(restore, 'ada', 'bob')).toEqual([9, 8])
    }
    await restore.play()
  },
)

test('[pause-holds-stored-work]: a new send goes, but not past a held one, and a deletion waits', async () => {
  const restore = new Restore(1, async (run) => {
    await run.call('Account', 'ada', 'pay', 'shop')
    await run.call('Account', 'ada', 'pay', 'baker')
    await run.call('Account', 'eve', 'payAndClose', 'baker')
    await run.pause(5000)
    expect(await balances(run, 'shop', 'baker')).toEqual([10, 12])
    await run.call('Account', 'ada', 'payAndClose', 'shop')
    await run.pause(5000)
    expect(await balances(run, 'shop')).toEqual([10])
  })
  restore.afterResume = async () => expect(await balances(restore, 'shop', 'ada')).toEqual([13, 10])
  await restore.play()
})

test.each([
  [1, 'sleep'],
  [1, 'stops'],
  [3, 'stops'],
])(
  '[pause-forgets-nothing]: what calls begin in the pause runs after it, on %i peers through %s',
  { tags: 'night' },
  async (size, what) => {
    const happened = await new Restore(size, async (run) => {
      await run.call('Mailer', 'new', 'begin', 'now')
      await run.call('Mailer', 'new', 'remind', 0)
      await run.call('Mailer', 'only', 'begin', 'now')
      await run.call('Mailer', 'until', 'approve')
      await run.call('Mailer', SLEEPERS[0]!, 'approve')
      expect(await run.ask(async ({ host }) => host.taskQueue.late)).toBe(0)
      if (what === 'stops') await run.strike()
    }).play()
    const begun = ['step of new', 'alarm of new', 'step of only', 'step of until']
    expect(happened.toSorted()).toEqual([...OVERDUE, ...begun].toSorted())
  },
)

class RestoreWithPool extends Restore {
  type = 'Campaign'

  protected override async beforeBackup(): Promise<void> {
    await this.ask(({ pools }) => pools.submit(this.type, 'old', ['ada', 'bob'], { workers: 1 }))
  }
}

test("[restored-job-waits]: a pool's job from the backup says why it waits, and a new one runs", async () => {
  const happened = await new RestoreWithPool(1, async (run) => {
    await run.ask(({ pools }) => pools.submit('Campaign', 'old', ['ada', 'bob'], { workers: 2 }))
    await run.ask(({ pools }) => pools.submit('Campaign', 'new', ['tester'], { workers: 1 }))
    await run.pause(2000)
    expect(outside.splice(0)).toEqual(['mail to tester'])
    expect(await run.ask(async ({ pools }) => (await pools.job('old')).progress())).toMatchObject({
      done: 0,
      waitsFor: 'workers',
      why: expect.stringContaining('"mesh resume"'),
    })
  }).play()
  expect(happened.toSorted()).toEqual([...OVERDUE, 'mail to ada', 'mail to bob'].toSorted())
})

test('[restored-job-waits]: an input that a worker had at the backup waits too', async () => {
  const run = new RestoreWithPool(1, async () => {
    const progress = await run.ask(async ({ pools }) => (await pools.job('old')).progress())
    expect(outside).toEqual([])
    expect(progress).toMatchObject({ done: 0, running: 0, waitsFor: 'workers' })
  })
  run.type = 'BilledCampaign'
  expect((await run.play()).toSorted()).toEqual([...OVERDUE, 'mail to ada', 'mail to bob'].toSorted())
})
