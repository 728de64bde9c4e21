// Runs what an app does besides plain calls, on a real clock or a virtual one. Each story takes a while, and checks its own outcome.

import { Account, TeamAccount } from './actors.ts'
import { type Stage, type Story, WrongOutcome } from './stage.ts'
import { alarms } from './stories/alarms.ts'
import { computations, poolJobs } from './stories/computations.ts'
import { deletions } from './stories/deletions.ts'
import { members } from './stories/members.ts'
import { rooms } from './stories/rooms.ts'
import { sends } from './stories/sends.ts'
import { settings } from './stories/settings.ts'
import { transfers } from './stories/transfers.ts'
import { watches } from './stories/watches.ts'
import { workflows } from './stories/workflows.ts'

const STORIES: Readonly<Record<string, (stage: Stage) => Story>> = {
  alarms,
  workflows,
  watches,
  deletions,
  sends,
  transfers: (stage) => transfers(stage, Account),
  teamTransfers: (stage) => transfers(stage, TeamAccount),
  members,
  rooms,
  settings,
  computations,
  poolJobs,
}
/** Each run of these starts processes, so they begin at most once in `WORKER_PAUSE_MS`. */
const WITH_WORKERS = ['computations', 'poolJobs']
const WORKER_PAUSE_MS = 15_000
/** Of failures, and of wrong outcomes, so many are printed in each period. */
const MOST_SHOWN = 10

export interface StoryPlan extends Pick<Stage, 'node' | 'now' | 'sleep'> {
  /** A regular expression that selects stories by their names. */
  readonly only: string
  /** The longest wait in a story. */
  readonly longestMs: number
  /** Waits are multiples of this. On a virtual clock, each waking after a long silence takes much real time. */
  readonly stepMs: number
  /** No wait goes beyond this time of `now`. */
  readonly until: number
  readonly random: () => number
  readonly say: (line: string) => void
}

/** What has happened in a period. */
export interface StoryPeriod {
  failed: number
  wrong: number
  readonly alarmsLateMs: number[]
}

export class Stories {
  /** By story: the runs that have ended well. */
  readonly done: Record<string, number> = { alarmsAsleep: 0 }
  readonly faults = { failed: 0, wrong: 0 }
  readonly #plan: StoryPlan
  readonly #stories: ReadonlyMap<string, Story>
  readonly #running = new Set<Promise<void>>()
  #period: StoryPeriod = { failed: 0, wrong: 0, alarmsLateMs: [] }
  #rounds = 0
  #workersAt = Number.NEGATIVE_INFINITY

  constructor(plan: StoryPlan) {
    const { node, now, sleep, only, longestMs, stepMs, until, random } = plan
    const stage: Stage = {
      node,
      now,
      sleep,
      drawMs: () =>
        stepMs * Math.floor((random() ** 2 * Math.max(0, Math.min(longestMs, until - now()))) / stepMs),
      report: this.report,
      rang: (lateMs, wasAsleep) => {
        this.#period.alarmsLateMs.push(lateMs)
        if (wasAsleep) this.done['alarmsAsleep']!++
      },
    }
    const chosen = Object.entries(STORIES).filter(([name]) => new RegExp(only).test(name))
    this.#plan = plan
    this.#stories = new Map(chosen.map(([name, make]) => [name, make(stage)]))
    for (const [name] of chosen) this.done[name] = 0
  }

  /** Begins a run of each story. */
  begin(): void {
    const round = this.#rounds++
    const hasWorkers = this.#plan.now() >= this.#workersAt + WORKER_PAUSE_MS
    if (hasWorkers) this.#workersAt = this.#plan.now()
    for (const [name, story] of this.#stories) {
      if (!hasWorkers && WITH_WORKERS.includes(name)) continue
      const running = story
        .run(round)
        .then(() => void this.done[name]!++, this.report)
        .finally(() => this.#running.delete(running))
      this.#running.add(running)
    }
  }

  endPeriod(): StoryPeriod {
    const ended = this.#period
    this.#period = { failed: 0, wrong: 0, alarmsLateMs: [] }
    return ended
  }

  /** Waits for all runs, and checks what they have left. */
  async finish(): Promise<void> {
    await Promise.all(this.#running)
    await Promise.all(this.#stories.values().map((story) => story.finish?.().catch(this.report)))
  }

  readonly report = (error: unknown): void => {
    const kind = error instanceof WrongOutcome ? 'wrong' : 'failed'
    this.faults[kind]++
    if (this.#period[kind]++ < MOST_SHOWN) this.#plan.say(`${kind}: ${error}`)
  }
}
