// A method with checkpoints meets the other features: something happens to its actor between two of them.

import { expect, onTestFinished, test } from 'vitest'
import {
  Actor,
  type ActorClass,
  type ActorOptions,
  type ActorRef,
  type StoredWork,
  unique,
  type Workflow,
} from '../../node/index.ts'
import { statusOfRef } from '../../node/kernel/test-support/refs.ts'
import { createTestMesh } from './index.ts'

/** Run before and after each checkpoint. */
let before: (job: Job) => unknown
let after: (job: Job) => unknown

class Tally extends Actor<{ count: number; notes: string[] }> {
  static readonly options = { methods: { all: { read: true } } }
  override state = { count: 0, notes: [] as string[] }
  increment(): number {
    return ++this.state.count
  }
  note(): void {
    this.state.notes.push(this.context.idempotencyKey)
  }
  all() {
    return this.state
  }
  pass(): void {
    void this.context.actor(Job, 'a').send.run(4)
  }
}

class Job extends Actor {
  static readonly actorName = 'Job'
  static readonly options: ActorOptions = {
    methods: { all: { read: true } },
    retry: { attempts: 2, delayMs: 100 },
  }
  override state = { step: 0, counts: [] as number[], ids: [] as string[], returns: 0, title: '', marks: 0 }
  constructor(title = '') {
    super()
    this.state.title = title
  }
  async run(steps: number): Promise<number[]> {
    const tally = this.context.actor(Tally, 't')
    if (this.state.step > 0) await after(this)
    if (this.state.step >= steps) {
      this.state.returns++
      return this.state.counts
    }
    this.state.counts.push(await tally.increment())
    this.state.ids.push(this.context.randomUUID())
    void tally.send.note()
    this.state.step++
    await before(this)
    return this.checkpoint()
  }
  later(how: 'alarm' | 'send to itself' | 'step'): void {
    if (how === 'alarm') this.schedule.with({ id: 'job' }).after(0, this.run, 4)
    else if (how === 'step') this.workflows.start('job', this._ask)
    else void this.context.actor(Job, this.context.name).send.run(4)
  }
  async _ask(flow: Workflow): Promise<void> {
    await flow.step('run', () => this.context.actor(Job, 'a').run(4))
  }
  mark(): number {
    this.state.marks++
    return this.state.step
  }
  async _mark(flow: Workflow): Promise<void> {
    await flow.turn('mark', () => this.mark())
  }
  all() {
    return this.state
  }
  /** For `before` and `after`. */
  get tools() {
    const { context, schedule, workflows } = this
    return { context, schedule, workflows, checkpoint: () => this.checkpoint() }
  }
}

class Lacking extends Actor {
  static readonly actorName = 'Job'
  override state = new Job().state
}

const STARTS = ['alarm', 'send', 'send of the app', 'send to itself', 'step'] as const
const FOUR = [1, 2, 3, 4]

async function stage(First: ActorClass = Job, peers = 3) {
  before = after = () => {}
  const lines: string[] = []
  const log = (line: string) => lines.push(line)
  const mesh = await createTestMesh({ actors: { Job: First, Tally }, peers, patienceMs: 1, log })
  onTestFinished(() => mesh.close())
  const job = mesh.actor('Job', 'a') as unknown as ActorRef<Job> // By name, so that every version serves it.
  const tally = mesh.actor(Tally, 't')
  return {
    mesh,
    job,
    tally,
    lines,
    async start(how: (typeof STARTS)[number]): Promise<void> {
      if (how === 'send') await mesh.actor(Tally, 'sender').pass()
      else if (how === 'send of the app') await job.send.run(4)
      else await mesh.actor(Job, how === 'step' ? 'boss' : 'a').later(how)
    },
    /** Ends the job's host, and starts all peers with that class. */
    async crash(Next?: ActorClass): Promise<void> {
      const victims = Next ? mesh.peers : [mesh.hostOf(job)]
      await mesh.crash(...victims)
      for (const peer of victims) await mesh.restart(peer, Next && { actors: { Job: Next, Tally } })
    },
    /** Four rounds, each with its effects once. */
    async expectDone(): Promise<void> {
      await mesh.advance('1 minute')
      const [{ counts, returns, ids }, { count, notes }] = [await job.all(), await tally.all()]
      expect({ counts, returns, count }).toEqual({ counts: FOUR, returns: 1, count: 4 })
      expect([notes.length, new Set(notes).size, new Set(ids).size]).toEqual([4, 4, 4])
    },
  }
}

/** The next run that has saved that step stays there, until `goOn`. */
function holdAt(step: number) {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  after = ({ state }) => {
    if (state.step !== step) return undefined
    after = () => {}
    reached.resolve()
    return released.promise
  }
  return { reached: reached.promise, goOn: released.resolve }
}

/** Each try throws after its first checkpoint, for so many tries. */
function throwTimes(times: number): void {
  let hasWorked = false
  const work = before
  before = (job) => {
    hasWorked = true
    return work(job)
  }
  after = () => {
    if (!hasWorked || times-- <= 0) return
    hasWorked = false
    throw new Error('boom')
  }
}

test('a first call creates its actor with its first checkpoint, and a throw does not take that back', async () => {
  const { mesh, crash } = await stage()
  const held = holdAt(1)
  const job = mesh.actor(Job, 'a', 'first')
  const running = job.run(4).catch((error: Error) => error.message)
  await held.reached
  throwTimes(1)
  await crash()
  expect(await running).toBe('boom')
  expect(await job.all()).toMatchObject({ title: 'first', step: 2 })
})

test('a resumed method may delete its actor, and its caller gets the answer', async () => {
  const { mesh, job, tally, crash } = await stage()
  const held = holdAt(2)
  const running = job.run(4)
  await held.reached
  after = ({ state, tools }) => state.step === 4 && tools.context.deleteSelf()
  await crash()
  expect(await running).toEqual(FOUR)
  await mesh.settle()
  expect([await mesh.node.hasActor(Job, 'a'), (await tally.all()).notes.length]).toEqual([false, 4])
})

test('a checkpoint takes a unique value, and one that is refused ends the method', async () => {
  class Titled extends Job {
    static indexes = { title: unique((state: Job['state']) => state.title || undefined) }
  }
  const { mesh, job, tally, crash } = await stage(Titled)
  before = ({ state }) => Object.assign(state, { title: `title ${state.step}` })
  const held = holdAt(2)
  const running = job.run(4)
  await held.reached
  const other = mesh.actor(Titled, 'b')
  await expect(other.run(4)).rejects.toMatchObject({ code: 'TAKEN' })
  expect(await other.all()).toMatchObject({ step: 1, title: 'title 1' })
  await crash()
  expect(await running).toEqual([1, 2, 5, 6])
  await mesh.settle()
  expect((await tally.all()).notes).toHaveLength(5)
})

test.each(['cancels', 'replaces'])(
  'an alarm that %s itself before a checkpoint goes on after a crash',
  async (how) => {
    const { mesh, job, start, crash, expectDone } = await stage()
    before = ({ state, tools: { schedule }, mark }) => {
      if (state.step === 1 && how === 'cancels') schedule.cancel('job')
      else if (state.step === 1) schedule.with({ id: 'job' }).after(3600_000, mark)
    }
    const held = holdAt(2)
    await start('alarm')
    await held.reached
    throwTimes(1)
    await crash()
    await expectDone()
    await mesh.advance('2 hours')
    expect((await job.all()).marks).toBe(how === 'cancels' ? 0 : 1)
  },
)

test('workflows and alarms from before a checkpoint run once, after the method', async () => {
  const { job, crash, expectDone } = await stage()
  before = ({ state, tools, mark, _mark }) => {
    tools.workflows.start(`${state.step}`, _mark)
    tools.schedule.after(0, mark)
    expect(state.marks).toBe(0)
  }
  const held = holdAt(2)
  const running = job.run(4)
  await held.reached
  const marking = job.mark()
  await crash()
  expect([await running, await marking]).toEqual([FOUR, 4])
  await expectDone()
  expect((await job.all()).marks).toBe(9)
})

test.each(STARTS)('%s: its retry goes on from its checkpoint, with new calls and IDs', async (how) => {
  const { mesh, start, expectDone } = await stage()
  after = ({ state }) => {
    if (state.step !== 3) return
    after = () => {}
    throw new Error('boom')
  }
  await start(how)
  if (how === 'step') {
    // The call has changed its actor before it threw, so only a person retries the step [throw-after-effect-is-final].
    await mesh.advance('1 minute')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ method: '_ask' }])
    await mesh.node.admin.deadLetters.retry([letters[0]!.id], { force: true })
  }
  await expectDone()
})

test.each(STARTS.slice(0, -1).flatMap((how) => ['1 minute', '30 days'].map((time) => [how, time] as const)))(
  '%s: so does its dead letter, after %s',
  { tags: 'night' },
  async (how, time) => {
    const { mesh, job, start, expectDone } = await stage()
    throwTimes(2)
    await start(how)
    await mesh.advance(time)
    expect(await job.mark()).toBe(2)
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ method: 'run' }])
    await mesh.node.admin.deadLetters.retry([letters[0]!.id])
    await expectDone()
  },
)

test('the repeat of a keyed call that has thrown goes on from its checkpoint', async () => {
  const { job, expectDone } = await stage()
  throwTimes(1)
  const run = () => job.with({ idempotencyKey: 'k' }).run(4)
  await expect(run()).rejects.toThrow('boom')
  expect(await run()).toEqual(FOUR)
  await expectDone()
})

test.each(STARTS.slice(0, -1))(
  '%s: it becomes one dead letter if a release lacks its method',
  { tags: 'night' },
  async (how) => {
    const { mesh, start, crash, expectDone } = await stage()
    const held = holdAt(2)
    await start(how)
    await held.reached
    await crash(Lacking)
    await mesh.advance('1 hour')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject([{ method: 'run' }])
    await mesh.deploy({ actors: { Job, Tally } }) // which retries it
    await expectDone()
  },
)

test.each(['call', ...STARTS] as const)(
  '%s: it goes on with the migrated state and arguments',
  async (how) => {
    class Doubled extends Job {
      static readonly version = 1
      static readonly migrate = (state: Job['state']) => ({ ...state, title: 'migrated' })
      static readonly migrateWork = {
        0: (work: StoredWork) => (work.method === 'run' ? { ...work, args: [work.args[0] * 2] } : work),
      }
      override async run(halves: number): Promise<number[]> {
        return super.run(halves / 2)
      }
    }
    const { mesh, job, start, crash, expectDone } = await stage(Job, 1)
    const first = holdAt(1)
    const running = how === 'call' ? job.run(4) : start(how)
    await first.reached
    const second = holdAt(3)
    await crash(Doubled)
    await mesh.advance('10 seconds')
    await second.reached
    await crash()
    await running
    await expectDone()
    expect((await job.all()).title).toBe('migrated')
  },
)

test.each([
  ['throws', { idempotencyKey: 'k' }],
  ['lacks its method', { idempotencyKey: 'k' }],
  ['lacks its method', {}],
])('a resumed call without a caller becomes a dead letter if the release %s (%j)', async (how, options) => {
  const { mesh, crash, expectDone } = await stage(Job, 1)
  const held = holdAt(2)
  mesh
    .peer(0)
    .actor(Job, 'a')
    .with(options)
    .run(4)
    .catch(() => {})
  await held.reached
  throwTimes(how === 'throws' ? 1 : 0)
  await crash(how === 'throws' ? Job : Lacking)
  await mesh.advance('1 hour')
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ method: 'run' }])
  await mesh.deploy({ actors: { Job, Tally } })
  await mesh.node.admin.deadLetters.retry([letters[0]!.id])
  await expectDone()
})

test('[keep-unknown-fields]: a release that is taken back keeps the newer fields through its checkpoints', async () => {
  class Newer extends Job {
    override state = { ...new Job().state, extra: 0 }
  }
  const { mesh, job, crash, expectDone } = await stage(Newer, 1)
  before = ({ state }) => Object.assign(state, { extra: 7 })
  const held = holdAt(1)
  const running = job.run(4)
  await held.reached
  before = (older) => {
    const { step, counts, ids, returns, title, marks } = older.state
    older.state = { step, counts, ids, returns, title, marks }
  }
  await crash(Job)
  await running
  await mesh.deploy({ actors: { Job: Newer, Tally } })
  await expectDone()
  expect(await job.all()).toMatchObject({ extra: 7 })
})

test.each(['at its next checkpoint', 'while it hangs'])(
  'a restore ends a method %s, for good',
  async (when) => {
    const { mesh, job, crash } = await stage()
    await job.mark()
    await mesh.advance('2 minutes')
    const at = mesh.now
    await mesh.advance('2 minutes')
    const held = holdAt(2)
    const running = job.run(4).catch(({ code }) => code)
    await held.reached
    const restoring = mesh.node.admin.actors.restore(Job, { at, force: true }) // Its tally stays.
    await mesh.advance(when === 'while it hangs' ? '1 minute' : '1 second')
    held.goOn()
    expect([(await restoring).changed.count, await running]).toEqual([1, 'ACTOR_DIED'])
    await crash()
    await mesh.advance('1 minute')
    expect(await job.all()).toMatchObject({ step: 0, marks: 1 })
  },
)

test.each([false, true])(
  'a deletion ends a method, and the next actor does not resume it (force: %s)',
  async (force) => {
    const { mesh, job, tally } = await stage()
    const held = holdAt(2)
    const running = job.run(4).catch(({ code }) => code)
    await held.reached
    const deleting = mesh.node.deleteActor(Job, 'a', { force })
    await mesh.advance('1 second')
    held.goOn()
    await deleting
    expect([await running, await job.mark()]).toEqual(['ACTOR_DIED', 0])
    await mesh.advance('1 minute')
    expect([(await job.all()).step, (await tally.all()).notes.length]).toEqual([0, force ? 2 : 3])
  },
)

test('under a relaxed policy, a checkpoint is durable with all calls before it', async () => {
  class Relaxed extends Job {
    static override readonly options = { ...Job.options, durability: { everyMs: 60_000 } }
  }
  const { job, crash, expectDone } = await stage(Relaxed)
  for (let n = 0; n < 3; n++) await job.mark()
  const held = holdAt(2)
  const running = job.run(4)
  await held.reached
  await crash()
  await running
  await crash()
  await expectDone()
  expect((await job.all()).marks).toBe(3)
})

test('a checkpoint is not stored if the method throws instead of returning it', async () => {
  const { mesh, job } = await stage()
  before = ({ tools }) => {
    tools.checkpoint()
    throw new Error('boom')
  }
  await expect(job.run(1)).rejects.toThrow('boom')
  await mesh.settle()
  expect((await job.all()).step).toBe(0)
})

test('a call without a caller goes on after a planned stop of the only peer, and nobody wakes its actor', async () => {
  const { mesh, tally } = await stage(Job, 1)
  const held = holdAt(2)
  mesh
    .peer(0)
    .actor(Job, 'a')
    .run(4)
    .catch(() => {})
  await held.reached
  const again = holdAt(3)
  await mesh.crash(0)
  await mesh.restart(0)
  await mesh.advance('1 second')
  await again.reached
  await mesh.deploy()
  await mesh.advance('1 minute')
  expect((await tally.all()).count).toBe(4)
})

test('[checkpoint-ends-method]: a method that goes on after a checkpoint fails, and leaves nothing to resume', async () => {
  const { mesh, job, tally, crash } = await stage()
  before = ({ tools }) => tools.checkpoint()
  await expect(job.run(4)).rejects.toThrow('Write "return this.checkpoint()"')
  await crash()
  await mesh.advance('1 minute')
  expect([(await job.all()).step, await tally.all()]).toEqual([0, { count: 1, notes: [] }])
})

test('[progress-clears-blame]: a method that gets further on each host is never quarantined', async () => {
  const { mesh, job, crash } = await stage()
  let held = holdAt(1)
  const running = job.run(12)
  for (let step = 2; step <= 12; step++) {
    await held.reached
    held = holdAt(step)
    await crash()
  }
  held.goOn()
  expect(await running).toHaveLength(12)
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
})

test('one that does not is quarantined, and goes on from its checkpoint after a restart of the actor', async () => {
  const { mesh, job, start, crash, expectDone } = await stage()
  before = ({ state }) => state.step === 3 && new Promise(() => {})
  await start('alarm')
  for (let crashes = 0; crashes < 5 && !statusOfRef(job)?.cause?.includes('quarantined'); crashes++) {
    await mesh.advance('2 seconds')
    await crash()
  }
  expect([statusOfRef(job)?.cause, (await job.all()).step]).toEqual([
    expect.stringContaining('quarantined'),
    2,
  ])
  before = () => {}
  await mesh.node.admin.actors.restart(Job, 'a')
  await mesh.advance('10 minutes')
  await expectDone()
})
