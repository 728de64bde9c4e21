// An app with every kind of open work, for each release and for the present code. Under a release, the work cannot finish: it
// fails and is retried, or waits for ever. Under the present code it can, and each piece adds its name to the log.

import type * as Library from '../../../node/index.ts'
import type { Workflow } from '../../../node/index.ts'
import { tell } from '../remote.ts'
import { type Code, isBefore, methodOptions } from './dialect.ts'

export const STEPS = 6
export const YEAR_MS = 365 * 24 * 3600_000
export const FAILING_INPUT = 3
export const HANGING_INPUT = 4
/** Each runs in an actor of its name. */
export const BUYER_METHODS = ['payOnce', 'goOn', 'leaveOpen'] as const
/** Alarms and sleeps become due after this time, so most are still waiting when the peers are killed. */
const SOON_MS = 6000

export function appFor({ Actor, index, unique, PoolWorker }: typeof Library, code: Code) {
  const isRecording = code !== 'present'
  const retry = { attempts: 10_000, delayMs: 500, factor: 1 }
  const failWhileRecording = (): void => {
    if (isRecording) throw new Error('not yet')
  }
  const hangWhileRecording = async (name: string): Promise<void> => {
    if (!isRecording) return
    tell(name)
    await new Promise(() => {})
  }

  class Log extends Actor {
    static readonly options = { ...methodOptions(code, ['all']), retry }
    override state = { entries: [] as string[] }
    add(entry: string): number {
      return this.state.entries.push(entry)
    }
    addLater(entry: string): void {
      failWhileRecording()
      this.add(entry)
    }
    all(): string[] {
      return this.state.entries
    }
  }

  class Order extends Actor {
    static readonly options = { ...methodOptions(code, ['view']), retry, idleMs: 200 }
    override state = { done: [] as string[], ticks: 0, isApproved: false, receipt: '' }

    setAlarms(renewAt: number): void {
      this.schedule.with({ id: 'soon' }).after(SOON_MS, this._ring, 'alarm')
      this.schedule.with({ id: 'renew' }).at(renewAt, this._ring, 'renewal')
    }
    _ring(name: string): void {
      failWhileRecording()
      this.state.done.push(name)
    }
    repeat(): void {
      this.schedule.with({ id: 'tick' }).every(1000, this._tick)
    }
    _tick(): void {
      this.state.ticks++
    }
    async sendAll(entries: readonly string[]): Promise<void> {
      for (const entry of entries) await this.context.actor(Log, 'sent').send.addLater(entry)
    }
    begin(kind: 'wait' | 'sleep'): void {
      this.workflows.start(kind, this._ship, kind)
    }
    approve(): void {
      this.state.isApproved = true
    }
    async _ship(flow: Workflow, kind: 'wait' | 'sleep'): Promise<void> {
      const receipt = await flow.step('charge', async () => `charged by ${code}`)
      await flow.turn('charged', () => void this.state.done.push('charge'))
      if (kind === 'sleep') await flow.sleep('pause', SOON_MS)
      await flow.until('approval', () => this.state.isApproved)
      await flow.turn('end', () => {
        this.state.done.push('ship')
        this.state.receipt = receipt
      })
    }
    view() {
      return { ...this.state, alarms: this.schedule.list().map(({ id, at }) => [id, at.getTime()]) }
    }
  }

  class Trainer extends Actor {
    override state = { steps: [] as number[] }
    async train(): Promise<readonly number[] | undefined> {
      const { steps } = this.state
      while (steps.length < STEPS) {
        if (steps.length === STEPS / 2) await hangWhileRecording(this.context.name)
        steps.push(steps.length)
        if (!isBefore(code, '0.6')) return this.checkpoint()
        await this.checkpoint()
      }
      return steps
    }
    steps(): readonly number[] {
      return this.state.steps
    }
  }

  class Account extends Actor {
    static readonly options = { ...methodOptions(code, ['balance'], ['pay', 'payLater']), retry }
    override state = { balance: 0 }
    add(amount: number): void {
      this.state.balance += amount
    }
    async pay(to: string, amount: number): Promise<number> {
      await this.context.actor(Account, to).add(amount)
      this.add(-amount)
      return this.state.balance
    }
    async payLater(to: string, amount: number): Promise<void> {
      await this.pay(to, amount)
      failWhileRecording()
    }
    balance(): number {
      return this.state.balance
    }
  }

  /** Makes the sends of the app, which releases before 0.6 kept only in memory. */
  class Sender extends Actor {
    async post(type: string, name: string, method: string, ...args: unknown[]): Promise<void> {
      await this.context.actor(type, name).send[method]!(...args)
    }
  }

  class Mailer extends Actor {
    static readonly options = { ...methodOptions(code, ['all']), retry: { attempts: 1 } }
    override state = { mailed: [] as string[] }
    mail(to: string): void {
      failWhileRecording()
      this.state.mailed.push(to)
    }
    all(): string[] {
      return this.state.mailed
    }
  }

  class User extends Actor {
    static readonly options = { idleMs: 200 }
    static readonly indexes = {
      email: unique((state: { email: string }) => state.email),
      team: index((state: { team: string }) => ({ key: state.team })),
    }
    override state = { email: '', team: '' }
    set(email: string, team: string): void {
      this.state = { email, team }
    }
  }

  class Box extends Actor {
    static readonly options = { ...methodOptions(code, ['get']), idleMs: 200 }
    override state = { value: undefined as unknown, runs: 0 }
    put(value: unknown): void {
      this.state.value = value
    }
    run(): void {
      this.state.runs++
    }
    get() {
      return this.state
    }
  }

  /** 0.4 placed these two by rules that later releases lack. */
  class Agent extends Box {
    static override readonly options = { ...Box.options, ...(code === '0.4' && { daemon: true }) }
  }
  class Loner extends Box {
    static override readonly options = { ...Box.options, ...(code === '0.4' && { apartFrom: ['Loner'] }) }
  }

  /** The classes whose work needs mesh version 2. */
  function classesOfVersion2() {
    class Tenant extends Box {
      static override readonly options = { ...Box.options, placementKey: { before: ':' } }
    }

    class Squarer extends PoolWorker {
      async work(input: number): Promise<number> {
        if (input === FAILING_INPUT) failWhileRecording()
        if (input === HANGING_INPUT) await hangWhileRecording('pool')
        return input ** 2
      }
    }

    class Buyer extends Actor {
      static readonly options = methodOptions(code, ['all'])
      override state = { entries: [] as string[] }
      async payOnce(): Promise<void> {
        await this.end('payOnce', await this.context.once('charge', () => `charged by ${code}`))
      }
      goOn(): Promise<void> {
        this.state.entries.push(`begun by ${code}`)
        return this.checkpoint(this.end, 'goOn', 'ended')
      }
      leaveOpen(): void {
        void this.context.actor(Buyer, 'target').with({ timeoutMs: 600_000 }).end('leaveOpen', 'ended')
      }
      async end(method: string, entry: string): Promise<void> {
        await hangWhileRecording(method)
        this.state.entries.push(entry)
      }
      all(): string[] {
        return this.state.entries
      }
    }

    return { Tenant, Squarer, Buyer }
  }

  return {
    actors: {
      Log,
      Order,
      Trainer,
      Account,
      Sender,
      Mailer,
      User,
      Box,
      Agent,
      Loner,
      ...(!isBefore(code, '0.7') && classesOfVersion2()),
    },
    jobs: { often: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Box', name: 'job', method: 'run' } },
    ...(isBefore(code, '0.6') && { consumers: { search: { actor: 'User', handle() {}, reset() {} } } }),
  }
}
