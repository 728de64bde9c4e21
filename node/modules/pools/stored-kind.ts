// The jobs of pools as a stored kind. Their actors are the workers.

import { decode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { isOfOtherRelease } from '../../kernel/type/releases.ts'
import { POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import { none, type StoredKind } from '../../kernel/type/stored-kind.ts'
import { argumentsFor, UnfitWork } from '../../kernel/type/stored-work.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import type { JobState, ResultChunk } from './job-state.ts'
import { resultFor } from './values.ts'

/** Whether the job may still give an input to a worker. */
const hasWork = ({ isCancelled, inputs, retried, failures }: JobState): boolean =>
  !isCancelled && inputs.size + retried.size + failures.size > 0

/** Converts all that a worker or a reader may still get from the job. Throws UnfitWork. */
function convertJob(job: JobState, info: TypeInfo, makeRef: MakeRef): void {
  const { plan, inputs, retried, failures, results } = job
  const [version] = plan.versions
  const convertInput = (args: Uint8Array) => argumentsFor(info, { method: 'work', args, version }, makeRef)
  for (const { input } of failures.values()) convertInput(input)
  for (const { encoded } of results.values()) {
    const chunk = decode(encoded) as ResultChunk
    for (const value of chunk.values) resultFor(info, value, chunk.version, makeRef)
  }
  if (!hasWork(job)) return
  for (const { encoded } of inputs.values())
    for (const input of decode(encoded) as Uint8Array[]) convertInput(input)
  for (const input of retried.values()) convertInput(input)
  // Each input of such a worker is a call of its own, which no function converts [calls-stay-in-their-version].
  if (!info.readOnly.has('work') && isOfOtherRelease(info, plan.versions))
    throw new UnfitWork(
      `its inputs have version ${version}, and ${info.name}.work writes, so no function of migrateWork can convert them. Let the job end before you deploy, or declare the versions 'unchanged'`,
    )
}

export const POOL_JOBS = {
  name: 'poolJobs',
  noun: 'job of a pool',
  holds: 'its inputs, its unread results and its failures',
  places: ['mesh:pool-jobs'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'kept',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'kept',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      "The `migrateWork` of the worker gets each input in `args`, and separately each earlier result in `results.work`. A running `map`, and a `work` that writes, need `'unchanged'`.",
    backup: 'New jobs run.',
  },
  *items(actor, { state, absence }) {
    if (absence !== undefined || typeOfActor(actor) !== POOL_JOBS_TYPE) return
    const job = state as JobState
    const name = `the job "${nameOfActor(actor)}" of a pool`
    yield {
      what: hasWork(job) ? name : `reading ${name}`,
      type: job.plan.type,
      method: 'work',
      calls: hasWork(job) ? ['work'] : [],
      isOwn: false,
      convert: (info, makeRef) => convertJob(job, info, makeRef),
    }
  },
  comeBack: none,
} as const satisfies StoredKind
