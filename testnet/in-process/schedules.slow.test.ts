import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Schedule } from '../../node/api/schedule-types.ts'
import { temporal } from '../../node/ports/temporal.ts'
import { createTestMesh } from './index.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR

type Plan = (schedule: Schedule<{ run: unknown }>) => unknown

/** A new class each time, as in a new release. */
const jobWith = (plan: Plan) =>
  class Job extends Actor<{ runs: number[] }> {
    override state = { runs: [] as number[] }
    protected override onActivate() {
      plan(this.schedule)
    }
    again() {
      plan(this.schedule)
    }
    run() {
      this.state.runs.push(Date.now())
    }
    look() {
      return { runs: this.state.runs, alarms: this.schedule.list() }
    }
  }

async function stage(plan: Plan, now = '2031-03-15T12:00:00Z') {
  const Job = jobWith(plan)
  const mesh = await createTestMesh({ peers: 3, actors: { Job }, now: new Date(now), log: () => {} })
  onTestFinished(() => mesh.close())
  return { mesh, job: mesh.actor(Job, 'one') }
}

const inBerlin = (at: number): string =>
  new Date(at).toLocaleString('sv', { timeZone: 'Europe/Berlin' }).slice(5, 16)

test('a nightly job runs 30 times in 30 nights, through daily deployments, a failover and a change to summer time', {
  tags: 'night',
  timeout: 120_000,
}, async () => {
  const nightly: Plan = (schedule) => schedule.cron('30 2 * * *', { timeZone: 'Europe/Berlin' }, 'run')
  const { mesh, job } = await stage(nightly)
  await job.look()
  for (let day = 0; day < 30; day++) {
    const noon = mesh.now
    await mesh.deploy({ actors: { Job: jobWith(nightly) } })
    if (day === 7) await mesh.crash(mesh.hostOf(job))
    await mesh.advance(noon + DAY - mesh.now)
  }
  const nights = Array.from({ length: 30 }, (_, n) =>
    new Date(Date.UTC(2031, 2, 16 + n)).toISOString().slice(5, 10),
  )
  const { runs, alarms } = await job.look()
  // The night of the change has no 02:30.
  expect(runs.map(inBerlin)).toEqual(
    nights.map((night) => `${night} ${night === '03-30' ? '03:00' : '02:30'}`),
  )
  expect(alarms).toMatchObject([{ cron: '30 2 * * *', timeZone: 'Europe/Berlin', everyMs: undefined }])
})

test('a time that the end of summer time repeats runs once', async () => {
  const { mesh, job } = await stage(
    (schedule) => schedule.cron('30 2 * * *', { timeZone: 'Europe/Berlin' }, 'run'),
    '2031-10-24T12:00:00Z',
  )
  await job.look()
  await mesh.advance('3 days')
  expect((await job.look()).runs.map(inBerlin)).toEqual(['10-25 02:30', '10-26 02:30', '10-27 02:30'])
})

let starts = 0
test.each<[string, Plan]>([
  ['with an ID', (schedule) => schedule.with({ id: 'job' }).every(HOUR, 'run')],
  ['without an ID', (schedule) => schedule.every(HOUR, 'run')],
  ['with other arguments each time', (schedule) => schedule.every(HOUR, 'run', Date.now())],
  ['with another length each time', (schedule) => schedule.every(HOUR + ++starts, 'run')],
  ['as one time after the other', (schedule) => schedule.with({ id: 'job' }).at(Date.now() + HOUR, 'run')],
  ['by the calendar', (schedule) => schedule.cron('0 * * * *', 'run')],
  [
    'after cancelling it',
    (schedule) => [schedule.cancel('job'), schedule.with({ id: 'job' }).every(HOUR, 'run')],
  ],
])(
  '[activation-delays-no-alarm], [alarms-do-not-multiply]: an interval that onActivate sets %s rings, and stays one',
  async (_, plan) => {
    const { mesh, job } = await stage(plan)
    await job.look()
    await mesh.advance(5.5 * HOUR)
    const { runs, alarms } = await job.look()
    expect([runs.length, alarms.length]).toEqual([5, 1])
  },
)

test.each<[string, Plan]>([
  ['with an ID', (schedule) => schedule.with({ id: 'job' }).after(HOUR, 'run')],
  ['without an ID', (schedule) => schedule.after(HOUR, 'run')],
])('[activation-delays-no-alarm]: the start for a one-time alarm %s does not put it off', async (_, plan) => {
  const { mesh, job } = await stage(plan)
  await job.look()
  await mesh.advance(0.75 * HOUR)
  await job.look()
  await mesh.advance(0.5 * HOUR)
  expect((await job.look()).runs).toHaveLength(1)
})

test('[alarms-do-not-multiply]: onActivate adds each date once, and replaces no other', async () => {
  const dates = [new Date('2032-01-01')]
  const { mesh, job } = await stage((schedule) => dates.map((date) => schedule.at(date, 'run')))
  await job.look()
  await mesh.advance(HOUR)
  dates.unshift(new Date('2033-01-01'))
  expect((await job.look()).alarms.map(({ at }) => at.getUTCFullYear())).toEqual([2032, 2033])
})

test('[same-interval-keeps-time]: intervals that a method sets again keep their rhythms, and different ones stay apart', async () => {
  const { mesh, job } = await stage((schedule) => [
    schedule.every(HOUR, 'run'),
    schedule.every(2 * HOUR, 'run'),
  ])
  for (let time = 0; time < 7; time++) {
    await job.again()
    await mesh.advance('20 minutes')
  }
  const { runs, alarms } = await job.look()
  expect([runs.length, alarms.length]).toEqual([3, 2])
})

test('a stored calendar that would be refused today goes on, also if onActivate sets it again', async () => {
  const plan: Plan = (schedule) => schedule.cron('0 10 * * *', { timeZone: 'BST' }, 'run')
  const { mesh, job } = await stage(plan)
  // An earlier release took each zone that Intl knows.
  const lenient = vi.spyOn(temporal().Now, 'zonedDateTimeISO').mockReturnValue(undefined as never)
  onTestFinished(() => lenient.mockRestore())
  await job.look()
  lenient.mockRestore()
  await mesh.crash(mesh.hostOf(job))
  await job.again()
  await mesh.advance('1 day')
  expect((await job.look()).runs).toHaveLength(1)
})

test.each<[Plan, string]>([
  [(schedule) => schedule.cron('nightly', 'run'), 'is not a schedule: write for example'],
  [(schedule) => schedule.cron('0 2 * * *', { timeZone: 'Mars' }, 'run'), '"Mars" is not a schedule'],
  [(schedule) => schedule.cron('0 2 * * *', { timezone: 'UTC' } as never, 'run'), 'The options are timeZone'],
  [(schedule) => schedule.cron('0 2 * * *', { timeZone: 'BST' }, 'run'), 'no time zone of the IANA'],
  [(schedule) => schedule.cron('0 0 30 2 *', 'run'), 'would never run'],
])('a wrong calendar is refused: %#', async (plan, message) => {
  let isStarted = false
  const { job } = await stage((schedule) => isStarted && plan(schedule))
  await job.look()
  isStarted = true
  await expect(job.again()).rejects.toThrow(message)
})
