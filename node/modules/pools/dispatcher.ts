// Runs a job beside its actor: gives each free worker its next inputs (lane.ts), and has the actor store the outcomes.
//
// A worker does not wait for a disk. It gets its next batch at once, while the outcomes of all workers gather for one record:
//
//     worker 0   [ batch ][ batch ][ batch ][ batch ]
//     worker 1   [  batch  ][  batch  ][  batch  ]
//     job                          ▲ _report                ▲ _report
//
// The dispatcher knows nothing that the next one needs. That one begins with the stored inputs, and repeats the work of the last
// moments [result-counts-once].
//
// - [restored-job-waits] While a restored mesh is paused, a job from its backup gives out no input, because `work` may have effects
//   outside [paused-mesh-begins-nothing]. Its stored assignments wait too. A job that begins during the
//   pause runs like any call, or a `map` on a staging copy would hang.

import { setMaxListeners } from 'node:events'
import { encode } from '../../../checkpoint/records/codec.ts'
import { under } from '../../../checkpoint/records/seed.ts'
import { actorCaller } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { outside } from '../../api/running-call.ts'
import type { Culprits } from '../../kernel/activation/poison/culprits.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { Answer, AnswerGate } from '../../kernel/messages/frames.ts'
import { textOf } from '../../kernel/messages/remote-error.ts'
import { Debounce } from '../../ports/timing.ts'
import { Backlog, type Item } from './backlog.ts'
import type { Report } from './job.ts'
import { type Activity, type JobState, limitReached, statusOf, unfinishedOf } from './job-state.ts'
import { Lane, type LaneParts } from './lane.ts'
import { type Amount, CHUNK, REPORT_MS, reaches } from './limits.ts'
import { Outcomes } from './outcomes.ts'

/** So many outcomes are stored without waiting for more. */
const FULL_REPORT: Amount = { count: 2 * CHUNK.count, bytes: 4 * CHUNK.bytes }
/** After its own host has crashed twice in a row, a job treats all inputs as suspects for this long. */
const CAREFUL_MS = 5000
/** A paused job looks this often whether the mesh was resumed. */
const PAUSED_LOOK_MS = 1000
const PAUSED =
  'the mesh is paused since its restore, so the jobs from its backup wait. If it is meant to do that work, run "mesh resume"'

/** The companion of a job's actor. A job that begins anew gets a new dispatcher. */
export class JobCompanion implements Companion {
  readonly #actor: CompanionParts
  readonly #culprits: Culprits
  #dispatcher: Dispatcher | undefined
  #isDue = false

  constructor(actor: CompanionParts, culprits: Culprits) {
    this.#actor = actor
    this.#culprits = culprits
  }

  get isBusy(): boolean {
    return this.#dispatcher?.isBusy === true
  }

  start(): void {
    this.#lookSoon()
  }

  stateChanged(): void {
    const state = stateOf(this.#actor)
    if (state.id !== this.#dispatcher?.id || statusOf(state) !== 'running') this.#end(true)
    this.#lookSoon()
  }

  stop(): void {
    this.#end(false)
  }

  #end(isCancelled: boolean): void {
    this.#dispatcher?.end(isCancelled)
    this.#dispatcher = undefined
  }

  /** Never at once, because the record that has changed the state is still being made. */
  readonly #lookSoon = (): void => {
    if (this.#isDue) return
    this.#isDue = true
    outside(() => queueMicrotask(this.#look))
  }

  readonly #look = (): void => {
    this.#isDue = false
    if (!this.#actor.taskQueue.mayBeginWork()) return
    try {
      if (unfinishedOf(stateOf(this.#actor)) > 0)
        this.#dispatcher ??= new Dispatcher(this.#actor, this.#culprits, this.#lookSoon)
      this.#dispatcher?.look()
    } catch (error) {
      fail(this.#actor, error)
    }
  }
}

const stateOf = ({ log }: CompanionParts): JobState => log.state as JobState

/** A dispatcher that has thrown may have lost track of inputs. The actor's next object begins with the stored ones. */
const fail = ({ lost }: CompanionParts, error: unknown): void =>
  lost(`its dispatcher failed: ${textOf(error)}`)

class Dispatcher {
  readonly id: string
  readonly #actor: CompanionParts
  readonly #parts: LaneParts
  /** By the numbers of their workers. Made on demand. */
  readonly #lanes = new Map<number, Lane>()
  readonly #cancelled = new AbortController()
  readonly #ended = new AbortController()
  /** Resolves at the first look that finds no pause [restored-job-waits]. */
  readonly #unpaused = Promise.withResolvers<void>()
  readonly #reportSoon: Debounce
  readonly #lookAgain: Debounce
  #outcomes = new Outcomes()
  #tickets: number
  /** Lanes wait for these until the next report is durable. */
  #awaitingReport: (() => void)[] = []
  /** `queued`: a report waits for its turn. `refused`: the last one could not be stored, as on a full disk. */
  #report: 'none' | 'queued' | 'refused' = 'none'

  constructor(actor: CompanionParts, culprits: Culprits, changed: () => void) {
    const { services, entry } = actor
    const { id, plan, startedAt, tickets, assignments } = stateOf(actor)
    const { crashes = 0 } = services.mesh.registry?.shards.of(entry.key) ?? {}
    const carefulUntil = crashes >= 2 ? services.clock.now() + CAREFUL_MS : Number.NEGATIVE_INFINITY
    this.id = id
    this.#actor = actor
    this.#tickets = tickets
    setMaxListeners(0, this.#cancelled.signal, this.#ended.signal) // Each lane's call listens.
    this.#reportSoon = new Debounce(services.clock, REPORT_MS, () => this.#queueReport())
    this.#lookAgain = new Debounce(services.clock, PAUSED_LOOK_MS, changed)
    this.#parts = {
      services,
      culprits,
      plan: { type: plan.type, versions: [...plan.versions] },
      seed: under(services.taskQueue.workVersion(), { id, at: startedAt }),
      caller: actorCaller(entry.key, entry.incarnation),
      backlog: new Backlog(() => stateOf(actor)),
      outcomes: () => this.#outcomes,
      cancelled: this.#cancelled.signal,
      ended: this.#ended.signal,
      nextTicket: () => ++this.#tickets,
      assignmentsStored: () => new Promise((resolve) => this.#awaitingReport.push(resolve)),
      isCareful: () => services.clock.now() < carefulUntil,
      changed,
    }
    for (const [worker, assignment] of assignments)
      this.#follow(this.#lane(worker).resume({ ...assignment }, this.#unpaused.promise))
  }

  get isBusy(): boolean {
    return !this.#outcomes.isEmpty || this.#lanes.values().some(({ isFree }) => !isFree)
  }

  end(isCancelled: boolean): void {
    this.#reportSoon.stop()
    this.#lookAgain.stop()
    outside(() => {
      if (isCancelled) this.#cancelled.abort()
      this.#ended.abort()
    })
  }

  /** Gives inputs to the free workers, and decides when the next report is due. */
  look(): void {
    const state = stateOf(this.#actor)
    const { results } = this.#outcomes
    const { workers } = state.plan
    const isPaused = this.#isPaused
    if (isPaused) this.#lookAgain.ask()
    else this.#unpaused.resolve()
    for (let worker = 0; worker < workers && !isPaused && this.#needsWorkers; worker++) {
      const lane = this.#lane(worker)
      if (lane.isFree) this.#follow(lane.start((size) => this.#take(size, workers)))
    }
    const activity = this.#activity()
    const hasOutcomes = !this.#outcomes.isEmpty
    const isAwaited = this.#awaitingReport.length > 0 || (hasOutcomes && activity.running === 0)
    if ((isAwaited || reaches(results, FULL_REPORT)) && this.#report !== 'refused') this.#queueReport()
    else if (isAwaited || hasOutcomes || !isSame(activity, state.activity)) this.#reportSoon.ask()
  }

  /** [restored-job-waits] */
  get #isPaused(): boolean {
    const { registry } = this.#actor.services.mesh
    return registry?.isPaused === true && registry.meshId !== stateOf(this.#actor).plan.meshId
  }

  get #needsWorkers(): boolean {
    const { results, failures } = this.#outcomes
    return limitReached(stateOf(this.#actor), results, failures) === undefined && !this.#parts.backlog.isEmpty
  }

  #lane(worker: number): Lane {
    const lane = this.#lanes.get(worker) ?? new Lane(this.#parts, worker)
    this.#lanes.set(worker, lane)
    return lane
  }

  #follow(work: Promise<void>): void {
    work.catch((error: unknown) => this.#ended.signal.aborted || fail(this.#actor, error))
  }

  /** The next inputs, without those that have ended a peer: in a new batch, the kernel would not know them again. */
  #take(size: number, workers: number): Item[] {
    const items = this.#parts.backlog.take(size, workers)
    if (!this.#parts.culprits.hasReports) return items
    const lanes = Array.from({ length: workers }, (_, worker) => this.#lane(worker))
    return items.filter((item) => !lanes.some((lane) => lane.failsAsCulprit(item)))
  }

  #activity(): Activity {
    const { workers } = stateOf(this.#actor).plan
    const lanes = [...this.#lanes.values()]
    const running = lanes.reduce((sum, lane) => sum + (lane.isWaiting ? 0 : lane.running), 0)
    const batchSize = Math.max(1, ...lanes.map((lane) => lane.batchSize))
    if (this.#isPaused) return { running, batchSize, problem: PAUSED, isStuck: false }
    // A worker that cannot start holds nothing up while the job waits for inputs or for its reader.
    const awaited = this.#needsWorkers
      ? lanes.filter((lane) => lane.worker < workers)
      : lanes.filter(({ assignment }) => assignment !== undefined)
    const problems = running > 0 ? [] : awaited.map(({ problem }) => problem)
    const problem = problems.find((each) => each?.needsRepair) ?? problems.find((each) => each !== undefined)
    const isStuck = problems.length > 0 && problems.every((each) => each?.needsRepair)
    return { running, batchSize, problem: problem?.why, isStuck }
  }

  #queueReport(): void {
    if (this.#report === 'queued') return
    this.#report = 'queued'
    this.#reportSoon.stop()
    let report: Report | undefined
    this.#actor.run({
      method: '_report',
      by: 'alarm',
      isUse: true,
      begin: () => {
        if (this.#ended.signal.aborted) return undefined // The job was cancelled while the report waited for its turn.
        report = this.#nextReport()
        return encode([report])
      },
      ended: (answer, gate) => this.#reported(report, answer, gate),
    })
  }

  #nextReport(): Report {
    const assigned = [...this.#lanes].flatMap(([worker, { assignment }]) =>
      assignment === undefined ? [] : [[worker, assignment] as const],
    )
    const assignments = new Map(assigned)
    return { ...this.#outcomes.toReport(), assignments, tickets: this.#tickets, activity: this.#activity() }
  }

  #reported(report: Report | undefined, answer: Answer, gate: AnswerGate | undefined): void {
    this.#report = answer.kind === 'result' ? 'none' : 'refused'
    if (report !== undefined && answer.kind === 'result') {
      const { results, failures } = this.#outcomes
      invariant(
        report.indexes.length === results.count + failures.count,
        '`_report` is synchronous, so no outcome comes while it runs',
      )
      const waiting = this.#awaitingReport
      this.#awaitingReport = []
      this.#outcomes = new Outcomes()
      this.#parts.backlog.stored(report.indexes)
      if (waiting.length > 0) gate?.(() => waiting.forEach((resolve) => void resolve()))
    }
    this.#parts.changed()
  }
}

/** A new batch size alone is not worth a record. */
const isSame = (a: Activity, b: Activity): boolean =>
  a.running === b.running && a.problem === b.problem && a.isStuck === b.isStuck
