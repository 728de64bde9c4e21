// One definition of an app: its services and its jobs, also through crashes and deployments.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { defineMesh, type Job } from '../../node/api/definition.ts'
import { createTestMesh } from './create.ts'
import { runtimeMesh } from './test-support/runtime-mesh.ts'

class Reports extends Actor {
  override state = { made: [] as string[] }
  make(dueAt: Date): void {
    this.state.made.push(dueAt.toISOString().slice(8, 13))
  }
  made(): string[] {
    return this.state.made
  }
  needsText(_text: string): void {}
  mailer(): unknown {
    return Reflect.get(this.context.services, 'mail')
  }
}

const at = (hour: number): Job<'Reports', 'make'> => ({
  cron: `0 ${hour} * * *`,
  timeZone: 'UTC',
  actor: 'Reports',
  method: 'make',
})
const release = (jobs: Record<string, Job<'Reports', 'make'>>) => defineMesh({ actors: { Reports }, jobs })

async function start(options: Parameters<typeof createTestMesh>[0]) {
  const mesh = await createTestMesh({ now: new Date('2030-01-01T12:00Z'), patienceMs: 10, ...options })
  onTestFinished(() => mesh.close())
  return { mesh, reports: mesh.actor(Reports, 'nightly') }
}

test('[job-runs-once]: a job needs no first call, and runs once for three hosts, whichever of them is lost', async () => {
  const { mesh, reports } = await start(release({ nightly: at(3) }))
  for (const peer of mesh.peers) {
    await mesh.crash(peer)
    await mesh.advance('1 day')
    await mesh.restart(peer)
  }
  expect(await reports.made()).toEqual(['02T03', '03T03', '04T03'])
})

test('a release changes a job, the next removes it, and a rollback brings it back', async () => {
  const first = release({ nightly: at(3) })
  const { mesh, reports } = await start(first)
  for (const next of [release({ nightly: at(5) }), defineMesh({ actors: { Reports } }), first]) {
    await mesh.advance('1 day')
    await mesh.deploy(next)
  }
  await mesh.advance('1 day')
  expect(await reports.made()).toEqual(['02T03', '03T05', '05T03'])
})

test('a roll-out that stands still misses no time of either release', async () => {
  const { mesh, reports } = await start(release({ nightly: at(3) }))
  await mesh.restart(0, release({ nightly: at(5) }))
  await mesh.advance('2 days')
  expect(await reports.made()).toEqual(['02T03', '02T05', '03T03', '03T05'])
})

test('[missed-job-runs-late]: once for all the times at which the mesh was down', async () => {
  const { mesh, reports } = await start(release({ nightly: at(3) }))
  await mesh.settle()
  await mesh.crash(...mesh.peers)
  await mesh.advance('3 days')
  await mesh.deploy()
  await mesh.advance('1 day')
  expect(await reports.made()).toEqual(['02T03', '05T03'])
})

/** `poll` is due each minute, and `report` at 12:10, both at one actor. Times are minutes after noon. */
async function withChores(poll: (chores: Actor) => unknown, options: ActorOptions = {}) {
  const minuteOf = (time: number) => Math.floor((time - Date.parse('2030-01-01T12:00Z')) / 60_000)
  const [polls, reports] = [[] as number[], [] as number[]]
  class Chores extends Actor {
    static readonly options = options
    async poll(dueAt: Date): Promise<void> {
      await poll(this)
      polls.push(minuteOf(+dueAt))
    }
    report(): void {
      reports.push(minuteOf(Date.now()))
    }
  }
  const job = (cron: string, method: string) => ({
    cron,
    method,
    timeZone: 'UTC',
    actor: 'Chores',
    name: 'main',
  })
  const app = {
    actors: { Chores },
    jobs: { poll: job('* * * * *', 'poll'), report: job('10 12 * * *', 'report') },
  }
  const { mesh } = await start({ ...app, now: new Date('2030-01-01T12:00:10Z'), log() {} })
  const status = async () => (await mesh.node.admin.jobs.list())[0]!
  const pass = async (minutes: number) => {
    for (let n = 0; n < minutes; n++) await mesh.advance('1 minute')
  }
  return { mesh, app, polls, reports, status, pass, minuteOf }
}

test('failing runs leave no backlog and one dead letter, and hold up no other job', async () => {
  let isDown = true
  const { mesh, polls, reports, status, pass } = await withChores(
    () => isDown && Promise.reject(new Error('the supplier is down')),
    { retry: { attempts: 1000 } },
  )
  await pass(15)
  await mesh.advance('30 seconds')
  expect(reports).toEqual([10])
  expect((await status()).last?.cause).toContain('the supplier is down')
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ kind: 'job', job: 'poll', type: 'Chores', method: 'poll', runs: 15 }])
  isDown = false
  await mesh.node.admin.deadLetters.retry([letters[0]!.id])
  await mesh.settle()
  expect(await status()).toMatchObject({ running: undefined, last: { cause: undefined } })
  await pass(2)
  expect(polls).toEqual([15, 16, 17])
})

test('a job that waits for its retry holds up no other job of its actor', async () => {
  const { mesh, app, reports, pass } = await withChores(() => Promise.reject(new Error('no')), {
    retry: { delayMs: 3600_000 },
  })
  await mesh.deploy({ ...app, jobs: { ...app.jobs, poll: { ...app.jobs.poll, cron: '9 12 * * *' } } })
  await pass(11)
  expect(reports).toEqual([10])
})

test('[one-run-at-a-time]: the times that pass during a slow run make one run, also if peers are lost', {
  tags: 'night',
}, async () => {
  const slow = Promise.withResolvers<void>()
  const { mesh, polls, status, pass, minuteOf } = await withChores(() => slow.promise)
  for (const peer of mesh.peers) {
    await pass(2)
    await mesh.crash(peer)
    await mesh.restart(peer)
  }
  expect(minuteOf((await status()).running!.dueAt)).toBe(1)
  await expect(mesh.node.admin.jobs.run('poll')).rejects.toThrow('is still under way')
  slow.resolve()
  await mesh.settle()
  // The method has also run to its end on the lost peers.
  expect([...new Set(polls)]).toEqual([1, 2])
  await pass(1)
  expect(polls.at(-1)).toBe(minuteOf(mesh.now))
})

test('a job whose actor was stopped has no backlog when that exists again', async () => {
  const { mesh, polls, status, pass } = await withChores(() => {})
  await pass(1)
  await mesh.node.deleteActor('Chores', 'main', { keepName: true })
  await pass(5)
  expect((await status()).last?.cause).toContain('stopped')
  await mesh.node.createActor('Chores', 'main')
  await pass(1)
  expect(polls).toEqual([1, 7])
})

test('a job whose actor is halted has no backlog after its restart, and can be moved to another actor meanwhile', async () => {
  const { mesh, app, polls, pass } = await withChores(() => {}, { maxRestarts: 0 })
  const halt = () => mesh.node.admin.actors.restart('Chores', 'main', { force: true })
  await pass(1)
  await halt()
  await pass(5)
  await mesh.node.admin.actors.restart('Chores', 'main')
  await mesh.advance('40 seconds')
  await pass(1)
  expect(polls).toEqual([1, 2, 3, 7])
  await halt()
  await pass(2)
  await mesh.deploy({ ...app, jobs: { poll: { ...app.jobs.poll, name: 'other' } } })
  await pass(1)
  expect(polls.at(-1)).toBeGreaterThan(9)
})

test('jobs are listed as long as a host declares them, and one can be run by hand', async () => {
  const { mesh, reports } = await start(release({}))
  expect(await mesh.node.admin.jobs.list()).toEqual([])
  await expect(mesh.node.admin.jobs.run('nightly')).rejects.toThrow('Add it to the jobs')
  await mesh.deploy(release({ nightly: at(3) }))
  await expect(mesh.node.admin.jobs.run('daily')).rejects.toThrow('They declare nightly')
  await mesh.node.admin.jobs.run('nightly')
  await mesh.advance('1 day')
  expect(await reports.made()).toEqual(['01T12', '02T03'])
  expect(await mesh.node.admin.jobs.list()).toMatchObject([
    {
      name: 'nightly',
      actor: { type: 'Reports', name: 'nightly' },
      nextAt: Date.parse('2030-01-03T03:00Z'),
      running: undefined,
      last: { dueAt: Date.parse('2030-01-02T03:00Z'), cause: undefined },
    },
  ])
  await mesh.deploy(release({ weekly: at(5) }))
  expect(await mesh.node.admin.jobs.list()).toMatchObject([{ name: 'weekly', last: undefined }])
})

/** Peers whose clocks the test sets. `runs` counts the days from the first run to each one. */
function withClocks() {
  const DAY_MS = 24 * 3600_000
  const mesh = runtimeMesh()
  const times: number[] = []
  class Spy extends Actor {
    make(dueAt: Date): void {
      times.push(dueAt.getTime())
    }
  }
  return {
    mesh,
    add: (name: string, jobs: Record<string, Job>) => mesh.add(name, { Reports: Spy }, { jobs }),
    runs: () => times.map((time) => (time - times[0]!) / DAY_MS),
    async moveClocks(days: number): Promise<void> {
      for (const { clock } of mesh.nodes.values()) clock.jump(days * DAY_MS)
      await mesh.clock.run(30_000) // actors follow a clock when it has settled
    },
  }
}

test('[missed-job-runs-late]: also if the host that returns still waits for a time that has run', async () => {
  const { mesh, add, runs, moveClocks } = withClocks()
  await add('late', { nightly: at(3) })
  await add('punctual', { nightly: at(3) })
  await add('other', {})
  await moveClocks(0)
  mesh.isolate('late')
  await moveClocks(1)
  expect(runs()).toEqual([0])
  mesh.crash('punctual')
  await moveClocks(1)
  mesh.network.heal()
  await moveClocks(0)
  expect(runs()).toEqual([0, 1])
})

test('a job that has run by a clock that was a year ahead goes on when the clock is right', async () => {
  const { add, runs, moveClocks } = withClocks()
  await add('only', { nightly: at(3) })
  for (const days of [0, 365, 1, -365, 1]) await moveClocks(days)
  expect(runs()).toEqual([0, 365, 1])
})

test.each([
  [{ cron: 'nightly' }, 'is not a schedule'],
  [{ timeZone: 'Berlin' }, 'is not a schedule'],
  [{ cron: '0 10 * * ? *' }, "as in Amazon's schedules"],
  [{ cron: '0 10 31 6 *' }, 'would never run'],
  [{ timeZone: 'BST' }, 'no time zone of the IANA'],
  [{ timeZone: '' }, 'no time zone of the IANA'],
  [{ timeZone: undefined }, 'is incomplete'],
  [{ actor: 'Report' }, 'name a class in "actors"'],
  [{ method: 'mke' }, 'a public method'],
  [{ nme: 'x' }, 'nme does not exist'],
])('a job with %o is refused at the start', async (mistake, advice) => {
  await expect(start(release({ nightly: { ...at(3), ...mistake } as never }))).rejects.toThrow(advice)
})

test('a job whose method does not create its actor is refused, unless it names one that the app creates', async () => {
  const withCreates = (creator: string, job: Job<'Reports', 'make'>) => {
    class Guarded extends Reports {
      static readonly options: ActorOptions = { methods: { [creator]: { creates: true } } }
    }
    return defineMesh({ actors: { Reports: Guarded }, jobs: { nightly: job } })
  }
  await expect(start(withCreates('constructor', at(3)))).rejects.toThrow(
    'creates: true in Reports.options.methods',
  )
  const { mesh } = await start(withCreates('constructor', { ...at(3), name: 'main' }))
  await mesh.advance('1 day')
  expect(await mesh.node.admin.jobs.list()).toMatchObject([
    { last: { cause: expect.stringContaining('Create it first') } },
  ])
  await mesh.node.createActor('Reports', 'main')
  await mesh.advance('1 day')
  await mesh.deploy(withCreates('make', at(3)))
  await mesh.advance('1 day')
  const made = (name: string) => mesh.node.call('Reports', name, 'made', [])
  expect([await made('main'), await made('nightly')]).toEqual([['03T03'], ['04T03']])
})

test('the compiler knows the classes and methods of jobs', () => {
  // @ts-expect-error
  defineMesh({ actors: { Reports }, jobs: { nightly: { ...at(3), actor: 'Report' } } })
  // @ts-expect-error
  defineMesh({ actors: { Reports }, jobs: { nightly: { ...at(3), method: 'needsText' } } })
  expect(() => defineMesh({ actors: { Reports }, job: {} } as never)).toThrow('job does not exist')
})

test('fakes replace the services, also through a deployment', async () => {
  const app = defineMesh({ actors: { Reports }, services: () => ({ mail: 'real' }) })
  const { mesh, reports } = await start({ ...app, services: { mail: 'fake' } })
  await mesh.deploy(app)
  expect([await reports.mailer(), mesh.node.services]).toEqual(['fake', { mail: 'fake' }])
  await mesh.deploy({ ...app, services: { mail: 'another fake' } })
  expect(await reports.mailer()).toBe('another fake')
})

test('without services, their use fails with advice', async () => {
  const { reports } = await start(release({}))
  await expect(reports.mailer()).rejects.toThrow('there are no services here')
})
