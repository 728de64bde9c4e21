// The day for a long time, beside all stories of soak/stories.ts, and with an archive in a directory. Each of its equal
// periods has one rolling deployment and one fault, and prints a row. It passes if nothing has failed, and latency and sizes
// have stopped growing. A restart hides what a process leaks, so `uptime` is the same trial without deployments and faults.

import { join } from 'node:path'
import { type MeshSystem, meshSystem } from '../day/mesh.ts'
import { SERVERS } from '../day/system.ts'
import { Workload } from '../day/workload.ts'
import { exitOnSignals, withTools } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { serverFlags } from '../harness/flags.ts'
import { measured } from '../harness/statistics.ts'
import type { Worker } from '../harness/worker.ts'
import { floor, mean, peaks, type Row, Rows, trend } from '../soak/level.ts'
import { makeFault } from '../soak/real-faults.ts'
import { RealSizes } from '../soak/real-sizes.ts'
import { Stories } from '../soak/stories.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

const IN_FLIGHT = 64
/** One run of each story begins for so many plain calls. */
const CALLS_PER_STORY = 150
/** As in the day, the calls of a deployment or a fault include those that follow it so closely. */
const AFTERMATH_MS = 5000
/** Sizes go up and down with compaction and garbage collection, so a period reports the mean of its samples, or their peak. */
const SAMPLE_MS = 10_000
const FINAL_READ_MS = 40_000

/**
 * How each metric is judged, and by how much it may rise. A few journals or workers more or less are much, in a mesh with
 * about ten. Retained logs and the archive grow for days, so only month.ts judges those.
 */
const JUDGES = {
  p50Ms: floor(0.25),
  p99Ms: floor(0.25),
  deployP99Ms: floor(0.25),
  deployS: floor(0.25),
  memoryMiB: trend(0.1),
  descriptors: peaks(0.25),
  processes: peaks(0.5),
  diskMiB: trend(0.1),
  registryKiB: peaks(0.25),
  journals: peaks(0.5),
}
const WITH_PEAKS = ['descriptors', 'processes', 'registryKiB', 'journals']

/** In milliseconds from the start of a period. */
interface Span {
  readonly fromMs: number
  readonly toMs: number
}

class Soak {
  readonly #trial: Trial
  readonly #mesh: MeshSystem
  readonly #sizes: RealSizes
  readonly #workload: Workload
  readonly #periodMs: number
  readonly #isCalm: boolean
  #calls = 0

  constructor(trial: Trial, mesh: MeshSystem, isCalm: boolean) {
    this.#isCalm = isCalm
    this.#trial = trial
    this.#mesh = mesh
    this.#sizes = new RealSizes(mesh)
    this.#workload = new Workload(mesh, trial.actors)
    this.#periodMs = (trial.minutes * 60_000) / trial.times
  }

  async run(): Promise<Outcome> {
    const { actors, minutes, rate, times, only, say } = this.#trial
    const { perSecond } = await each(actors, IN_FLIGHT, this.#workload.insert)
    say(`${actors} actors are loaded, ${round(perSecond)} a second`)
    const began = Date.now()
    const stories = new Stories({
      node: this.#mesh.node,
      now: Date.now,
      sleep,
      only,
      longestMs: this.#periodMs,
      stepMs: 1,
      until: began + minutes * 60_000,
      random: Math.random,
      say,
    })
    const rows = new Rows('period', say)
    const beginning = setInterval(() => stories.begin(), (1000 * CALLS_PER_STORY) / rate)
    try {
      for (let n = 0; n < times; n++) rows.add(await this.#period(n, stories))
    } finally {
      clearInterval(beginning)
    }
    const ended = Date.now()
    const [usersRead] = await Promise.all([this.#readUsers(stories), stories.finish()])
    const host = this.#mesh.processes()[0] as unknown as Worker<typeof import('../soak/host.ts')>
    await host.run('verify', ended).catch(stories.report)
    const levels = rows.judge(JUDGES)
    const { failed, wrong } = stories.faults
    const totals = {
      failedHandOvers: this.#mesh.failedHandOvers(),
      failed,
      wrong: wrong + this.#workload.wrong,
    }
    return {
      ok: levels.isLevel && Object.values(totals).every((count) => count === 0),
      minutes: round((ended - began) / 60_000, 1),
      calls: this.#calls,
      ...stories.done,
      ...totals,
      finalCheck: `${usersRead} of ${actors} users, all other actors and the archive, in ${round((Date.now() - ended) / 1000)} s`,
      ...levels,
    }
  }

  async #period(turn: number, stories: Stories): Promise<Row> {
    const wrongBefore = this.#workload.wrong
    const events = this.#disturbAndSample(turn)
    const { timeline } = await paced(
      () => this.#workload.zipf().catch(stories.report),
      this.#trial.rate,
      events,
    )
    const { spans, sizes } = await events
    /** Of the calls in that span, or else of those in none. */
    const latency = (span?: Span) => {
      const calls = timeline.filter(
        ({ dueMs }) =>
          spans.findLast(({ fromMs, toMs }) => dueMs >= fromMs && dueMs < toMs + AFTERMATH_MS) === span,
      )
      return measured(
        calls.map(({ tookMs }) => tookMs),
        0,
      )
    }
    const [deployment, fault] = spans
    const calm = latency()
    const { failed, wrong, alarmsLateMs } = stories.endPeriod()
    const late = measured(alarmsLateMs, 0)
    this.#calls += timeline.length
    return {
      calls: timeline.length,
      p50Ms: calm.p50Ms,
      p99Ms: calm.p99Ms,
      maxMs: calm.maxMs,
      ...(deployment && {
        deployP50Ms: latency(deployment).p50Ms,
        deployP99Ms: latency(deployment).p99Ms,
        deployMaxMs: latency(deployment).maxMs,
        deployS: (deployment.toMs - deployment.fromMs) / 1000,
        faultMaxMs: latency(fault).maxMs,
      }),
      failed,
      wrong: wrong + this.#workload.wrong - wrongBefore,
      alarmP50Ms: late.p50Ms,
      alarmP99Ms: late.p99Ms,
      alarmMaxMs: late.maxMs,
      ...sizes,
    }
  }

  /** Lasts one period, or longer if the deployment and the fault do. `spans` are the times of those two. */
  async #disturbAndSample(turn: number): Promise<{ spans: readonly Span[]; sizes: Row }> {
    const began = performance.now()
    const elapsed = (): number => performance.now() - began
    const spans: Span[] = []
    const disturbances = [() => this.#deploy(), () => makeFault(this.#mesh, turn, this.#trial.say)]
    for (const disturb of this.#isCalm ? [] : disturbances) {
      await sleep(this.#periodMs / 6)
      const fromMs = elapsed()
      this.#sizes.noteChildren()
      await disturb()
      spans.push({ fromMs, toMs: elapsed() })
    }
    const samples: Row[] = []
    do {
      await sleep(Math.max(0, Math.min(SAMPLE_MS, this.#periodMs - elapsed())))
      samples.push(await this.#sizes.sample())
    } while (elapsed() < this.#periodMs)
    const sizes = Object.keys(samples[0]!).map((name) => {
      const values = samples.map((sample) => sample[name]!)
      return [name, WITH_PEAKS.includes(name) ? Math.max(...values) : mean(values)]
    })
    return { spans, sizes: Object.fromEntries(sizes) }
  }

  async #deploy(): Promise<void> {
    const { servers } = this.#mesh
    for (const n of SERVERS) await servers.stop(n).then(() => servers.start(n))
  }

  /** Resolves with how many there was time for. */
  async #readUsers(stories: Stories): Promise<number> {
    const deadline = performance.now() + FINAL_READ_MS
    let read = 0
    await each(this.#trial.actors, IN_FLIGHT, async (rank) => {
      if (performance.now() < deadline) await this.#workload.check(rank).then(() => read++, stories.report)
    })
    return read
  }
}

export const soak = (trial: Trial): Promise<Outcome> => run(trial, { isCalm: false })
export const uptime = (trial: Trial): Promise<Outcome> => run(trial, { isCalm: true })

function run(trial: Trial, { isCalm }: { isCalm: boolean }): Promise<Outcome> {
  exitOnSignals()
  const jobs = new URL('../soak/host.ts', import.meta.url)
  return withTools(trial.say, async (tools) => {
    const archive = join(tools.directory(), 'archive')
    return new Soak(trial, await meshSystem(tools, serverFlags(), jobs, { archive }), isCalm).run()
  })
}
