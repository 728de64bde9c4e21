// The calls that one run of a method or a step makes: their IDs, by which a rerun finds the first results
// (checkpoint/records/sibling-calls.ts), and how they have ended, which decides about a retry (repeat-rules.ts).
//
// - [last-run-cleans-up] After an abort, a run may make calls only if no rerun follows, which would rely on their first
//   results. It may then call further methods of the actors that it has written to. So `finally` frees a lock, while a loop
//   stops, and no work begins at other actors.

import { hash } from 'node:crypto'
import { types } from 'node:util'
import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { type CallKey, placeOf } from '../../../checkpoint/records/key-table.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import { contentOf, type NestedPath, readPath, writePath } from '../../../checkpoint/records/sibling-calls.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { AmbiguousRerunError, MeshError } from '../../api/errors.ts'
import type { ErrorAnswer } from '../messages/frames.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { derivedKey, hashOf } from './keys.ts'
import type { RunOutcome } from './repeat-rules.ts'
import type { Target } from './target.ts'

/** An aborted run has this long to clean up. Then its actor goes on without it. */
export const GRACE_MS = 5000
/** Bounds the length of a path. Further values in the arguments tell no calls apart. */
const MOST_VALUES = 24
/** Larger arguments would block the event loop once more. So a rerun that changes them is ambiguous. */
const MOST_BYTES = 1024 * 1024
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
  /** The IDs of the calls follow from this one. */
  readonly root: CallId
  readonly seed: () => Seed
  /** It is a step, or stems from one. */
  readonly ofStep?: true | undefined
  /** For a keyed read: the key from which its calls derive theirs [keyed-read-stores-nothing]. */
  readonly ofRead?: CallKey | undefined
  /** Asked when an aborted run wants to clean up. True if no rerun follows. */
  readonly isLast?: (() => boolean) | undefined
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
  /** For a test mesh. */
  onCall: ((id: CallId, call: NestedCall) => void) | undefined
  /** The run ends with this error, even if its code catches it: it may have got the result of another call before. */
  ambiguity: ErrorFrame | undefined
  hasCleanedUp = false
  /** Made on demand, because most runs call nobody. */
  #made: { readonly counts: Occurrences; readonly methods: Map<ActorKey, Set<string>> } | undefined
  /** Defined if the mesh has failed a call, and no write has begun since. */
  #last: 'refused' | 'unanswered' | 'outage' | undefined
  /** A write that may or may not have taken effect. */
  #unknown: string | undefined

  constructor(init: NestedCallsInit) {
    this.init = init
  }

  get hasCalled(): boolean {
    return this.#made !== undefined
  }

  /** [last-run-cleans-up] */
  mayCleanUp({ key }: Target, method: string): boolean {
    const may = this.#made?.methods.get(key)?.has(method) === false && this.init.isLast?.() === true
    this.hasCleanedUp ||= may
    return may
  }

  /** Names the next call. */
  begin(call: NestedCall): { readonly id: CallId; readonly seed: Seed; readonly key: CallKey | undefined } {
    const { target, method, key } = call
    const { root, ofRead } = this.init
    const mayWrite = target.info?.readOnly.has(method) !== true // A read takes nothing, and undoes nothing.
    if (mayWrite) this.#last = undefined
    this.#made ??= { counts: new Occurrences(), methods: new Map() }
    const { counts, methods } = this.#made
    if (mayWrite && !this.hasCleanedUp)
      methods.set(target.key, (methods.get(target.key) ?? new Set()).add(method))
    const to = JSON.stringify([target.key, method, key && placeOf(key)])
    const [above, before, args] = [readPath(root.path), counts.next(to), partOf(call.args)]
    const path = writePath({
      route: partOf(`${above?.route ?? root.path} ${to}`),
      position: above ? `${above.position}-${before}` : `${before}`,
      parent: above ? partOf(contentOf(above)) : '',
      args,
      times: `${counts.next(args + to)}`,
      ...(key ? { shape: '', values: ['key'] } : outlineOf(call.args)), // A key says which call it is.
    })
    const id = { caller: root.caller, n: root.n, path }
    const own = this.init.seed()
    const seed = {
      id: hashOf(`${own.id} ${own.throws ?? 0} ${before} ${to}`),
      at: own.at,
    }
    this.onCall?.(id, call)
    return {
      id,
      seed,
      key: key ?? (ofRead && !call.system ? derivedKey(seed, ofRead, method, call.args) : undefined),
    }
  }

  failed({ target, method, key }: NestedCall, error: unknown, answer: ErrorAnswer | undefined): void {
    if (error instanceof AmbiguousRerunError) this.ambiguity ??= toFrame(error)
    if (answer !== undefined && !answer.isRefusal && !answer.isInterrupted) return // Its method has thrown.
    const ofMesh = error instanceof MeshError ? error : undefined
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

  /** How the run has ended, if it has thrown that in time, and the error to report. */
  threw(error: ErrorFrame): readonly [RunOutcome, ErrorFrame] {
    if (this.ambiguity !== undefined) return ['ambiguous', this.ambiguity]
    const last = this.#last ?? 'threw'
    if (last === 'outage' || last === 'unanswered') return [isTransient(error) ? last : 'gave up', error]
    if (this.#unknown === undefined || !isTransient(error)) return [last, error]
    const doubt = new AmbiguousRerunError(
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

const shortHash = (text: string): string =>
  (hash53(text.length > 100 ? partOf(text) : text) % 36 ** 5).toString(36)

/** Describes the first values in the arguments, the outer ones first. */
function outlineOf(args: Uint8Array): Pick<NestedPath, 'shape' | 'values'> {
  const sizes: number[] = []
  const values: string[] = []
  const open = args.length > MOST_BYTES ? [] : [decodeUser(args, ({ type, name }) => `${type}/${name}`)]
  for (const value of open) {
    if (typeof value !== 'object' || value === null) values.push(shortHash(String(value)))
    else if (types.isDate(value)) values.push('date')
    else if (!Array.isArray(value) && !isPlain(value)) values.push(shortHash(partOf(encode(value))))
    else {
      const members: readonly unknown[] = Array.isArray(value) ? value : Object.values(value)
      sizes.push(members.length)
      open.push(...members.slice(0, MOST_VALUES - open.length))
    }
  }
  return { shape: shortHash(sizes.join()), values }
}
