// The built-in actor that stores one job. It calls nobody: its dispatcher does (dispatcher.ts), and stores what the workers have
// done with `_report`. Each method is short, so a job answers at once, whatever its workers do.
//
// - [result-counts-once] One record adds an input's result and removes the input. Only the dispatcher of the present object
//   reports, and it begins with the stored inputs. So an input can run twice, but has one outcome.
// - [same-name-same-inputs] A submitter may repeat stored inputs, but adds further ones only if its digest of the earlier ones
//   equals the job's.
// - [map-ends-with-caller] The job of a `map` deletes itself when its caller has not answered two checks in a row. It counts
//   checks and not time, so an outage of the whole mesh ends no job.

import { hash } from 'node:crypto'
import { numberRange } from '../../../checkpoint/records/call-table.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import {
  bytes,
  count,
  flag,
  integer,
  list,
  object,
  type ShapeReader,
  text,
  tryRead,
  where,
} from '../../../checkpoint/shapes.ts'
import { Actor } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import type { PoolProgress, PoolRetried } from '../../api/pools.ts'
import { snapshot } from '../../api/snapshot.ts'
import { checkType } from '../../kernel/call/target.ts'
import { BUILT_IN, POOL_JOBS_TYPE, refuseReserved } from '../../kernel/type/reserved.ts'
import {
  type Activity,
  type Assignment,
  type Chunk,
  IDLE,
  type InputPosition,
  inputsWanted,
  type JobPlan,
  type JobState,
  newJobState,
  progressOf,
  type StoredFailure,
  statusOf,
} from './job-state.ts'
import {
  CHUNK,
  CHUNK_BYTES,
  inChunks,
  MAX_INPUT_BYTES,
  MAX_VALUE_BYTES,
  MAX_WORKERS,
  reaches,
} from './limits.ts'
import { extended, overlaps, without } from './ranges.ts'

/** Long enough for a caller that blocks its thread, or is cut off for a while. */
const CHECK_MS = 5 * 60_000
const CHECK_ALARM = 'check'

/** What the app's side follows of a job. */
export interface JobView {
  readonly id: string
  readonly progress: PoolProgress
  readonly inputsWanted: number
  readonly isStuck: boolean
  readonly missedChecks: number
}

/** A place among the results of one job. */
export interface ResultPosition {
  readonly id: string
  readonly count: number
}

export interface StoredPage {
  readonly from: ResultPosition
  /** The number of the first result in `chunks`, which may lie before `from`. */
  readonly first: number
  readonly chunks: readonly Uint8Array[]
}

/** What the dispatcher has to store. */
export interface Report {
  /** The inputs that are in `results` or `failures`. */
  readonly indexes: readonly number[]
  readonly results: readonly { readonly count: number; readonly encoded: Uint8Array }[]
  readonly failures: readonly (readonly [index: number, failure: StoredFailure])[]
  readonly assignments: Map<number, Assignment>
  readonly tickets: number
  readonly activity: Activity
}

// A peer with the role `call` may call a job, and the dispatcher relies on what the job has stored.
const jobPlan = object<JobPlan>({
  type: text(),
  versions: numberRange,
  workers: where((value) => integer(1)(value) <= MAX_WORKERS, 'a number of workers'),
  isMap: flag,
  meshId: text(),
})
const inputPosition = object<InputPosition>({ count, digest: text() })
const encodedInputs = list(where<Uint8Array>((value) => bytes(value).length <= MAX_VALUE_BYTES, 'an input'))

function checked<Value>(shape: ShapeReader<Value>, value: unknown): Value {
  const read = tryRead(shape, value)
  if (read === undefined) throw new MeshError('BAD_INPUT', 'this is not a request of a pool')
  return read
}

const read = { read: true }

export class JobActor extends Actor<JobState> {
  static readonly actorName = POOL_JOBS_TYPE
  static readonly [BUILT_IN] = true
  static readonly options = {
    idleMs: 0, // The next host has to start the dispatcher, although nobody calls the job.
    methods: { open: { creates: true }, view: read, page: read, failures: read },
  }
  override state: JobState = newJobState(
    '',
    { type: '', versions: [0, 0], workers: 1, isMap: false, meshId: '' },
    0,
    0,
  )

  /** Begins a job, unless this one can go on. Throws BAD_INPUT if it has other workers. */
  open(given: JobPlan): JobView {
    const plan = checked(jobPlan, given)
    checkType(plan.type)
    refuseReserved(plan.type)
    const { id, isCancelled, tickets, plan: stored } = this.state
    if (id === '' || isCancelled) {
      this.state = newJobState(this.context.randomUUID(), plan, this.context.time.getTime(), tickets)
      if (plan.isMap) this.schedule.with({ id: CHECK_ALARM }).every(CHECK_MS, this._check)
      else this.schedule.cancel(CHECK_ALARM)
    } else if (stored.type !== plan.type) throw this.#taken(`workers of ${stored.type}`)
    else if (plan.versions[1] < stored.versions[0] || plan.versions[0] > stored.versions[1])
      throw this.#taken(`inputs for version ${stored.versions[0]} of ${stored.type}`)
    else this.state.plan = { ...snapshot(stored), workers: plan.workers }
    return this.view()
  }

  /**
   * Takes the inputs that follow `after`, as far as they are new. Returns the position behind them, or `after` if there is no
   * room. Throws BAD_INPUT [same-name-same-inputs], or CALL_CANCELLED.
   */
  add(
    id: string,
    after: InputPosition,
    given: readonly Uint8Array[],
    isLast: boolean,
  ): { readonly position: InputPosition; readonly view: JobView } {
    const { state } = this
    const inputs = checked(encodedInputs, given)
    const from = checked(inputPosition, after)
    if (id !== state.id || state.isCancelled) throw wasCancelled(this.context.name)
    const known = inputs.slice(0, Math.max(0, state.added.count - from.count))
    const fresh = inputs.slice(known.length)
    const seam = advanced(from, known)
    const isSame = seam.count < state.added.count ? !isLast : seam.digest === state.added.digest
    if (!isSame || (state.hasAllInputs && fresh.length > 0)) throw this.#taken('other inputs')
    if (fresh.length > 0 && state.inputBytes >= MAX_INPUT_BYTES) return { position: from, view: this.view() }
    if (fresh.length > 0) this.#store(fresh)
    if (isLast) state.hasAllInputs = true
    this.#noteEnd()
    return { position: fresh.length > 0 ? state.added : seam, view: this.view() }
  }

  #store(inputs: readonly Uint8Array[]): void {
    const { state } = this
    let first = state.added.count
    state.open = extended(snapshot(state.open), first, first + inputs.length)
    state.added = advanced(state.added, inputs)
    for (const chunk of inChunks(inputs, ({ length }) => length)) {
      const stored = chunkOf(first + chunk.length, encode(chunk))
      state.inputs.set(first, stored)
      state.inputBytes += stored.bytes
      first = stored.end
    }
  }

  #taken(has: string): Error {
    return new MeshError(
      'BAD_INPUT',
      `the job ${JSON.stringify(this.context.name)} exists, and has ${has}. Choose another name, or remove that job first`,
    )
  }

  view(): JobView {
    const { state } = this
    return {
      id: state.id,
      progress: progressOf(this.context.name, state),
      inputsWanted: inputsWanted(state),
      isStuck: state.activity.isStuck,
      missedChecks: state.missedChecks,
    }
  }

  /** Throws BAD_INPUT if results that follow `after` are gone. */
  page(after: ResultPosition | undefined): StoredPage {
    const { id, released, results } = this.state
    const from = after === undefined ? { id, count: released } : this.#checkedPosition(after)
    if (from.count < released)
      throw new MeshError(
        'BAD_INPUT',
        `another reader has taken ${released - from.count} results of the job ${JSON.stringify(this.context.name)} that follow this cursor. Let only one reader release results, and begin without a cursor to get the unread ones`,
      )
    const chunks: Uint8Array[] = []
    let first = from.count
    let size = 0
    for (const [start, chunk] of results) {
      if (chunk.end <= from.count) continue
      first = Math.min(first, start)
      chunks.push(chunk.encoded)
      size += chunk.bytes
      if (reaches({ count: chunk.end - from.count, bytes: size }, CHUNK)) break
    }
    return { from, first, chunks }
  }

  release(upTo: ResultPosition): void {
    const { state } = this
    state.released = Math.max(state.released, this.#checkedPosition(upTo).count)
    for (const [first, chunk] of state.results) {
      if (chunk.end > state.released) break
      state.resultBytes -= chunk.bytes
      state.results.delete(first) // [finished-input-leaves-nothing]
    }
  }

  #checkedPosition(position: ResultPosition): ResultPosition {
    if (position.id === this.state.id && checked(count, position.count) <= this.state.done) return position
    throw new MeshError(
      'BAD_INPUT',
      `this cursor is not from the job ${JSON.stringify(this.context.name)}, or that job has begun anew. Begin without a cursor`,
    )
  }

  failures(after: number, limit: number): { readonly plan: JobPlan; readonly failures: Report['failures'] } {
    const { failures, plan } = this.state
    const indexes = [...failures.keys()].filter((index) => index > after).sort((a, b) => a - b)
    const listed: [number, StoredFailure][] = []
    let size = 0
    for (const index of indexes.slice(0, limit)) {
      const failure = failures.get(index)!
      listed.push([index, failure])
      size += failure.bytes
      if (size >= CHUNK_BYTES) break
    }
    return { plan, failures: listed }
  }

  /** Inputs with `repeats` need `force`, like dead letters [repeat-needs-force]. */
  retry(indexes: readonly number[] | undefined, force: boolean): PoolRetried {
    const { state } = this
    if (state.isCancelled)
      throw new MeshError(
        'BAD_INPUT',
        `the job ${JSON.stringify(this.context.name)} was cancelled. Submit the inputs of its failures as a new job`,
      )
    const chosen = this.#failed(indexes)
    const refused: number[] = []
    for (const [index, failure] of chosen) {
      if (failure.repeats !== undefined && !force) refused.push(index)
      else {
        state.retried.set(index, snapshot(failure.input))
        state.inputBytes += failure.bytes
        this.#forgetFailure(index, failure)
      }
    }
    this.#noteEnd()
    return { retried: chosen.length - refused.length, refused }
  }

  skip(indexes: readonly number[] | undefined): void {
    for (const [index, failure] of this.#failed(indexes)) {
      this.#forgetFailure(index, failure)
      this.state.skipped++
    }
  }

  /** Throws BAD_INPUT for an index without a failure. */
  #failed(indexes: readonly number[] | undefined): Report['failures'] {
    const { failures } = this.state
    return [...new Set(indexes ?? failures.keys())].map((index) => {
      const failure = failures.get(index)
      if (failure !== undefined) return [index, failure]
      throw new MeshError(
        'BAD_INPUT',
        `input ${index} is not among the failures of the job ${JSON.stringify(this.context.name)}. Give indexes from its list of failures, or none for all`,
      )
    })
  }

  #forgetFailure(index: number, failure: StoredFailure): void {
    this.state.failureBytes -= failure.bytes
    this.state.failures.delete(index)
  }

  cancel(): void {
    if (statusOf(this.state) !== 'running') return
    const dropped: Partial<JobState> = {
      isCancelled: true,
      open: [],
      inputs: new Map(),
      retried: new Map(),
      inputBytes: 0,
      assignments: new Map(),
      activity: { ...IDLE },
    }
    Object.assign(this.state, dropped)
    this.#noteEnd()
  }

  remove(): void {
    this.cancel()
    this.context.deleteSelf()
  }

  /** The answer of a map's caller to a check. */
  renew(): void {
    this.state.missedChecks = 0
  }

  /** [map-ends-with-caller] */
  _check(): void {
    if (this.state.missedChecks++ >= 2) this.remove()
  }

  /** [result-counts-once] */
  _report({ indexes, results, failures, assignments, tickets, activity }: Report): void {
    const { state } = this
    this.#removeInputs(indexes)
    for (const { count, encoded } of results) {
      state.results.set(state.done, chunkOf(state.done + count, encoded))
      state.done += count
      state.resultBytes += encoded.length
    }
    for (const [index, failure] of failures) {
      state.failures.set(index, failure)
      state.failureBytes += failure.bytes
    }
    // Workers keep their last results for a caller until that is known to be deleted. The kernel reports this only of an actor that
    // has used a task number, so the first ticket takes one.
    if (state.tickets === 0 && tickets > 0) this.schedule.cancel(this.schedule.after(0, this._check))
    Object.assign(state, { assignments, tickets, activity })
    this.#noteEnd()
  }

  #removeInputs(indexes: readonly number[]): void {
    const { state } = this
    const open = without(snapshot(state.open), indexes)
    state.open = open
    for (const [first, chunk] of state.inputs) {
      if (overlaps(open, first, chunk.end)) continue
      state.inputBytes -= chunk.bytes
      state.inputs.delete(first) // [finished-input-leaves-nothing]
    }
    const { retried } = state
    for (const index of retried.size > 0 ? indexes : []) {
      state.inputBytes -= retried.get(index)?.length ?? 0
      retried.delete(index)
    }
  }

  #noteEnd(): void {
    const { state } = this
    state.endedAt = statusOf(state) === 'running' ? undefined : (state.endedAt ?? this.context.time.getTime())
  }
}

const chunkOf = (end: number, encoded: Uint8Array): Chunk => ({ end, bytes: encoded.length, encoded })

function advanced(position: InputPosition, inputs: readonly Uint8Array[]): InputPosition {
  let { digest } = position
  for (const input of inputs)
    digest = hash('sha256', digest + hash('sha256', input, 'base64url'), 'base64url')
  return { count: position.count + inputs.length, digest }
}

export const wasCancelled = (name: string): Error =>
  new MeshError(
    'CALL_CANCELLED',
    `the job ${JSON.stringify(name)} was cancelled. Submit it again to begin anew`,
  )
