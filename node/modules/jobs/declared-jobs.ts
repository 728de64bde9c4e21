// Runs the jobs that an app declares. The calendar lives in the code, and not in a state: each host that declares a
// job has its own timer, and then calls the built-in actor `JobLog`, which turns the first call into a durable send. So a job
// that a release changes or removes leaves nothing behind that would have to be cancelled.
//
// A job polls a supplier each minute, and the supplier is down for six hours. Afterwards it must not poll 360 times. So a run
// is treated like that of a cron alarm: its retries end at the next time, and all failed runs share one dead letter
// (task-queue/failed-work.ts, dead-letters.ts).
//
// - [job-runs-once] Each time of a job makes at most one send, however many hosts ask.
// - [missed-job-runs-late] If no host was there at its time, a job runs when the first one returns, once for all missed times.
// - [one-run-at-a-time] While a run is under way, the job begins no other. All times that pass meanwhile make one run after it.
//   The record that ends a send also reports that here (task-queue/outbox.ts), so no job waits for a run that is over.

import { encode } from '../../../checkpoint/records/codec.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import { type BootId, nameOfActor } from '../../../mesh/ids.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { commandLine } from '../../api/command-line.ts'
import type { Job, JobStatus } from '../../api/definition.ts'
import { MeshError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import { checkHost } from '../../driver/rights.ts'
import { isOver } from '../../kernel/activation/shared/callers.ts'
import { hashOf } from '../../kernel/call/keys.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import { makeTarget } from '../../kernel/call/target.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { WakeUps } from '../../kernel/task-queue/alarm-clock.ts'
import { type EndedRun, JOBS } from '../../kernel/task-queue/failed-work.ts'
import { checkCalendar, firstTime, nextTime } from '../../kernel/task-queue/rhythm.ts'
import type { HoldAlarm } from '../../kernel/task-queue/services.ts'
import type { TaskQueueDraft } from '../../kernel/task-queue/task-queue-draft.ts'
import type { ActorTypes } from '../../kernel/type/known-types.ts'
import { BUILT_IN, JOBS_TYPE } from '../../kernel/type/reserved.ts'
import type { Clock } from '../../ports/ports.ts'
import { traceForLater } from '../../ports/tracing.ts'

const RETRY_MS = 5000
/** A host whose clock is ahead of `JobLog`'s asks too early. It asks again after this pause. */
const AHEAD_MS = 1000
/** A `lastAt` that is further in the future than this comes from a wrong clock, and must not silence its job until then. */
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
  /** The cron expression and time zone from the last `tick`. */
  readonly calendar: string
  readonly nextAt: number | undefined
  readonly lastAt: number
}

interface JobRun {
  readonly job: Job
  /** `seed.at` is the time at which the run was due. */
  readonly seed: Seed
  /** The run was started by hand, and not by the calendar. */
  readonly isRequested?: true
}

interface State {
  readonly jobs: Map<string, JobState>
  /** By job, what each host has declared. The newest declaration is the last. */
  readonly declared: Map<string, Map<BootId, Job>>
  /** By {@link queueKeyOf}: the run that is under way, and the run that waits for it. */
  readonly open: Map<string, { readonly running: Seed; next?: JobRun }>
  /** By job, the last run that has ended. */
  readonly ended: Map<string, NonNullable<JobStatus['last']>>
}

/**
 * Includes the target: a release may move a job away from an actor that never answers, and the run that waits there must not
 * block it.
 */
const queueKeyOf = (id: string, { actor, name = id, method }: Job): string =>
  JSON.stringify([id, actor, name, method])

/**
 * Makes the class `JobLog`. Its `clock` has the mesh's time, so that one host's wrong clock neither runs a job early nor delays
 * it.
 */
export const jobLogOn = (clock: Clock, isOver: (host: BootId) => boolean): ActorClass =>
  class JobLog extends Actor<State> {
    static readonly actorName = JOBS_TYPE
    static readonly [BUILT_IN] = true
    static readonly options: ActorOptions = {
      methods: { list: { read: true } },
      // Never drop the send of `ended`, or its job would wait for ever.
      retry: { attempts: Number.POSITIVE_INFINITY, maxDelayMs: 60_000 },
    }
    override state: State = { jobs: new Map(), declared: new Map(), open: new Map(), ended: new Map() }

    /**
     * Starts a run if one is due, and returns the next time. `waitedFor` is the time that `host` got last: during a roll-out,
     * hosts can have different calendars.
     */
    tick(id: string, job: Job, waitedFor: number | undefined, host: BootId): number | undefined {
      this.declare(id, job, host)
      const [known, now] = [this.state.jobs.get(id), clock.wall()]
      const calendar = `${job.cron} ${job.timeZone}`
      const lastAt = known !== undefined && known.lastAt < now + SET_BACK_MS ? known.lastAt : 0
      const stored = known?.calendar === calendar ? known.nextAt : undefined // [missed-job-runs-late]
      const dueAt = Math.max(...[waitedFor, stored].map((at = 0) => (at <= now ? at : 0)))
      const isDue = dueAt > lastAt // [job-runs-once]
      // Derive the seed from the job and its time, so that a restored mesh makes the same one [seed-outlasts-restore].
      if (isDue) this.#begin(id, { job, seed: { id: hashOf(`job ${dueAt} ${id}`), at: Math.floor(dueAt) } })
      const nextAt = nextTime([job.cron, job.timeZone], 0, now)
      this.state.jobs.set(id, { calendar, nextAt, lastAt: isDue ? dueAt : lastAt })
      return nextAt
    }

    run(id: string): void {
      const job = this.#current(id)
      if (job === undefined) throw noSuchJob(id, this.list())
      const open = this.state.open.get(queueKeyOf(id, job))
      if (open !== undefined)
        throw new MeshError(
          'BAD_INPUT',
          `the run of ${id} from ${new Date(open.running.at).toISOString()} is still under way. "${commandLine('mesh explain', [`${job.actor}/${job.name ?? id}`])}" says whether its actor answers`,
        )
      const seed = { id: hashOf(`job ${this.context.idempotencyKey}`), at: Math.floor(clock.wall()) }
      this.#begin(id, { job, seed, isRequested: true })
    }

    /** Called when a run's send has ended. Also after the retry of a dead letter, which has no entry in `open`. */
    ended({ job: id, seed, cause }: EndedRun): void {
      const { open, ended } = this.state
      const [queueKey, { next } = {}] = [...open].find(([, { running }]) => running.id === seed.id) ?? []
      if (queueKey !== undefined || ended.get(id)?.dueAt === seed.at)
        ended.set(id, { dueAt: seed.at, endedAt: clock.wall(), cause })
      if (queueKey !== undefined) open.delete(queueKey)
      if (next !== undefined) this.#begin(id, next)
    }

    list(): readonly JobStatus[] {
      const { declared, open, ended } = this.state
      return [...declared.keys()].sort().flatMap((id) => {
        const job = this.#current(id)
        if (job === undefined) return []
        const { cron, timeZone, actor: type, name = id, method } = job
        const nextAt = nextTime([cron, timeZone], 0, clock.wall())
        const run = open.get(queueKeyOf(id, job))
        const running = run && { dueAt: run.running.at }
        return {
          name: id,
          cron,
          timeZone,
          actor: { type, name },
          method,
          nextAt,
          running,
          last: ended.get(id),
        }
      })
    }

    /** The hosts of a paused mesh call this instead of `tick`, so that their jobs can be listed, and run by hand. */
    declare(id: string, job: Job, host: BootId): void {
      const hosts = this.state.declared.get(id)
      if (hosts?.has(host)) return
      const others = [...(hosts ?? [])].filter(([other]) => !isOver(other))
      this.state.declared.set(id, new Map([...others, [host, job]]))
    }

    #current(id: string): Job | undefined {
      return [...(this.state.declared.get(id) ?? [])].findLast(([host]) => !isOver(host))?.[1]
    }

    /** Sends the run, or lets it wait if another is under way [one-run-at-a-time]. */
    #begin(id: string, run: JobRun): void {
      const queueKey = queueKeyOf(id, run.job)
      const open = this.state.open.get(queueKey)
      if (open !== undefined) open.next ??= run
      else {
        this.state.open.set(queueKey, { running: run.seed })
        sendRun(id, run)
      }
    }
  }

const noSuchJob = (id: string, known: readonly JobStatus[]): MeshError<'BAD_INPUT'> =>
  new MeshError(
    'BAD_INPUT',
    `no running host declares a job ${JSON.stringify(id)}. ${known.length > 0 ? `They declare ${known.map(({ name }) => name).join(', ')}` : 'Add it to the jobs of defineMesh'}`,
  )

function sendRun(id: string, { job, seed, isRequested }: JobRun): void {
  const { cron, timeZone, actor, name = id, method } = job
  const { key: target, init } = makeTarget(actor, name, undefined, [])
  // The cast holds because `JobLog` never runs in a worker, where the task queue is only a proxy.
  const taskQueue = currentScope()!.changing('send') as TaskQueueDraft
  taskQueue.add({
    target,
    incarnation: 0,
    method,
    args: encode([new Date(seed.at)]),
    init,
    seed: { ...seed },
    origin: { job: [id, cron, timeZone], ...(isRequested && { isRequested }) },
    ...traceForLater(),
  })
}

/** Throws BAD_INPUT. */
export function checkJobs(jobs: Readonly<Record<string, Job>>, types: ActorTypes): void {
  for (const [id, job] of Object.entries(jobs)) {
    const where = `jobs.${id}`
    if (![job?.cron, job?.timeZone, job?.actor, job?.method].every((text) => typeof text === 'string'))
      throw new MeshError(
        'BAD_INPUT',
        `${where} is incomplete: write { cron: '30 2 * * *', timeZone: 'UTC', actor: 'Reports', method: 'make' }`,
      )
    checkNames(job, MEMBERS, where)
    const info = types.find(job.actor)
    if (info === undefined || !info.methods.has(job.method))
      throw new MeshError(
        'BAD_INPUT',
        `${where} calls ${job.actor}.${job.method}: name a class in "actors", and a public method of it`,
      )
    // The app may create an actor that it has named. Nothing creates one that has only the name of its job.
    const needsActor = !info.creates.has(job.method) && !(info.hasStandIns && info.readOnly.has(job.method))
    if (needsActor && job.name === undefined)
      throw new MeshError(
        'BAD_INPUT',
        `${where} would never run, because ${job.method} does not create ${job.actor}/${id}. Give the method creates: true in ${job.actor}.options.methods, and no read: true. Or give the job the "name" of an actor that your app creates`,
      )
    makeTarget(job.actor, job.name ?? id, info, [])
    checkCalendar([job.cron, job.timeZone])
    firstTime([job.cron, job.timeZone], 0, where) // Not from now: a job for a year that is over must not stop a start.
  }
}

export interface JobsOptions {
  readonly jobs?: Readonly<Record<string, Job>> | undefined
  readonly harness?: { readonly holdAlarm: HoldAlarm }
}

export class DeclaredJobs implements Module {
  readonly actors: readonly ActorClass[]
  readonly #parts: KernelParts
  readonly #jobs: Readonly<Record<string, Job>>
  readonly #holdAlarm: HoldAlarm | undefined
  readonly #wakeUps: WakeUps<string>
  readonly #waitsFor = new Map<string, number | undefined>()
  /** The boot under which this host has declared its jobs. */
  #boot: BootId | undefined
  #wasPaused = false
  #declared: Promise<unknown> | undefined
  #asking = 0

  /** Throws BAD_INPUT. */
  constructor({ parts }: Kernel, { jobs = {}, harness }: JobsOptions) {
    checkJobs(jobs, parts.types)
    this.actors = [jobLogOn(parts.clock, (host) => isOver(parts.mesh.registry, host))]
    this.#parts = parts
    this.#jobs = jobs
    this.#holdAlarm = harness?.holdAlarm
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
    if (!mesh.admitted || !mesh.registry?.peers.get(mesh.self)?.canHost) return
    const isPaused = mesh.registry.isPaused === true
    if (this.#boot === mesh.boot && this.#wasPaused === isPaused) return
    this.#boot = mesh.boot
    this.#wasPaused = isPaused
    this.#declared = Promise.all(Object.keys(this.#jobs).map((id) => this.#tick(id)))
  }

  async list(): Promise<readonly JobStatus[]> {
    checkHost(this.#parts.mesh, 'listing jobs')
    return (await this.#hasLog()) ? ((await this.#call('list', [])) as readonly JobStatus[]) : []
  }

  async run(id: string): Promise<void> {
    checkHost(this.#parts.mesh, 'running a job')
    if (!(await this.#hasLog())) throw noSuchJob(id, [])
    await this.#call('run', [id])
  }

  /** Whether `JobLog` exists, so that a list does not create it. First waits until this host has declared its own jobs. */
  async #hasLog(): Promise<boolean> {
    const { mesh } = this.#parts
    await this.#declared
    if (mesh.registry?.shards.of(JOBS) === undefined) await mesh.catchUp()
    return mesh.registry?.shards.of(JOBS) !== undefined
  }

  #call(method: string, args: readonly unknown[]): Promise<unknown> {
    const { client, types } = this.#parts
    return client.call(makeTarget(JOBS_TYPE, nameOfActor(JOBS), types.find(JOBS_TYPE), []), method, args)
  }

  stop(): void {
    this.#wakeUps.stop()
  }

  async #tick(id: string): Promise<void> {
    const { mesh, clock, closed, logger } = this.#parts
    const waitedFor = this.#waitsFor.get(id)
    while (waitedFor !== undefined && this.#holdAlarm?.(waitedFor)) await this.#holdAlarm(waitedFor)
    this.#asking++
    try {
      // A paused mesh starts no run [paused-mesh-begins-nothing]. The first tick after the pause makes up for it
      // [missed-job-runs-late].
      if (mesh.registry?.isPaused) return void (await this.#call('declare', [id, this.#jobs[id], mesh.boot]))
      const nextAt = (await this.#call('tick', [id, this.#jobs[id], waitedFor, mesh.boot])) as
        | number
        | undefined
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
