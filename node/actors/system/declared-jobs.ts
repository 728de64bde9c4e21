// Runs the jobs that an app declares (ADR 0063). The calendar lives in the code, and not in a state: each host that declares a
// job keeps its time, and then asks one built-in actor, which turns the first request into a durable send. So a job that a
// release changes or removes leaves nothing behind that would have to be cancelled.
//
// - [job-runs-once] Each time of a job makes at most one send, however many hosts ask.
// - [missed-job-runs-late] If no host was there at its time, a job runs when the first one returns, once for all missed times.

import { encode } from '../../../checkpoint/records/codec.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { Job } from '../../api/definition.ts'
import { BadInputError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import type { Clock } from '../../ports/ports.ts'
import { traceForLater } from '../../ports/tracing.ts'
import { hashOf } from '../call/keys.ts'
import { currentScope } from '../call/scope.ts'
import { makeTarget } from '../call/target.ts'
import type { RuntimeParts } from '../host/runtime-parts.ts'
import { WakeUps } from '../task-queue/alarm-clock.ts'
import { nextTime } from '../task-queue/rhythm.ts'
import type { HoldAlarm } from '../task-queue/services.ts'
import type { TaskQueueDraft } from '../task-queue/task-queue-draft.ts'
import type { ActorTypes } from '../type/known-types.ts'
import { BUILT_IN, JOBS_TYPE } from '../type/reserved.ts'

const RETRY_MS = 5000
/** The pause of a host whose clock is ahead of that of the built-in actor. */
const AHEAD_MS = 1000
/** A last run that is further in the future comes from a wrong clock, and must not silence its job until then. */
const SET_BACK_MS = 3600_000
const MEMBERS: Readonly<Record<keyof Job, true>> = {
  cron: true,
  timeZone: true,
  actor: true,
  name: true,
  method: true,
}

/** Times are wall-clock milliseconds. */
interface JobState {
  /** As the last host has declared it. */
  readonly calendar: string
  readonly nextAt: number | undefined
  readonly lastAt: number
}

/** The class has the mesh's time, so that one wrong clock neither runs a job early nor puts it off. */
export const jobLogOn = (clock: Clock): ActorClass =>
  class JobLog extends Actor {
    static readonly actorName = JOBS_TYPE
    static readonly [BUILT_IN] = true
    override state = { jobs: new Map<string, JobState>() }

    /** `waitedFor` is the last answer to that host. During a roll-out, hosts can have different calendars. Returns the next time. */
    tick(id: string, job: Job, waitedFor: number | undefined): number | undefined {
      const [known, now] = [this.state.jobs.get(id), clock.wall()]
      const calendar = `${job.cron} ${job.timeZone}`
      const lastAt = known !== undefined && known.lastAt < now + SET_BACK_MS ? known.lastAt : 0
      const stored = known?.calendar === calendar ? known.nextAt : undefined // [missed-job-runs-late]
      const dueAt = Math.max(...[waitedFor, stored].map((at = 0) => (at <= now ? at : 0)))
      const isDue = dueAt > lastAt // [job-runs-once]
      if (isDue) sendRun(id, job, dueAt)
      const nextAt = nextTime([job.cron, job.timeZone], 0, now)
      this.state.jobs.set(id, { calendar, nextAt, lastAt: isDue ? dueAt : lastAt })
      return nextAt
    }
  }

/** The seed of a run follows from its job and its time, and not from the host that has asked [seed-outlasts-restore]. */
function sendRun(id: string, { actor, name = id, method }: Job, at: number): void {
  const { key: target, init } = makeTarget(actor, name, undefined, [])
  const seed = { id: hashOf(`job ${at} ${id}`), at: Math.floor(at) }
  // The built-in actor never runs in a worker, so it has the draft itself.
  const taskQueue = currentScope()!.changing('send') as TaskQueueDraft
  taskQueue.add({
    target,
    incarnation: 0,
    method,
    args: encode([new Date(at)]),
    init,
    seed,
    ...traceForLater(),
  })
}

/** Throws BadInputError. */
export function checkJobs(jobs: Readonly<Record<string, Job>>, types: ActorTypes): void {
  for (const [id, job] of Object.entries(jobs)) {
    const where = `jobs.${id}`
    if (![job?.cron, job?.timeZone, job?.actor, job?.method].every((text) => typeof text === 'string'))
      throw new BadInputError(
        `${where} is incomplete: write { cron: '30 2 * * *', timeZone: 'UTC', actor: 'Reports', method: 'make' }`,
      )
    checkNames(job, MEMBERS, where)
    const info = types.find(job.actor)
    if (info === undefined || !info.methods.has(job.method))
      throw new BadInputError(
        `${where} calls ${job.actor}.${job.method}: name a class in "actors", and a public method of it`,
      )
    makeTarget(job.actor, job.name ?? id, info, [])
    nextTime([job.cron, job.timeZone], 0, 0)
  }
}

export class DeclaredJobs {
  readonly #parts: RuntimeParts
  readonly #jobs: Readonly<Record<string, Job>>
  readonly #holdAlarm: HoldAlarm | undefined
  readonly #wakeUps: WakeUps<string>
  readonly #waitsFor = new Map<string, number | undefined>()
  #hasBegun = false
  #asking = 0

  /** Throws BadInputError. */
  constructor(parts: RuntimeParts, jobs: Readonly<Record<string, Job>>, holdAlarm: HoldAlarm | undefined) {
    checkJobs(jobs, parts.types)
    this.#parts = parts
    this.#jobs = jobs
    this.#holdAlarm = holdAlarm
    this.#wakeUps = new WakeUps(parts.clock, (id) => void this.#tick(id))
  }

  /** No job is due before this time of the wall clock. */
  get nextAt(): number {
    return this.#wakeUps.next
  }
  get isAsking(): boolean {
    return this.#asking > 0
  }

  /** A peer that only calls, such as a script, may have another release than the mesh. So it runs no jobs. */
  registryChanged(): void {
    const { mesh } = this.#parts
    if (this.#hasBegun || !mesh.admitted || !mesh.registry?.peers.get(mesh.self)?.canHost) return
    this.#hasBegun = true
    for (const id of Object.keys(this.#jobs)) void this.#tick(id)
  }

  stop(): void {
    this.#wakeUps.stop()
  }

  async #tick(id: string): Promise<void> {
    const { client, types, clock, closed, logger } = this.#parts
    const waitedFor = this.#waitsFor.get(id)
    while (waitedFor !== undefined && this.#holdAlarm?.(waitedFor)) await this.#holdAlarm(waitedFor)
    const log = makeTarget(JOBS_TYPE, 'all', types.find(JOBS_TYPE), [])
    this.#asking++
    try {
      const nextAt = (await client.call(log, 'tick', [id, this.#jobs[id], waitedFor])) as number | undefined
      this.#waitsFor.set(id, nextAt)
      this.#wakeUps.set(id, nextAt && nextAt === waitedFor ? clock.wall() + AHEAD_MS : nextAt)
    } catch (err) {
      if (closed()) return
      logger.info({ err, job: id }, 'a job cannot be scheduled now. This peer tries it again')
      this.#wakeUps.set(id, clock.wall() + RETRY_MS)
    } finally {
      this.#asking--
    }
  }
}
