// The `timeoutMs` of a method [method-limit-aborts] (node/kernel/activation/calls/leases.ts).

import { expect, onTestFinished, test } from 'vitest'
import type { MethodOptions } from '../../node/api/actor-options.ts'
import { Actor, type ActorOptions, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

/** The signals of the runs that have begun to wait, and the functions that end their waits. */
const waits: { readonly signal: AbortSignal; readonly end: () => void }[] = []
const LIMIT = { timeoutMs: 600_000 }
const PATIENT = { timeoutMs: 3600_000 }

class Tally extends Actor {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

class Job extends Actor {
  static readonly options: ActorOptions = {
    retry: { attempts: 2 },
    methods: { work: LIMIT, pay: LIMIT, _ring: LIMIT, _round: LIMIT, look: { ...LIMIT, read: true } },
  }
  override state = { done: 0 }
  async work(heeds = false): Promise<void> {
    this.state.done++
    await this._wait(heeds)
  }
  async unlimited(): Promise<void> {
    await this.work()
  }
  async pay(): Promise<void> {
    await this.context.actor(Tally, 'bank').add()
    await this.work()
  }
  async ask(): Promise<void> {
    await this.context.actor(Job, 'other').with(PATIENT).work(true)
  }
  async look(): Promise<void> {
    await this._wait(false)
  }
  plan(): void {
    this.schedule.after(0, this._ring)
  }
  async _ring(_flow?: Workflow): Promise<void> {
    await this.work()
  }
  beginFlow(): void {
    this.workflows.start('flow', this._ring as (flow: Workflow) => Promise<void>)
  }
  compute(): unknown {
    return this._round()
  }
  async _round(): Promise<unknown> {
    await this.work()
    return this.state.done < 3 ? this.checkpoint(this._round) : undefined
  }
  done(): number {
    return this.state.done
  }
  _wait(heeds: boolean): Promise<void> {
    const { signal } = this.context
    return new Promise((end, fail) => {
      waits.push({ signal, end })
      if (heeds) signal.addEventListener('abort', () => fail(signal.reason))
    })
  }
}

async function stage() {
  waits.length = 0
  const mesh = await createTestMesh({ peers: 1, actors: { Job, Tally }, patienceMs: 0, log: () => {} })
  onTestFinished(() => mesh.close())
  return { mesh, job: mesh.actor(Job, 'a'), letters: () => mesh.node.admin.deadLetters.list() }
}

test.each(['send', 'alarm'])('a hanging %s uses up its attempts, and its actor goes on', async (kind) => {
  const { mesh, job, letters } = await stage()
  await (kind === 'send' ? job.send.work() : job.plan())
  await mesh.advance('9 minutes')
  expect(waits.map(({ signal }) => signal.aborted)).toEqual([false])
  await mesh.advance('30 minutes')
  expect(waits.map(({ signal }) => signal.aborted)).toEqual([true, true])
  expect(await letters()).toMatchObject([{ kind, code: 'CALL_TIMEOUT', attempts: 2 }])
  for (const { end } of waits) end()
  expect(await job.done()).toBe(0)
})

test('the retry repeats no write to another actor', async () => {
  const { mesh, job, letters } = await stage()
  await job.send.pay()
  for (let minutes = 0; minutes < 15; minutes++) await mesh.advance('1 minute')
  waits[1]!.end()
  await mesh.advance('30 minutes')
  expect([await job.done(), await mesh.actor(Tally, 'bank').add(), await letters()]).toEqual([1, 2, []])
})

test.each([
  ['work', undefined],
  ['work', 'a key'],
  ['ask', undefined],
  ['look', undefined],
] as const)(
  'the caller of %s gets the limit as its error, with the key %s',
  async (method, idempotencyKey) => {
    const { mesh, job } = await stage()
    const ref = job.with({ ...PATIENT, ...(idempotencyKey && { idempotencyKey }) })
    const failure = ref[method]().catch((error: Error) => error.cause ?? error)
    await mesh.advance('30 minutes')
    expect(await failure).toMatchObject({
      code: 'CALL_TIMEOUT',
      message: expect.stringContaining('did not end within the timeoutMs that its class gives it'),
    })
    expect([waits.length, await job.done()]).toEqual([1, 0])
  },
)

test('each run between two checkpoints has the whole time', async () => {
  const { mesh, job, letters } = await stage()
  await job.send.compute()
  for (const round of [0, 1]) {
    await mesh.advance('8 minutes')
    waits[round]!.end()
  }
  await mesh.advance('8 minutes')
  expect(waits.map(({ signal }) => signal.aborted)).toEqual([false, false, false])
  await mesh.advance('30 minutes')
  expect([await job.done(), await letters()]).toMatchObject([2, [{ code: 'CALL_TIMEOUT' }]])
})

test('a send without a limit may take for hours, and runs once', async () => {
  const { mesh, job } = await stage()
  await job.send.unlimited()
  await mesh.advance('25 minutes')
  waits[0]!.end()
  expect([await job.done(), waits.length]).toEqual([1, 1])
})

test('a limit that would do nothing is refused', async () => {
  const start = (work: MethodOptions) =>
    createTestMesh({
      actors: {
        Job: class extends Job {
          static override readonly options: ActorOptions = { methods: { work } }
        },
      },
    })
  await expect(start({ timeoutMs: 0 })).rejects.toThrow('work.timeoutMs is 0, but must be')
  await expect(start({ transaction: true })).rejects.toThrow('has a time limit of its own')
  const { job } = await stage()
  await expect(job.beginFlow()).rejects.toThrow('Give timeoutMs to its steps')
})
