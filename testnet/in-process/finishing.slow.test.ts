// A call below a step is finished once it has called others, although no attempt follows [step-calls-finish],
// [step-call-is-postponed].

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Step, Workflow } from '../../node/api/workflow-types.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, everyCrash } from './index.ts'

/** Runs in each account, after it has paid the next one. */
let halfway: (name: string) => unknown

class Account extends Actor<{ book: string[] }> {
  static readonly options = { methods: { book: { read: true } } }
  override state = { book: [] as string[] }
  book(): string[] {
    return this.state.book
  }
  async pay([next, ...rest]: string[]): Promise<void> {
    if (next !== undefined) await this.context.actor(Account, next).pay(rest)
    await halfway(this.context.name)
    this.state.book.push('paid')
  }
  undo(): void {
    this.state.book.push('undone')
  }
  begin(attempts: number, hasKey = false): void {
    this.workflows.start('order', this._run, attempts, hasKey)
  }
  later(how: string): void {
    if (how === 'send') void this.context.actor(Account, 'ada').send.pay(['bank', 'shop'])
    else if (how === 'workflow') this.workflows.start('order', this._payOrFail)
    else this.schedule.after(1, this.pay, ['bank', 'shop'])
  }
  refund(): void {
    void this.context.actor(Account, 'ada').send.undo()
  }
  async _payOrFail(flow: Workflow): Promise<void> {
    await flow.step(
      'pay',
      () =>
        this.context
          .actor(Account, 'bank')
          .pay(['shop'])
          .then(() => halfway('step')),
      { attempts: 2, timeoutMs: 5000 },
    )
  }
  async _run(flow: Workflow, attempts: number, hasKey: boolean): Promise<void> {
    const ada = this.context.actor(Account, 'ada')
    const pay = ({ key }: Step) =>
      ada
        .with({ timeoutMs: 20_000, ...(hasKey && { idempotencyKey: key }) })
        .pay(['bank', 'shop'])
        .catch(unlessDeclined)
    try {
      await flow.step('pay', pay, { attempts })
    } catch {
      await flow.step('undo', () => ada.undo(), { cancellable: false, attempts: Infinity })
    }
  }
}

function unlessDeclined(error: Error): void {
  if (error.message !== 'declined') throw error
}

type Mesh = Awaited<ReturnType<typeof createTestMesh>>
const options = { actors: { Account }, patienceMs: 10, log() {} }
const FINISHED = ['paid,undone', 'paid', 'paid']

async function books(mesh: Mesh): Promise<string[]> {
  await mesh.advance('2 minutes')
  return Promise.all(['ada', 'bank', 'shop'].map(async (name) => `${await mesh.actor(Account, name).book()}`))
}

/** Begins the only attempt of a payment, whose first runs hang in that account. */
async function hangingIn(account: string, times: number, hasKey = false, how = 'step') {
  const mesh = await createTestMesh(options)
  onTestFinished(() => mesh.close())
  let runs = 0
  halfway = (name) => name === account && ++runs <= times && new Promise(() => {})
  const ada = mesh.actor(Account, 'ada')
  await (how === 'step' ? ada.begin(1, hasKey) : ada.later(how))
  const crashIn = async (run: number): Promise<void> => {
    for (let calls = 0; runs < run && calls < 2000; calls++) await mesh.actor(Account, 'clock').undo()
    expect(runs).toBe(run)
    const host = mesh.hostOf(mesh.actor(Account, account))
    await mesh.crash(host)
    await mesh.restart(host)
  }
  /** Crashes the host in each run, also after each quarantine, until the work counts as poison. */
  const convict = async (): Promise<void> => {
    for (let run = 1; run <= times; run++) {
      // A run that lasted for a minute would have its blame fade.
      for (let waits = 0; run > 3 && runs < run && waits < 60; waits++) await mesh.advance('5 seconds')
      await crashIn(run)
    }
    await mesh.advance('10 minutes')
  }
  return { mesh, crashIn, convict, runs: () => runs }
}

test('a crash in the last attempt leaves no call half done, and the undoing comes after it', async () => {
  const { mesh, crashIn } = await hangingIn('ada', 1)
  await crashIn(1)
  expect(await books(mesh)).toEqual(FINISHED)
})

test('nor does a time limit', async () => {
  const { mesh } = await hangingIn('ada', 1)
  expect(await books(mesh)).toEqual(FINISHED)
})

test.each([
  ['ada', true],
  ['ada', false],
  ['bank', false],
])('a call that is quarantined is finished after its pause: in %s, key %s', async (account, hasKey) => {
  const { mesh, crashIn } = await hangingIn(account, 3, hasKey)
  for (const run of [1, 2, 3]) await crashIn(run)
  expect(await books(mesh)).toEqual(FINISHED)
})

test('nor can a send overtake it', async () => {
  const { mesh, crashIn } = await hangingIn('ada', 3)
  for (const run of [1, 2, 3]) await crashIn(run)
  await mesh.actor(Account, 'ada').refund()
  expect(await books(mesh)).toEqual(['paid,undone,undone', 'paid', 'paid'])
})

test('it is finished after a termination and a deployment, without a call that wakes its actor', async () => {
  const { mesh, crashIn, runs } = await hangingIn('ada', 3)
  for (const run of [1, 2, 3]) await crashIn(run)
  await mesh.node.admin.workflows.terminate(Account, 'ada', 'order')
  await mesh.deploy()
  expect(runs()).toBe(3)
  await mesh.advance('2 minutes')
  expect(runs()).toBe(4)
  expect(await books(mesh)).toEqual(['paid', 'paid', 'paid'])
})

test('the next attempt gets the error of a call that has ended without it', { tags: 'night' }, async () => {
  halfway = (name) => name === 'ada' && Promise.reject(new Error('declined'))
  await everyCrash(options, async (mesh) => {
    await mesh.actor(Account, 'ada').begin(5)
    expect(await books(mesh)).toEqual(['', 'paid', 'paid'])
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  })
})

async function retryLetter(mesh: Mesh, expected: object): Promise<void> {
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ name: 'ada', method: 'pay', ...expected }])
  halfway = () => {}
  await mesh.node.admin.deadLetters.retry([letters[0]!.id], { force: true })
}

test.each([
  ['throws', false, 'paid,paid'],
  ['throws', true, 'paid'],
  ['hangs', false, 'paid'],
])('a call that cannot be finished is a dead letter: it %s, key %s', async (how, hasKey, others) => {
  const { mesh, crashIn, runs } = await hangingIn('ada', 2, hasKey)
  const hang = halfway
  if (how === 'throws')
    halfway = (name) => (name === 'ada' && runs() > 0 ? Promise.reject(new Error('broken')) : hang(name))
  await crashIn(1)
  await mesh.advance('10 minutes') // In a leap, its limit of five minutes may end half as much later.
  await retryLetter(mesh, { kind: 'call' })
  expect(await books(mesh)).toEqual(['undone,paid', others, others])
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
})

test('the repeat of a call with a key withdraws its letter', { tags: 'night' }, async () => {
  halfway = (name) => name === 'ada' && Promise.reject(new Error('declined'))
  await everyCrash(options, async (mesh) => {
    await mesh.actor(Account, 'ada').begin(5, true)
    await mesh.advance('2 minutes')
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  })
})

sweep(['send', 'alarm'])(
  'the letter of work that was quarantined finds its calls again: %s',
  async (kind) => {
    const { mesh, convict } = await hangingIn('ada', 6, false, kind)
    await convict()
    expect(await books(mesh)).toEqual(['', 'paid', 'paid'])
    await retryLetter(mesh, { kind, code: 'QUARANTINED' })
    expect(await books(mesh)).toEqual(['paid', 'paid', 'paid'])
  },
)

test('it finds them also after later calls of its actor', { tags: 'night' }, async () => {
  const { mesh, convict } = await hangingIn('ada', 6, false, 'send')
  await convict()
  await mesh.advance('2 minutes')
  await mesh.actor(Account, 'ada').later('send')
  expect(await books(mesh)).toEqual(['paid', 'paid,paid', 'paid,paid'])
  await retryLetter(mesh, { code: 'QUARANTINED' })
  expect(await books(mesh)).toEqual(['paid,paid', 'paid,paid', 'paid,paid'])
})

test.each([false, true])(
  'so does the retry of a workflow whose step was interrupted: after later calls %s',
  { tags: 'night' },
  async (hasLaterCalls) => {
    const { mesh } = await hangingIn('step', 2, false, 'workflow')
    await mesh.advance('2 minutes')
    if (hasLaterCalls) await mesh.actor(Account, 'ada').later('send')
    const before = await books(mesh)
    await retryLetter(mesh, { method: '_payOrFail', code: 'STEP_TIMEOUT' })
    expect(await books(mesh)).toEqual(before)
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  },
)
