// What a job stores, and what follows from that. Each input is in exactly one place:
//
//     add ──▶ open ──▶ results ──▶ (released)
//               │  ╲
//               ▼   ╲
//           failures ──▶ retried ──▶ results or failures
//               ╰──▶ (skipped)
//
// - [finished-input-leaves-nothing] An input that was released or skipped is only a part of a count. So the state is bounded by
//   limits.ts, however many inputs the job has had.

import type { PoolProgress } from '../../api/pools.ts'
import type { VersionRange } from '../../kernel/type/releases.ts'
import { type Amount, FAILURES, READ_AHEAD, reaches, UNREAD_OF_JOB, UNREAD_OF_MAP } from './limits.ts'
import type { Ranges } from './ranges.ts'
import type { StoredError } from './values.ts'

/** What a submitter says about a job. */
export interface JobPlan {
  readonly type: string
  /** The versions of the class in which the inputs have their meaning. */
  readonly versions: VersionRange
  readonly workers: number
  /** The job belongs to a `map`, and ends with its caller. */
  readonly isMap: boolean
  /** The mesh in which the job has begun. A restore makes another mesh [restored-job-waits]. */
  readonly meshId: string
}

/** A place in a sequence of inputs. */
export interface InputPosition {
  readonly count: number
  /** A hash of all inputs before this place, which does not depend on how they were cut into chunks. */
  readonly digest: string
}

export const FIRST_INPUT: InputPosition = { count: 0, digest: '' }

export interface Chunk {
  /** The number after that of its last value. */
  readonly end: number
  /** The length of `encoded`, which a draft would have to copy to tell. */
  readonly bytes: number
  readonly encoded: Uint8Array
}

/** The content of a chunk of results. A chunk of inputs is a list of encoded inputs. */
export interface ResultChunk {
  /** The version of the class that gives the values their meaning. */
  readonly version: number
  readonly indexes: readonly number[]
  readonly values: readonly Uint8Array[]
}

export interface StoredFailure {
  readonly input: Uint8Array
  readonly bytes: number
  /** The number of the worker. */
  readonly worker: number
  readonly error: StoredError
  readonly repeats: readonly string[] | undefined
}

/** An input that a worker has in a call of its own. The next host of the job makes the same call [stored-input-stays-with-worker]. */
export interface Assignment {
  readonly index: number
  /** The number of the call, if `work` writes. */
  readonly ticket: number | undefined
}

/** What the workers were doing at the last report. */
export interface Activity {
  readonly running: number
  readonly batchSize: number
  /** Why no worker runs, although inputs wait. */
  readonly problem: string | undefined
  /** No worker will run unless somebody repairs something. */
  readonly isStuck: boolean
}

export const IDLE: Activity = { running: 0, batchSize: 1, problem: undefined, isStuck: false }

export interface JobState {
  /** Tells the job from earlier ones with its name. Empty before the first. */
  id: string
  plan: JobPlan
  startedAt: number
  endedAt: number | undefined
  isCancelled: boolean

  added: InputPosition
  hasAllInputs: boolean
  /** The inputs that have never had an outcome. */
  open: Ranges
  /** By their first indexes, the chunks that have an open input. */
  inputs: Map<number, Chunk>
  /** By index, the encoded inputs that have failed before, and wait for a worker again. */
  retried: Map<number, Uint8Array>
  inputBytes: number

  /** Results are numbered in the order of their arrival. This is the next number. */
  done: number
  /** The number of the first unread result. */
  released: number
  /** By the numbers of their first results. */
  results: Map<number, Chunk>
  resultBytes: number

  /** By index. */
  failures: Map<number, StoredFailure>
  failureBytes: number
  skipped: number

  /** By the number of the worker. */
  assignments: Map<number, Assignment>
  /** The highest ticket so far. It goes on in the next job with this name, because workers know both as one caller. */
  tickets: number
  activity: Activity
  /** For a `map`: how many checks its caller has not answered. */
  missedChecks: number
}

export const newJobState = (id: string, plan: JobPlan, startedAt: number, tickets: number): JobState => ({
  id,
  plan,
  startedAt,
  endedAt: undefined,
  isCancelled: false,
  added: { ...FIRST_INPUT },
  hasAllInputs: false,
  open: [],
  inputs: new Map(),
  retried: new Map(),
  inputBytes: 0,
  done: 0,
  released: 0,
  results: new Map(),
  resultBytes: 0,
  failures: new Map(),
  failureBytes: 0,
  skipped: 0,
  assignments: new Map(),
  tickets,
  activity: { ...IDLE },
  missedChecks: 0,
})

export const workerName = (worker: number): string => `pool-${worker}`

const failedOf = ({ failures, skipped }: JobState): number => failures.size + skipped

/** The number of inputs that wait for a worker, or are with one. */
export const unfinishedOf = (state: JobState): number =>
  state.isCancelled ? 0 : state.added.count - state.done - failedOf(state)

export function statusOf(state: JobState): PoolProgress['status'] {
  if (state.isCancelled) return 'cancelled'
  return state.hasAllInputs && unfinishedOf(state) === 0 ? 'finished' : 'running'
}

const NONE: Amount = { count: 0, bytes: 0 }

/** Which limit keeps the job from giving out inputs. `results` and `failures` are those that it has not stored yet. */
export function limitReached(
  state: JobState,
  results = NONE,
  failures = NONE,
): 'reader' | 'failures' | undefined {
  const failed = { count: state.failures.size + failures.count, bytes: state.failureBytes + failures.bytes }
  if (reaches(failed, FAILURES)) return 'failures'
  const unread = {
    count: state.done - state.released + results.count,
    bytes: state.resultBytes + results.bytes,
  }
  return reaches(unread, state.plan.isMap ? UNREAD_OF_MAP : UNREAD_OF_JOB) ? 'reader' : undefined
}

/** Enough to keep a worker busy until a report and the next inputs have gone round. */
const BATCHES_AHEAD = 32

/** How many inputs an iterator may have given by now. It rises in steps, so that inputs come in few chunks. */
export function inputsWanted(state: JobState): number {
  const { added, plan, activity } = state
  if (state.hasAllInputs) return added.count + 1 // A second submitter has to find out that its iterator ends there too.
  const unfinished = unfinishedOf(state)
  if (state.inputBytes >= READ_AHEAD.bytes && unfinished >= 2 * plan.workers) return added.count
  const ahead = Math.min(READ_AHEAD.count, plan.workers * activity.batchSize * BATCHES_AHEAD)
  return unfinished > ahead / 2 ? added.count : added.count - unfinished + ahead
}

export function progressOf(name: string, state: JobState): PoolProgress {
  const { plan, added, hasAllInputs, done, startedAt, endedAt } = state
  const status = statusOf(state)
  return {
    name,
    type: plan.type,
    workers: plan.workers,
    status,
    total: added.count,
    hasAllInputs,
    done,
    failed: failedOf(state),
    running: state.activity.running,
    unread: done - state.released,
    ...(status === 'running' && state.activity.running === 0 && standstillOf(state)),
    startedAt,
    ...(endedAt !== undefined && { endedAt }),
  }
}

function standstillOf(state: JobState): Pick<PoolProgress, 'waitsFor' | 'why'> | undefined {
  if (unfinishedOf(state) === 0)
    return {
      waitsFor: 'inputs',
      why: 'it has done all inputs so far, and its submitter has more. If that process has ended, submit the same inputs again, and the job goes on',
    }
  const waitsFor = limitReached(state)
  if (waitsFor === 'reader')
    return {
      waitsFor,
      why: `it keeps ${state.done - state.released} unread results, and goes on when they are read and released`,
    }
  if (waitsFor === 'failures')
    return {
      waitsFor,
      why: `it keeps ${state.failures.size} failed inputs, and goes on when they are retried or skipped`,
    }
  const { problem } = state.activity
  return problem === undefined ? undefined : { waitsFor: 'workers', why: problem }
}
