// What the calls of one transaction have changed in an actor so far. Its later calls see that, and nobody else does.
//
// - [one-working-copy] All calls share one copy of the state, and one of the task queue. So a list is copied once, however many
//   calls change it, and a large table not at all (checkpoint/records/layers.ts).

import { decodePatch } from '../../../../checkpoint/records/large-value.ts'
import { Layers } from '../../../../checkpoint/records/layers.ts'
import { type Bytes, joined } from '../../../../checkpoint/records/rope.ts'
import { StateCopies, type StateCopy } from '../../../../checkpoint/records/state-copies.ts'
import { TaskQueue, type TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { NO_WEIGHT, sumOf, weightAddedBy } from '../../../../checkpoint/records/weight.ts'
import { must } from '../../../../mesh/invariant.ts'
import { currentScope } from '../../call/scope.ts'
import { composePatches, stateAfter } from '../../draft/draft.ts'
import { type StateVersion, versionOf } from '../../execute/executor.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { changesTooMuch, MOST_CHANGE_BYTES } from '../../transaction/limits.ts'
import type { ActorParts } from '../calls/live-actor-init.ts'
import { blamedFor } from '../poison/poison-checks.ts'
import { claimsFor } from '../run/guarded-changes.ts'
import { checkGrowth } from '../run/state-bound.ts'
import { shrinks } from '../shared/full-disk.ts'
import type { KeyClaim } from '../shared/guards.ts'

export class Tentative {
  /** The number of calls that have changed something. */
  writes = 0
  /** The method of the last such call, for the label in the history. */
  method = ''
  readonly tasks: TaskQueueChange[] = []
  /** The claims of all changes so far, which are taken only at the commit (guards.ts). */
  claims: readonly KeyClaim[] = []
  /** Whether a call has changed the keys of a claim. It stays true if a later call undoes that. */
  changesKeys = false
  isDeleted = false
  /** The size of all patches. */
  bytes = 0
  readonly #parts: ActorParts
  readonly #patches: Uint8Array[] = []
  /** The working copies, each with the number of changes that it has. Made only for a second call, which is rare. */
  #workingState: { readonly copies: StateCopies; applied: number } | undefined
  #workingQueue: { readonly queue: TaskQueue; applied: number } | undefined
  /** What the applied changes have added to the state's weight. */
  #growth = NO_WEIGHT
  #moves: { readonly value: Uint8Array | undefined } | undefined

  constructor(parts: ActorParts) {
    this.#parts = parts
  }

  get exists(): boolean {
    return (this.#parts.log.absence === undefined || this.writes > 0) && !this.isDeleted
  }

  get #state(): object {
    return this.#copy.state
  }

  get #copy(): StateCopy {
    const { log, services } = this.#parts
    if (this.#patches.length === 0) return versionOf(log).copy
    this.#workingState ??= { copies: StateCopies.borrowing(log.state, new Layers()), applied: 0 }
    const working = this.#workingState
    for (const bytes of this.#patches.slice(working.applied))
      working.copies.apply(bytes, services.makeRef, log.bytes, (patch) => {
        this.#growth = sumOf(this.#growth, weightAddedBy(patch, working.copies.newest.state))
      })
    working.applied = this.#patches.length
    return working.copies.newest
  }

  /** The state for the next call. */
  get version(): StateVersion {
    return { ...versionOf(this.#parts.log), copy: this.#copy }
  }

  /** The task queue for the next call. */
  get taskQueue(): TaskQueue {
    const stored = this.#parts.log.taskQueue
    if (this.tasks.length === 0) return stored
    this.#workingQueue ??= { queue: TaskQueue.from(stored.toData()), applied: 0 }
    const working = this.#workingQueue
    for (const change of this.tasks.slice(working.applied)) working.queue.apply(change)
    working.applied = this.tasks.length
    return working.queue
  }

  /** All changes of the state, as one encoded patch. */
  get patches(): Uint8Array | undefined {
    if (this.#patches.length <= 1) return this.#patches[0]
    const { log, services } = this.#parts
    const decoded = this.#patches.map((bytes) => must(decodePatch(bytes, services.makeRef), 'a patch'))
    const patch = composePatches(log.state, decoded)
    return patch && joined(patch)
  }

  /** The index rows that all changes together move (transaction/ranges.ts). Cached, so ask only after the last change. */
  get moves(): Uint8Array | undefined {
    const { entry, log, services } = this.#parts
    if (this.#patches.length === 0 && this.exists === !log.absence) return undefined
    this.#moves ??= {
      value: services.ranges?.movesBetween(
        entry.key,
        log.absence ? undefined : log.state,
        this.exists ? this.#view : undefined,
      ),
    }
    return this.#moves.value
  }

  /** Whether a query can show the change: in a row, or in a state beside a row. A class with indexes has a guard. */
  get isIndexed(): boolean {
    const { info, services } = this.#parts
    return (this.#patches.length > 0 && services.guardsOf(info).length > 0) || this.moves !== undefined
  }

  /** The state after all changes. For a single patch, this avoids the copies that `#state` would make. */
  get #view(): object {
    const { log, services } = this.#parts
    const [patch, ...more] = this.#patches
    return more.length > 0
      ? this.#state
      : stateAfter(log.state, patch && decodePatch(patch, services.makeRef))
  }

  /** Adds the change of a call that has returned. Throws, and adds nothing, if the change is too large or a guard refuses it. */
  add(
    call: Pick<CallFrame, 'method' | 'args' | 'id'>,
    change: Bytes | undefined,
    tasks: readonly TaskQueueChange[],
    onCost: (ms: number) => void,
  ): void {
    const { entry, info, log, services } = this.#parts
    const bytes = this.bytes + (change?.length ?? 0)
    if (bytes > MOST_CHANGE_BYTES) throw changesTooMuch(entry.key)
    const patches = change && joined(change) // [large-patch-has-one-owner]
    const isDeleted = tasks.some(([kind]) => kind === 'deleted')
    const soFar = () => ({ state: this.#state, growth: this.#growth })
    if (!isDeleted)
      checkGrowth(this.#parts, patches, [...this.tasks, ...tasks], { bytes: this.bytes, after: soFar })
    if (services.guardsOf(info).length > 0) {
      const before = log.absence ? undefined : log.state
      const after = isDeleted
        ? undefined
        : stateAfter(this.#state, patches && decodePatch(patches, services.makeRef))
      this.claims = claimsFor(this.#parts, blamedFor(call), { before, after, onCost })
      this.changesKeys ||= this.claims.some(({ isChanged }) => isChanged)
    }
    this.bytes = bytes
    if (patches !== undefined) this.#patches.push(patches)
    for (const task of tasks) this.tasks.push(task)
    this.isDeleted ||= isDeleted
    this.method = call.method
    this.writes++
  }

  /** Throws DISK_FULL [full-disk-refuses-growth]. Call this before the vote, because nothing may refuse a prepared change. */
  checkRoom(): void {
    const { log, services } = this.#parts
    const { quota } = services.mesh
    if (!quota.isFull || this.writes === 0 || (this.isDeleted && !quota.isReadOnly)) return
    if (quota.isExhausted || !shrinks(log.state, this.patches, this.tasks, services.makeRef))
      throw quota.error()
  }

  /** See `RangeValidator.rowsOf`. `running`: the state of a method that has not returned yet, or `deleted` if it deletes the actor. */
  rows(table: Uint8Array, running: object | 'deleted' | undefined): Uint8Array | undefined {
    const { entry, services } = this.#parts
    const origin = currentScope()?.origin ?? { actor: entry.key, method: this.method }
    return services.ranges?.rowsOf(entry.key, table, {
      state: running === 'deleted' ? undefined : (running ?? (this.exists ? this.#state : undefined)),
      isChanged: running !== undefined || this.writes > 0,
      attribution: { origin, strayed: (error) => services.strayed(entry, error) },
    })
  }
}
