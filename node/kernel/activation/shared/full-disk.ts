// What a write may do while a disk is full.
//
// `post(text)` and `clear()` look alike from outside. So a call of the app runs, and its change is judged afterwards: one
// that makes the actor smaller counts, and any other is discarded, as if the method had thrown.
//
// - [full-disk-refuses-growth] A call of the app may only shrink or delete its actor.
// - [full-disk-splits-no-work] A nested call may not even do that: `b.put(await a.take())` would lose the item. But work
//   that had begun before is finished from the reserve, within an allowance.
// - [promised-work-awaits-room] A send, an alarm or a step does not begin, and uses up no attempt. If it ran and were
//   discarded, it would repeat its outside effects for as long as the disk is full.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { growthOf } from '../../../../checkpoint/records/growth.ts'
import { decodePatch } from '../../../../checkpoint/records/large-value.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { typeOfActor } from '../../../../mesh/ids.ts'
import type { Quota } from '../../../driver/quota.ts'
import { NO_LIMIT_MS } from '../../../ports/timing.ts'
import type { MethodOutcome } from '../../execute/executor.ts'
import type { Answer, CallFrame } from '../../messages/frames.ts'
import { toFrame } from '../../messages/remote-error.ts'
import { isBookkeeping } from '../../type/reserved.ts'
import { isSend } from './callers.ts'

/** What a write may do. `finish`: any change, which counts against the allowance. `wait`: the write must not run. */
type FullDiskPermit = 'any' | 'finish' | 'shrink' | 'no change' | 'wait'

/** An estimate of a record's bytes besides its patch. */
const RECORD_BYTES = 256

export function permitFor(frame: CallFrame, quota: Quota): FullDiskPermit {
  if (!quota.isFull) return 'any'
  const { id, actor, seed, leftMs, isLastSend } = frame
  if (isBookkeeping(typeOfActor(actor))) return 'any' // Deletions, deployments and revoking a login must still work.
  if (id.path !== '') return quota.hadBegun(seed.at) && quota.hasAllowance ? 'finish' : 'no change' // [full-disk-splits-no-work]
  // Allow a deleted actor's last sends. Otherwise deletions would hang.
  if (isLastSend && !quota.isExhausted) return 'any'
  if (isSend(id) || leftMs > NO_LIMIT_MS / 2) return 'wait' // [promised-work-awaits-room]
  return quota.isReadOnly ? 'no change' : 'shrink' // [superseded-mesh-takes-no-writes]
}

export const mayGrow = (permit: FullDiskPermit): boolean => permit === 'any' || permit === 'finish'

/** For a send, an alarm or a step, a full disk is an outage, which uses up no attempt [outage-uses-no-attempt]. */
export const diskFullAnswer = (quota: Quota): Answer => ({
  kind: 'error',
  error: toFrame(quota.error()),
  isRefusal: true,
  isPostponed: true,
})

/** A write that got its turn while a disk was full. */
export class FullDiskWrite {
  readonly refusal: Answer
  readonly #quota: Quota
  #permit: FullDiskPermit

  /** `mustFinish`: the call has entered the task queue, or comes from there. */
  constructor(frame: CallFrame, quota: Quota, mustFinish: boolean) {
    this.refusal = diskFullAnswer(quota)
    this.#quota = quota
    this.#permit = mustFinish ? 'any' : permitFor(frame, quota)
  }

  get mayBegin(): boolean {
    return this.#permit !== 'wait'
  }

  /** Call this before the call enters the task queue. That entry is new data, and a promise to finish. Throws DISK_FULL. */
  enter(): void {
    const isRefused = !mayGrow(this.#permit) && this.#quota.isFull
    this.#permit = isRefused ? 'wait' : 'finish'
    if (isRefused) throw this.#quota.error()
  }

  /** Whether the method's outcome may be recorded. `state` is the state before the change. */
  fits(
    frame: CallFrame,
    outcome: MethodOutcome,
    tasks: readonly TaskQueueChange[],
    state: object,
    makeRef: MakeRef,
  ): boolean {
    const [permit, quota] = [this.#permit, this.#quota]
    if (permit === 'wait') return false
    if ('error' in outcome || !quota.isFull) return true
    const { patches, hasCalledOut } = outcome
    if (permit === 'finish')
      quota.spendAllowance(RECORD_BYTES + Math.max(frame.args.length, patches?.length ?? 0))
    if (mayGrow(permit)) return true
    const needsRecord = frame.key !== undefined || frame.id.path !== '' // [nested-write-leaves-record]
    if (patches === undefined && tasks.length === 0) return !(needsRecord && quota.isExhausted)
    if (hasCalledOut && quota.hadBegun(frame.seed.at) && permit === 'shrink') return true // Its calls may have changed others.
    if (permit === 'no change') return false
    if (tasks.some(([kind]) => kind === 'deleted')) return true
    return !quota.isExhausted && shrinks(state, patches, tasks, makeRef) // [full-disk-refuses-growth]
  }
}

/** Frees disk space after an actor has shrunk. What a patch removes stays in the last snapshot, until the next is written. */
export class FreedSpace {
  /** By how much the state has shrunk while space was short. */
  #bytes = 0

  /** Call this before `patches` are applied to `state`. */
  count(state: object, patches: Bytes | undefined, makeRef: MakeRef): void {
    this.#bytes = Math.max(0, this.#bytes - growthBy(state, patches, makeRef))
  }

  /** Writes a snapshot as soon as one would free a third of the actor's size. */
  reclaim(log: ActorLog): void {
    if (this.#bytes === 0 || this.#bytes < log.bytes / 3 || log.absence !== undefined) return
    this.#bytes = 0
    log.writeSnapshot().catch(() => {}) // The actor has ended here.
  }
}

/** Whether a change makes the actor smaller, counting its state and its task queue. */
export function shrinks(
  state: object,
  patches: Bytes | undefined,
  tasks: readonly TaskQueueChange[],
  makeRef: MakeRef,
): boolean {
  const growth = tasks.map((task) => (isCancellation(task) ? -1 : encode(task).length))
  return growth.reduce((sum, bytes) => sum + bytes, growthBy(state, patches, makeRef)) < 0
}

function growthBy(state: object, patches: Bytes | undefined, makeRef: MakeRef): number {
  const patch = patches && decodePatch(patches, makeRef)
  return patch ? growthOf(state, patch) : 0
}

const isCancellation = (change: TaskQueueChange): boolean =>
  change[0] === 'gone' || (change[0] === 'section' && change[3] === 'cancels')
