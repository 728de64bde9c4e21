// The results of one method with one list of arguments, at the actor's host. All peers that watch it share them.

import { decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { growthOf } from '../../../checkpoint/records/growth.ts'
import { VALUE } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import { haveSameEpochs } from '../../api/lineage.ts'
import { fitsIntoHeap, heapFull } from '../../kernel/call/answer-weight.ts'
import { difference, encodeResultPatch } from '../../kernel/draft/diff.ts'
import { type FootprintNode, overlap } from '../../kernel/draft/footprint.ts'
import type { MethodSuccess } from '../../kernel/execute/executor.ts'
import { tooLarge } from '../../kernel/execute/method-errors.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'
import type { TraceHeaders } from '../../ports/tracing.ts'
import type { AsOfCut } from './recent-commits.ts'
import { digestOfValue, withPatch } from './values.ts'
import type { InputValue, WatchQuery } from './watch-frames.ts'

/** One version of a watched method's value, which all its watchers share. */
export class Edition {
  /** Undefined if only the value's digest is known. */
  content: { readonly value: unknown } | undefined
  #digest: string | undefined
  /** Cached patches from the earlier editions that watchers still have. An undefined patch means that the values are equal. */
  readonly #patches = new WeakMap<Edition, Uint8Array | undefined>()

  constructor(known: { readonly value: unknown } | string) {
    if (typeof known === 'string') this.#digest = known
    else this.content = known
  }

  get digest(): string {
    this.#digest ??= digestOfValue(this.content!.value)
    return this.#digest
  }

  /** Frees the memory of the value. */
  forget(): void {
    this.#digest = this.digest
    this.content = undefined
  }

  followedBy(patch: Uint8Array, makeRef: MakeRef): Edition {
    const next = new Edition({ value: withPatch(this.content!.value, patch, makeRef) })
    next.#patches.set(this, patch)
    return next
  }

  /** One patch from `base` to this edition, however many lie between. Undefined if equal; 'forgotten' if the value was freed. */
  patchFrom(base: Edition | undefined): Uint8Array | undefined | 'forgotten' {
    if (base === this) return undefined
    if (base?.content === undefined || this.content === undefined) {
      if (base?.digest !== undefined && base.digest === this.digest) return undefined
      return this.content === undefined ? 'forgotten' : encode([VALUE, this.content.value])
    }
    if (!this.#patches.has(base)) {
      const patch = difference(base.content.value, this.content.value)
      this.#patches.set(base, patch && encode(patch))
    }
    return this.#patches.get(base)
  }
}

/** What a method ran on: the sequence number of its actor's record, and the lineage (api/lineage.ts) of that and of all inputs. */
export interface ResultOrigin {
  readonly record: number
  readonly lineage?: string | undefined
}

/** The value or error of one run of the method. */
export type FeedResult = ResultOrigin & ({ readonly edition: Edition } | { readonly error: ErrorFrame })

export interface FeedLimits extends Pick<RuntimeLimits, 'hasHeapFor'> {
  readonly maxBytes: number
  readonly makeRef: MakeRef
}

export class Feed implements WatchQuery {
  readonly method: string
  readonly args: Uint8Array
  readonly depth: number | undefined
  readonly cut: number | undefined
  readonly isSynced: true | undefined
  readonly #limits: FeedLimits
  /** The actor does not exist, so a stand-in runs the method. */
  readonly #isAbsent: boolean
  /** The method may have crashed a host or a worker, so its next run gets a poison check (poison-checks.ts). */
  isSuspect = false
  /** The trace of the watcher that causes the next run. */
  trace: TraceHeaders | undefined
  /** How long the last run took, with comparing and encoding its result. */
  ranMs = 0
  /** When the method last began, or was told to, on the monotonic clock (refresher.ts). */
  ranAt = 0
  /** About the encoded size of the newest value. */
  bytes = 0
  /** The value of `bytes` when it was last measured instead of estimated. */
  #measured = 0
  readonly #resized: (feed: Feed) => void
  /** The newest result, which may not be durable yet. */
  newest: FeedResult | undefined
  /** The newest result that watchers may get [watch-only-committed]. */
  shown: FeedResult | undefined
  /** The actor's number `committed` (recent-commits.ts) for the `newest` and for the `shown` result. */
  readonly committed = { newest: 0, shown: 0 }
  /**
   * The newest value as the method returned it, with the copy of the state into which it points. Whatever has not changed is the
   * very same object in the next value, so comparing the two is cheap.
   */
  #returned: { readonly value: unknown; readonly copy: StateCopy; readonly record: number } | undefined
  /** The read set of the last run. Undefined if it is unknown: then every change runs the method again. */
  #reads: FootprintNode | undefined

  constructor(
    { method, args, depth, cut, isSynced }: WatchQuery,
    limits: FeedLimits,
    isAbsent: boolean,
    resized: (feed: Feed) => void,
  ) {
    this.#resized = resized
    this.depth = depth
    this.cut = cut
    this.isSynced = isSynced
    this.#isAbsent = isAbsent
    this.method = method
    this.args = args
    this.#limits = limits
  }

  /** Whether the newest result is an error, after which the method does not run again. */
  get hasFailed(): boolean {
    return this.newest !== undefined && 'error' in this.newest
  }

  /** The record whose state `#returned` keeps in memory. */
  get heldRecord(): number | undefined {
    return this.#returned?.record
  }

  dependsOn(changed: FootprintNode): boolean {
    return this.#reads === undefined || overlap(this.#reads, changed)
  }

  /** Stores the result of a run on `copy`. Call it before `copy` can change. Throws UnserialisableValue, TOO_LARGE or OVERLOADED. */
  take(done: MethodSuccess, origin: ResultOrigin, copy: StateCopy, { committed, image }: AsOfCut): void {
    const isAbsent = image ? image.absence !== undefined : this.#isAbsent
    const isEncoded = done.result.length > 0
    const result = isEncoded ? decodeUser(this.#within(done.result), this.#limits.makeRef) : done.value
    const value = this.depth ? ({ value: result, isAbsent } satisfies InputValue) : result
    const edition = this.#editionOf(value)
    this.letGo()
    if (!isEncoded) this.#returned = { value, copy: copy.hold(), record: origin.record }
    this.#reads = done.reads
    this.committed.newest = committed
    if (edition !== this.#edition || !haveSameEpochs(origin.lineage, this.newest?.lineage))
      this.newest = { edition, ...origin }
    this.#resized(this)
  }

  /** The method has thrown. If a live query reads this feed, the error is a value, which it may catch [input-outlasts-errors]. */
  threw(error: ErrorFrame, origin: ResultOrigin, committed: number): void {
    this.committed.newest = committed
    if (!this.depth) return this.fail(error, origin.record)
    this.letGo()
    this.#reads = undefined
    this.newest = { edition: new Edition({ value: { error } satisfies InputValue }), ...origin }
    this.#measure(encode(error))
    this.#resized(this)
  }

  /** Makes `error` the last result, which ends all watches of this feed. */
  fail(error: ErrorFrame, record: number): void {
    this.letGo()
    this.#reads = undefined
    this.newest = { error, record }
  }

  /** Lets go of the actor's state. */
  letGo(): void {
    this.#returned?.copy.letGo()
    this.#returned = undefined
  }

  /** Lets go of the actor's state and of the value, whose digest stays. */
  forget(): void {
    this.letGo()
    this.#reads = undefined
    this.#edition?.forget()
    this.bytes = 0
    this.#resized(this)
  }

  get #edition(): Edition | undefined {
    return this.newest !== undefined && 'edition' in this.newest ? this.newest.edition : undefined
  }

  #editionOf(value: unknown): Edition {
    const { makeRef } = this.#limits
    const last = this.#edition
    if (last?.content === undefined)
      return new Edition({
        value: decodeUser(this.#measure(this.#within(encodeUser(value, 'result'))), makeRef),
      })
    const before = (this.#returned ?? last.content).value
    const patch = difference(before, value)
    if (patch === undefined) return last
    const next = last.followedBy(this.#within(encodeResultPatch(before, patch)), makeRef)
    this.bytes += growthOf(before, patch)
    // Measure again after a large change, because the errors of `growthOf` add up.
    if (Math.abs(this.bytes - this.#measured) > this.#measured / 2) this.#measure(encode(next.content!.value))
    return next
  }

  #measure(value: Uint8Array): Uint8Array {
    this.bytes = this.#measured = value.length
    return value
  }

  #within(bytes: Uint8Array): Uint8Array {
    const { maxBytes } = this.#limits
    if (bytes.length > maxBytes) throw tooLarge('result', bytes.length, maxBytes)
    if (!fitsIntoHeap(this.#limits, [bytes])) throw heapFull(`the value of a watch of ${this.method}`, 'no')
    return bytes
  }
}
