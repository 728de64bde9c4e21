// The calls that one run of a method or a step makes: their IDs, by which a rerun finds the first results
// (checkpoint/records/nested-path.ts), and how they have ended, which decides about a retry (repeat-rules.ts).
//
// - [last-run-cleans-up] After an abort, a run may make calls only if no rerun follows, which would rely on their first
//   results. It may then call further methods of the actors that it has written to. So `finally` frees a lock, while a loop
//   stops, and no work begins at other actors.

import { hash } from 'node:crypto'
import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { type CallKey, placeOf } from '../../../checkpoint/records/key-table.ts'
import { identityOf, readPath, siblingPlace, writePath } from '../../../checkpoint/records/nested-path.ts'
import type { RestoreAge, Seed } from '../../../checkpoint/records/seed.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { CodedError, hasCode, MeshError } from '../../api/errors.ts'
import type { ErrorAnswer } from '../messages/frames.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { derivedKey, hashOf } from './keys.ts'
import type { RunOutcome } from './repeat-rules.ts'
import type { Target } from './target.ts'

/** An aborted run has this long to clean up. Then its actor goes on without it. */
export const GRACE_MS = 5000
/** 72 bits, in base64: paths have to differ only within one root call. */
const PART_LENGTH = 12
/** The codes of calls that have got no answer from their method. A later run may get one. */
const TRANSIENT: ReadonlyMap<string | undefined, 'outage' | 'unanswered'> = new Map([
  ['ACTOR_UNAVAILABLE', 'outage'],
  ['MESH_UNAVAILABLE', 'outage'],
  ['CALL_TIMEOUT', 'unanswered'],
  ['MAILBOX_FULL', 'unanswered'],
  ['OVERLOADED', 'unanswered'],
  ['QUARANTINED', 'unanswered'],
])

export interface NestedCallsInit {
  /** The ID of the running call, from which the IDs of its nested calls follow. */
  readonly root: CallId
  readonly seed: () => Seed
  /** The run is a step of a workflow, or stems from one. */
  readonly ofStep?: true | undefined
  /** Passed on as `CallFrame.restored`. */
  readonly restored?: RestoreAge | undefined
  /** For a keyed read: the key from which its calls derive theirs [keyed-read-stores-nothing]. */
  readonly ofRead?: CallKey | undefined
  /** Asked when an aborted run wants to clean up. True if no rerun follows. */
  readonly isLast?: (() => boolean) | undefined
}

/** After a checkpoint, these replace `root` and `seed` of `NestedCallsInit`, and the low-water mark of the scope. */
interface AfterCheckpoint {
  readonly root: CallId
  readonly seed: Seed
  readonly lowWaterMark: () => number
}

export interface NestedCall {
  readonly target: Target
  readonly method: string
  readonly args: Uint8Array
  readonly key?: CallKey | undefined
  readonly system?: true | undefined
}

export class NestedCalls {
  readonly init: NestedCallsInit
  /** Lets a test mesh see each nested call. */
  onCall: ((id: CallId, call: NestedCall) => void) | undefined
  /** The run ends with this error, even if its code catches it, because the run may have got another call's result before. */
  ambiguity: ErrorFrame | undefined
  hasCleanedUp = false
  /** How often each call was made, and the writing methods that were called at each actor. Undefined until the first call. */
  #made: { counts: Occurrences; readonly methods: Map<ActorKey, Set<string>> } | undefined
  /** How the mesh has failed the latest call that it failed. Undefined if a write has begun since. */
  #last: 'refused' | 'unanswered' | 'outage' | undefined
  /** The actor and method of a write that may or may not have taken effect. */
  #unknown: string | undefined
  #afterCheckpoint: AfterCheckpoint | undefined

  constructor(init: NestedCallsInit) {
    this.init = init
  }

  get hasCalled(): boolean {
    return this.#made !== undefined
  }

  get isAfterCheckpoint(): boolean {
    return this.#afterCheckpoint !== undefined
  }

  get seed(): Seed {
    return this.#afterCheckpoint?.seed ?? this.init.seed()
  }

  /** Undefined before the first checkpoint, while the calls carry the low-water mark of their scope. */
  get lowWaterMark(): (() => number) | undefined {
    return this.#afterCheckpoint?.lowWaterMark
  }

  /** Call it after a checkpoint [checkpoint-renumbers-calls]. How the earlier calls have ended no longer matters for a retry. */
  continueWith(next: AfterCheckpoint): void {
    const isRenumbered = next.root.n !== this.#afterCheckpoint?.root.n
    if (this.#made !== undefined && isRenumbered) this.#made.counts = new Occurrences()
    this.#afterCheckpoint = next
    this.#last = this.#unknown = undefined
  }

  /** An aborted run may only call an actor that it has written to, and a `method` not called there before [last-run-cleans-up]. */
  mayCleanUp({ key }: Target, method: string): boolean {
    const may = this.#made?.methods.get(key)?.has(method) === false && this.init.isLast?.() === true
    this.hasCleanedUp ||= may
    return may
  }

  /** Gives the run's next call its ID, its seed and its key. */
  begin(call: NestedCall): { readonly id: CallId; readonly seed: Seed; readonly key: CallKey | undefined } {
    const { target, method, key } = call
    const { ofRead } = this.init
    const root = this.#afterCheckpoint?.root ?? this.init.root
    const mayWrite = target.info?.readOnly.has(method) !== true // A read can neither take a lock nor free one.
    if (mayWrite) this.#last = undefined
    this.#made ??= { counts: new Occurrences(), methods: new Map() }
    const { counts, methods } = this.#made
    if (mayWrite && !this.hasCleanedUp)
      methods.set(target.key, (methods.get(target.key) ?? new Set()).add(method))
    const to = JSON.stringify([target.key, method, key && placeOf(key)])
    const what = key ? to : `${to} ${partOf(call.args)}` // [rerun-finds-first-call]
    const which = `${counts.next(`equal ${what}`)} ${what}`
    const identity = partOf(`${identityOf(root.path)} ${which}`)
    const { id: own, at, throws = 0 } = this.seed
    const above = readPath(root.path)
    // Unlike the root's number, its seed outlasts a restore [step-calls-outlast-restore].
    const parent = above ? siblingPlace(above) : `${own} ${root.path}`
    // A keyed call gets a route of its own, so it is never ambiguous with another call of the same method.
    const [route, position] = key ? [identity, 0] : [partOf(`${parent} ${to}`), counts.next(to)]
    // Only plain writes are counted per actor. A read or a cleanup in the place of another run's write is not ambiguous.
    const isCounted = mayWrite && !key && !this.hasCleanedUp
    const slot = partOf(
      isCounted ? `${parent} ${counts.next(target.key)} ${target.key}` : siblingPlace({ route, position }),
    )
    const id = {
      caller: root.caller,
      n: root.n,
      path: writePath({ route, position, slot, throws, identity }),
    }
    this.onCall?.(id, call)
    const derived =
      ofRead && !call.system && derivedKey(`${own} ${throws} ${position} ${to}`, ofRead, method, call.args)
    return { id, seed: { id: hashOf(`${own} ${throws} ${which}`), at }, key: key ?? (derived || undefined) }
  }

  /** Notes how a nested call has failed, which `threw` needs. */
  failed({ target, method, key }: NestedCall, error: unknown, answer: ErrorAnswer | undefined): void {
    if (hasCode(error, 'AMBIGUOUS_RERUN')) this.ambiguity ??= toFrame(error)
    if (answer !== undefined && !answer.isRefusal && !answer.isInterrupted) return // The called method has thrown.
    const ofMesh = error instanceof CodedError ? error : undefined
    const how = answer?.isPostponed
      ? 'outage'
      : answer?.isInterrupted
        ? 'unanswered'
        : TRANSIENT.get(ofMesh?.code)
    this.#last = how ?? this.#last ?? 'refused'
    const isHarmless = key !== undefined || target.info?.readOnly.has(method) === true
    if (
      how !== undefined &&
      !isHarmless &&
      (answer?.isInterrupted || answer?.isPostponed || ofMesh?.executed !== 'no')
    )
      this.#unknown = `${target.key}.${method}`
  }

  /** For a run that has thrown `error` before its time was over: its outcome for `ruleFor`, and the error to report. */
  threw(error: ErrorFrame): readonly [RunOutcome, ErrorFrame] {
    if (this.ambiguity !== undefined) return ['ambiguous', this.ambiguity]
    const last = this.#last ?? 'threw'
    if (last === 'outage' || last === 'unanswered') return [isTransient(error) ? last : 'gave up', error]
    if (this.#unknown === undefined || !isTransient(error)) return [last, error]
    const doubt = new MeshError(
      'AMBIGUOUS_RERUN',
      `${this.#unknown} has not answered, and may have taken effect. Its caller has made further calls and then failed, so a retry could repeat it. Check its effect before you retry. To have such work retried, give that call an idempotencyKey`,
    )
    return ['ambiguous', toFrame(doubt)]
  }
}

/** Numbers the occurrences of each text, from 0. */
export class Occurrences {
  readonly #counts = new Map<string, number>()

  next(text: string): number {
    const before = this.#counts.get(text) ?? 0
    this.#counts.set(text, before + 1)
    return before
  }
}

const partOf = (data: string | Uint8Array): string => hash('sha256', data, 'base64url').slice(0, PART_LENGTH)

const isTransient = ({ code, cause }: ErrorFrame): boolean =>
  TRANSIENT.has(code) || (cause !== undefined && isTransient(cause))
