// The day for a long time, with alarms, workflows, watches and deletions. Each of its equal periods has one rolling
// deployment, and prints a row. It passes if nothing has failed, and latency and sizes have stopped growing.
// A restart hides what a process leaks, so `uptime` is the same trial without the deployments.

import { type MeshSystem, meshSystem } from '../day/mesh.ts'
import { SERVERS } from '../day/system.ts'
import { Workload } from '../day/workload.ts'
import { exitOnSignals, withTools } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { serverFlags } from '../harness/flags.ts'
import { measured } from '../harness/statistics.ts'
import { floor, mean, peaks, trend } from '../soak/level.ts'
import { Stories } from '../soak/stories.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

const IN_FLIGHT = 64
/** One story of each kind begins for so many plain calls. */
const CALLS_PER_STORY = 150
/** As long as a call may take. */
const PATIENCE_MS = 30_000
/** As in the day, a deployment's calls include those that follow it so closely. */
const AFTERMATH_MS = 5000
/** Sizes go up and down with compaction and garbage collection, so a period reports the mean of its samples, or their peak. */
const SAMPLE_MS = 10_000
const FINAL_READ_MS = 40_000
/** Of failures, and of wrong answers, so many are printed in each period. */
const MOST_SHOWN = 10

/** How each metric is judged, and by how much it may rise. A few journals more or less are much, in a mesh with about ten. */
const JUDGES = {
  p50Ms: floor(0.25),
  p99Ms: floor(0.25),
  deployP99Ms: floor(0.25),
  deployS: floor(0.25),
  memoryMiB: trend(0.1),
  diskMiB: trend(0.1),
  registryKiB: peaks(0.25),
  journals: peaks(0.5),
}
const WITH_PEAKS = ['registryKiB', 'journals']

type Row = Readonly<Record<string, number>>

const rounded = (row: Row): Row =>
  Object.fromEntries(Object.entries(row).map(([name, value]) => [name, round(value, value < 100 ? 1 : 0)]))

class Soak {
  readonly #trial: Trial
  readonly #mesh: MeshSystem
  readonly #workload: Workload
  readonly #periodMs: number
  readonly #deploys: boolean
  readonly #faults = { failed: 0, wrong: 0 }
  #shown = { failed: 0, wrong: 0 }

  constructor(trial: Trial, mesh: MeshSystem, deploys: boolean) {
    this.#deploys = deploys
    this.#trial = trial
    this.#mesh = mesh
    this.#workload = new Workload(mesh, trial.actors)
    this.#periodMs = (trial.minutes * 60_000) / trial.times
  }

  async run(): Promise<Outcome> {
    const { actors, minutes, rate, times, say } = this.#trial
    const { perSecond } = await each(actors, IN_FLIGHT, this.#workload.insert)
    say(`${actors} actors are loaded, ${round(perSecond)} a second`)
    const began = Date.now()
    const stories = new Stories(this.#mesh.node, {
      longestMs: this.#periodMs,
      patienceMs: PATIENCE_MS,
      until: began + minutes * 60_000,
      wrong: (text) => this.#fault('wrong', text),
      failed: this.#failed,
    })
    const rows: Row[] = []
    const beginning = setInterval(() => stories.begin(), (1000 * CALLS_PER_STORY) / rate)
    try {
      for (let n = 1; n <= times; n++) {
        rows.push(rounded(await this.#period(stories)))
        say(
          `period ${n}: ${Object.entries(rows.at(-1)!)
            .map((cell) => cell.join('='))
            .join(' ')}`,
        )
      }
    } finally {
      clearInterval(beginning)
    }
    const ended = Date.now()
    const [usersRead] = await Promise.all([this.#readUsers(), stories.finish()])
    const verdicts = Object.entries(JUDGES)
      .filter(([name]) => name in rows[0]!)
      .map(([name, judge]) => ({ name, ...judge(rows.map((row) => row[name]!)) }))
    const totals = this.#totals()
    const isLevel = verdicts.every((verdict) => verdict.isLevel)
    return {
      ok: isLevel && Object.values(totals).every((count) => count === 0),
      minutes: round((ended - began) / 60_000, 1),
      calls: rows.reduce((sum, row) => sum + row['calls']!, 0),
      ...stories.done,
      ...totals,
      finalCheck: `${usersRead} of ${actors} users and all other actors, in ${round((Date.now() - ended) / 1000)} s`,
      isLevel,
      ...Object.fromEntries(verdicts.map(({ name, text }) => [name, text])),
    }
  }

  async #period(stories: Stories): Promise<Row> {
    const before = this.#totals()
    const events = this.#deployAndSample()
    const { timeline } = await paced(
      () => this.#workload.zipf().catch(this.#failed),
      this.#trial.rate,
      events,
    )
    const { fromMs, toMs, sizes } = await events
    const latency = (isInside: boolean) => {
      const calls = timeline.filter(
        ({ dueMs }) => (this.#deploys && dueMs >= fromMs && dueMs < toMs + AFTERMATH_MS) === isInside,
      )
      return measured(
        calls.map(({ tookMs }) => tookMs),
        0,
      )
    }
    const [outside, inside, late] = [latency(false), latency(true), measured(stories.lateMs.splice(0), 0)]
    const after = this.#totals()
    this.#shown = { failed: 0, wrong: 0 }
    return {
      calls: timeline.length,
      p50Ms: outside.p50Ms,
      p99Ms: outside.p99Ms,
      maxMs: outside.maxMs,
      ...(this.#deploys && {
        deployP50Ms: inside.p50Ms,
        deployP99Ms: inside.p99Ms,
        deployMaxMs: inside.maxMs,
        deployS: (toMs - fromMs) / 1000,
        failedHandOvers: after.failedHandOvers - before.failedHandOvers,
      }),
      failed: after.failed - before.failed,
      wrong: after.wrong - before.wrong,
      alarmP50Ms: late.p50Ms,
      alarmP99Ms: late.p99Ms,
      alarmMaxMs: late.maxMs,
      ...sizes,
    }
  }

  /** Lasts one period, or longer if the deployment does. Times count from its start. */
  async #deployAndSample(): Promise<{ fromMs: number; toMs: number; sizes: Row }> {
    const { servers } = this.#mesh
    const began = performance.now()
    const elapsed = (): number => performance.now() - began
    await sleep(this.#periodMs / 6)
    const fromMs = elapsed()
    if (this.#deploys) for (const n of SERVERS) await servers.stop(n).then(() => servers.start(n))
    const toMs = elapsed()
    const samples: Row[] = []
    do {
      await sleep(Math.max(0, Math.min(SAMPLE_MS, this.#periodMs - elapsed())))
      samples.push(await this.#sample())
    } while (elapsed() < this.#periodMs)
    const sizes = Object.keys(samples[0]!).map((name) => {
      const values = samples.map((sample) => sample[name]!)
      return [name, WITH_PEAKS.includes(name) ? Math.max(...values) : mean(values)]
    })
    return { fromMs, toMs, sizes: Object.fromEntries(sizes) }
  }

  async #sample(): Promise<Row> {
    const hosts = this.#mesh.processes()
    const seen = await Promise.all(hosts.map((host) => host.run('sample')))
    return {
      memoryMiB: seen.reduce((sum, { rss }) => sum + rss, 0) / 2 ** 20,
      callerMiB: process.memoryUsage.rss() / 2 ** 20,
      diskMiB: seen.reduce((sum, { used }) => sum + used.journals + used.registry + used.other, 0) / 2 ** 20,
      retainedMiB: seen.reduce((sum, { used }) => sum + used.retained, 0) / 2 ** 20,
      registryKiB: Math.max(...seen.map(({ used }) => used.registry)) / 1024,
      journals: Math.max(...seen.map(({ journals }) => journals)),
    }
  }

  /** Resolves with how many there was time for. */
  async #readUsers(): Promise<number> {
    const deadline = performance.now() + FINAL_READ_MS
    let read = 0
    await each(this.#trial.actors, IN_FLIGHT, async (rank) => {
      if (performance.now() < deadline) await this.#workload.check(rank).then(() => read++, this.#failed)
    })
    return read
  }

  #totals() {
    const { failed, wrong } = this.#faults
    return { failedHandOvers: this.#mesh.failedHandOvers(), failed, wrong: wrong + this.#workload.wrong }
  }

  readonly #failed = (error: unknown): void => this.#fault('failed', `${error}`)

  #fault(kind: 'failed' | 'wrong', text: string): void {
    this.#faults[kind]++
    if (this.#shown[kind]++ < MOST_SHOWN) this.#trial.say(`${kind}: ${text}`)
  }
}

export const soak = (trial: Trial): Promise<Outcome> => run(trial, { deploys: true })
export const uptime = (trial: Trial): Promise<Outcome> => run(trial, { deploys: false })

function run(trial: Trial, { deploys }: { deploys: boolean }): Promise<Outcome> {
  exitOnSignals()
  const jobs = new URL('../soak/host.ts', import.meta.url)
  return withTools(trial.say, async (tools) =>
    new Soak(trial, await meshSystem(tools, serverFlags(), jobs), deploys).run(),
  )
}
