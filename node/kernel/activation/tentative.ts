// What the calls of one transaction have changed in an actor so far. Its later calls see that, and nobody else does.

import { decodePatch } from '../../../checkpoint/records/codec.ts'
import { patched } from '../../../checkpoint/records/patches.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import { type RowMoves, TaskQueue, type TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { nameOfActor } from '../../../mesh/ids.ts'
import { IndexNotReadyError } from '../../api/errors.ts'
import { type IndexKeys, keysOf } from '../../modules/queries/index-checks.ts'
import { encodeEntries, entriesIn, stateAfter } from '../../modules/queries/index-entries.ts'
import type { ReadRange } from '../../modules/queries/query-requests.ts'
import { currentScope } from '../call/scope.ts'
import { difference, encodePatch } from '../draft/diff.ts'
import { type Version, versionOf } from '../execute/executor.ts'
import type { CallFrame } from '../messages/frames.ts'
import { changesTooMuch, MOST_CHANGE_BYTES } from '../transaction/limits.ts'
import { shrinks } from './full-disk.ts'
import type { ActorParts } from './live-actor-init.ts'
import { blamedFor } from './poison-checks.ts'

export class Tentative {
  /** The number of calls that have changed something. */
  writes = 0
  /** The last of their methods, for the history. */
  method = ''
  readonly tasks: TaskQueueChange[] = []
  /** Those in unique indexes, as of the last change. */
  keys: readonly IndexKeys[] = []
  /** Whether a call has changed the keys in a unique index. It stays true if a later call undoes that. */
  changesKeys = false
  readonly #parts: ActorParts
  readonly #patches: Uint8Array[] = []
  #bytes = 0
  /** Shares all that is unchanged with the actor's state. It is made only for a second call, which most never get. */
  #fork: { readonly state: object; readonly patches: number } | undefined
  #moves: { readonly value: RowMoves | undefined } | undefined

  constructor(parts: ActorParts) {
    this.#parts = parts
  }

  get isDeleted(): boolean {
    return this.tasks.some(([kind]) => kind === 'deleted')
  }

  get exists(): boolean {
    return (this.#parts.log.absence === undefined || this.writes > 0) && !this.isDeleted
  }

  get #state(): object {
    const { log, services } = this.#parts
    let { state, patches } = this.#fork ?? { state: log.state, patches: 0 }
    for (; patches < this.#patches.length; patches++)
      state = patched(state, decodePatch(this.#patches[patches]!, services.makeRef)!, new WeakSet()) as object
    if (patches > 0) this.#fork = { state, patches }
    return state
  }

  /** The state for the next call. */
  get version(): Version {
    const stored = versionOf(this.#parts.log)
    return this.#patches.length === 0 ? stored : { ...stored, copy: new StateCopies(this.#state).newest }
  }

  /** The task queue for the next call. */
  get taskQueue(): TaskQueue {
    const stored = this.#parts.log.taskQueue
    if (this.tasks.length === 0) return stored
    const fork = TaskQueue.from(stored.toData())
    for (const change of this.tasks) fork.apply(change)
    return fork
  }

  /** All changes of the state in one. */
  get patches(): Uint8Array | undefined {
    if (this.#patches.length <= 1) return this.#patches[0]
    const { state } = this.#parts.log
    const patch = difference(state, this.#state)
    return patch && encodePatch(state, patch)
  }

  /** The rows that all changes together move. Ask for them only after the last change. */
  get moves(): RowMoves | undefined {
    const { entry, log, services } = this.#parts
    if (this.#patches.length === 0 && this.exists === !log.absence) return undefined
    this.#moves ??= {
      value: services.indexing.moves(
        entry.key,
        log.absence ? undefined : log.state,
        this.exists ? this.#view : undefined,
      ),
    }
    return this.#moves.value
  }

  /** The state after all changes, without the copies that a fork would make for the only one. */
  get #view(): object {
    const { log, services } = this.#parts
    const [patch, ...more] = this.#patches
    return more.length > 0
      ? this.#state
      : stateAfter(log.state, patch && decodePatch(patch, services.makeRef))
  }

  /** Adds the change of a call that has returned. Throws, and adds nothing, if it is too large or an index refuses it. `onCost`: of its rows. */
  add(
    call: Pick<CallFrame, 'method' | 'args' | 'id'>,
    patches: Uint8Array | undefined,
    tasks: readonly TaskQueueChange[],
    onCost: (ms: number) => void,
  ): void {
    const { entry, info, log, services } = this.#parts
    const bytes = this.#bytes + (patches?.length ?? 0)
    if (bytes > MOST_CHANGE_BYTES) throw changesTooMuch(entry.key)
    if (info.indexes.length > 0) {
      const isDeleted = tasks.some(([kind]) => kind === 'deleted')
      const after = stateAfter(this.#state, patches && decodePatch(patches, services.makeRef))
      const before = log.absence ? undefined : log.state
      const keys = keysOf(this.#parts, before, isDeleted ? undefined : after, {
        work: blamedFor(call),
        onCost,
      })
      this.keys = keys.filter(({ index }) => index.isUnique)
      this.changesKeys ||= this.keys.some(({ isChanged }) => isChanged)
    }
    this.#bytes = bytes
    if (patches !== undefined) this.#patches.push(patches)
    this.tasks.push(...tasks)
    this.method = call.method
    this.writes++
  }

  /** Throws DiskFullError [full-disk-refuses-growth]. Once a change is prepared, nothing may refuse it any more. */
  checkRoom(): void {
    const { log, services } = this.#parts
    const { quota } = services.mesh
    if (!quota.isFull || this.writes === 0 || (this.isDeleted && !quota.isSuperseded)) return
    if (quota.isExhausted || !shrinks(log.state, this.patches, this.tasks, services.makeRef))
      throw quota.error()
  }

  /**
   * The actor's encoded entries in that index, or undefined if it keeps the stored ones. `running`: the state of a method that has
   * not returned yet. Throws IndexNotReadyError.
   */
  rows(
    { index, definition }: Pick<ReadRange, 'index' | 'definition'>,
    running: object | undefined,
  ): Uint8Array | undefined {
    const { entry, info, services } = this.#parts
    const declared = info.indexes.find(
      (each) => each.name === index && each.definition === (definition ?? each.definition),
    )
    if (!running && !this.exists) return encodeEntries(new Map())
    if (declared === undefined && (running || this.writes > 0))
      throw new IndexNotReadyError(
        `the transaction reads ${info.name}.indexes.${index}, and changes ${entry.key}, whose host lacks that index, or has another version of it. Try it again when the deployment has reached all hosts`,
      )
    const origin = currentScope()?.origin ?? { actor: entry.key, method: this.method }
    const by = { origin, strayed: (error: unknown) => services.strayed(entry, error) }
    const entries = declared && entriesIn(declared, running ?? this.#state, nameOfActor(entry.key), by)
    return entries instanceof Map ? encodeEntries(entries) : undefined
  }
}
