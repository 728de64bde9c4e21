// The trail of a run: what a method or a step has asked of the mesh, and what it was told. With it, a rerun does what the first
// run did, although the first run has changed the actors that it asks.
//
//     if ((await stock.left()) === 0) return 'sold out'      asked `left`, answered 1
//     await stock.take()                                     asked `take`. One record stores the three lines, and `take` leaves
//     return 'booked'                                        the host crashes
//
// The rerun asks for `left`, and gets the stored 1, although the stock is empty by now. It asks for `take`, which has no stored
// answer. So that call is sent again under its first ID, and the stock gives its first result.
//
// - [trail-before-write] A write leaves only when it is in its caller's log, with all requests before it and the answers of the
//   reads before it (`#readsBefore`). A run that only reads stores nothing.
// - [rerun-follows-trail] A rerun has to make the stored requests in their order, and gets the stored answers in theirs. So
//   parallel branches, a race and a pool of workers take the same turns again. A request that is not next waits, because another
//   branch may be slower this time. Nothing new leaves before all stored requests are made. A rerun that differs fails.
// - [unstored-input-forbids-rerun] What cannot be stored, such as a feed, ends the trail with a line that no rerun can follow.
// - [void-trail-is-dropped] A run that an outage has ended before it changed anything binds no rerun. So work that an old release
//   has begun, and whose first write a newer host has refused, goes on in the new release with the arguments of that.
// - [throw-after-effect-is-final] The mesh does not retry work that has thrown after it has changed another actor. The new
//   calls of a retry would change that actor again, and the old answers are void, because a `catch` may have undone them.

import { hash } from 'node:crypto'
import { inspect, isDeepStrictEqual } from 'node:util'
import { decode, decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import { type MakeRef, Reference } from '../../../checkpoint/records/reference.ts'
import {
  type RequestKind,
  type TrailLine,
  type WriteEffect,
  withoutData,
} from '../../../checkpoint/records/trails.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { MeshError } from '../../api/errors.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep, within } from '../../ports/timing.ts'
import { type ErrorFrame, fromFrame, toFrame } from '../messages/remote-error.ts'
import type { CallIdentity } from './call-numbers.ts'

/** How long a rerun may stand still while a request waits for its turn. The time only chooses between going on and an error. */
const PATIENCE_MS = 10_000
/** How long a write waits for the answers of earlier reads of other actors. */
const SLOW_READ_MS = 1000
/** A trail is held in memory and in snapshots. A run that is told more than this cannot run again. */
export const MAX_TRAIL_BYTES = 16 * 1024 * 1024
/** What a line takes in memory besides its title and its bytes. */
const LINE_BYTES = 128
/** Larger arguments are stored as a hash, so an error cannot show them. */
const SHOWN_BYTES = 256
/** The most writes that an error lists. */
const LISTED_WRITES = 5
/** The key in `#effects` for a write that has no place. */
const UNTRACKED = -1
const EFFECT_WITHOUT_ANSWER: Readonly<Record<RequestKind, WriteEffect>> = {
  read: false,
  write: true,
  keyed: 'keyed',
}

/** Where a run keeps its trail. */
export interface TrailStore {
  /** For errors: the method or the step. */
  readonly title: string
  /** The lines of earlier runs. */
  readonly lines: readonly TrailLine[]
  readonly clock: Clock
  readonly makeRef: MakeRef
  /** Resolves when the lines are durable. Stores nothing once the run has ended. Throws or rejects if no write may leave. */
  save(lines: readonly TrailLine[]): Promise<void>
  /** The ID and the low-water marks of a stored write. Undefined if the run has returned without waiting for that write. */
  identify(path: string, target: ActorKey): CallIdentity | undefined
}

export interface TrailRequest {
  /** Such as `Stock/a.take`. */
  readonly title: string
  /** Undefined for a query. */
  readonly actor?: ActorKey
  /** The result of {@link fingerprint}. */
  readonly args: Uint8Array
  readonly kind: RequestKind
  readonly version?: number | undefined
}

/** `hasEffect`: a retry of the run would change an actor again [throw-after-effect-is-final]. */
export type TrailAnswer = ({ readonly result: Uint8Array } | { readonly error: unknown }) & {
  readonly hasEffect: WriteEffect
}

/** Tells how a request that has no stored answer is to be made. */
export interface TrailPlace {
  readonly place: number
  /** An earlier run may have made the request. */
  readonly isRepeat: boolean
  /** This run has stored lines, which proves that the state it has seen is durable, and that its peer is the owner. */
  readonly isConfirmed: boolean
}

/** Makes a request. Never rejects. */
type Perform = (place: TrailPlace) => Promise<TrailAnswer>

interface OpenRequest extends TrailRequest {
  readonly perform: Perform
  readonly settle: (answer: TrailAnswer) => void
}

/** By the promise of its answer, the actor of each read. Undefined for a query. */
type OpenReads = Map<Promise<unknown>, ActorKey | undefined>

type AskedLine = Extract<TrailLine, { 0: 'asked' }>
type AnsweredLine = Extract<TrailLine, { 0: 'answered' }>

/** What tells a request from others with its title: its encoded arguments, or a hash of those. */
export const fingerprint = (args: Uint8Array): Uint8Array =>
  args.length <= SHOWN_BYTES ? kept(args) : hashed(args)

/** A fingerprint that does not show `data`. */
export const hashed = (data: string | Uint8Array): Uint8Array => encode(hash('sha256', data, 'base64url'))

export class Trail {
  readonly store: TrailStore
  readonly #main: Trail | undefined
  /** The run ends with this error, even if its code catches it. */
  #mismatch: MeshError | undefined
  /** By place, the titles of the writes of all runs that may have changed an actor. */
  readonly #effects = new Map<number, string>()
  /** The places of the keyed writes that may have changed an actor, and are not in `#effects`. */
  readonly #keyedEffects = new Set<number>()
  #places = 0
  /** How many writes of this run have no answer. Those that have not left yet are not in `#effects`. */
  #openWrites = 0

  // Following the stored lines
  /** The index of the next stored line. */
  #cursor = 0
  readonly #storedAnswers = new Map<number, AnsweredLine>()
  /** How many of the stored requests the run has yet to make. */
  #missing = 0
  /** The requests that wait for their turn. */
  #held: OpenRequest[] = []
  /** By place, the requests that wait for the turn of their stored answer. */
  readonly #answerable = new Map<number, OpenRequest>()
  /** Each gives a new answer that has come before the stored ones were used up. */
  #early: (() => void)[] = []
  #timer: { cancel(): void } | undefined

  // Adding lines
  #unsaved: TrailLine[] = []
  /** How many lines of this run are stored, or on their way to the log. */
  #saved = 0
  /** Resolves when those lines are durable. */
  #durable: Promise<void> | undefined
  #bytes = 0
  #isUnrepeatable = false
  /** How many requests of this run have failed. */
  #errors = 0
  /** Resolves when the latest write has left. Later requests wait for it, so that all leave in their order. */
  #lastWrite: Promise<unknown> | undefined
  /** The reads since the latest write that have no answer. */
  #openReads: OpenReads = new Map()
  /** The former `#openReads` that are not empty yet. */
  readonly #awaitedReads = new Set<OpenReads>()

  /** `main`: if this is the trail of a part (trail-parts.ts), that of the code around it, whose reads have led to the part. */
  constructor(store: TrailStore, main?: Trail) {
    this.store = store
    this.#main = main
    const titles: string[] = []
    for (const line of store.lines) {
      this.#bytes += bytesOf(line)
      if (line[0] === 'asked') {
        this.#noteEffect(titles.length, line[1], EFFECT_WITHOUT_ANSWER[line[3]])
        titles.push(line[1])
      } else if (line[0] === 'answered') {
        this.#noteEffect(line[1], titles[line[1]] ?? '', line[4])
        this.#storedAnswers.set(line[1], line)
      } else if (line[0] === 'unrepeatable')
        this.#mismatch = this.#error(`cannot run again, because ${line[1]}`, UNREPEATABLE_ADVICE)
    }
    this.#missing = titles.length
  }

  #noteEffect(place: number, title: string, hasEffect: WriteEffect): void {
    if (hasEffect === true) this.#effects.set(place, title)
    else this.#effects.delete(place)
    if (hasEffect === 'keyed') this.#keyedEffects.add(place)
    else this.#keyedEffects.delete(place)
  }

  get hasKeyedEffects(): boolean {
    return this.#keyedEffects.size > 0
  }

  /** No write of any run has changed an actor, and none still can [void-trail-is-dropped]. */
  get isVoid(): boolean {
    return this.#effects.size + this.#keyedEffects.size + this.#openWrites === 0
  }

  get mismatch(): MeshError | undefined {
    return this.#mismatch
  }

  /** The titles of the first writes that a retry would repeat. Undefined if there is none [throw-after-effect-is-final]. */
  get effects(): string | undefined {
    const titles = [...new Set(this.#effects.values())]
    if (titles.length === 0) return undefined
    const more = titles.length > LISTED_WRITES ? ` and ${titles.length - LISTED_WRITES} more` : ''
    return titles.slice(0, LISTED_WRITES).join(', ') + more
  }

  /** Gives the request its stored answer, or has `perform` make it. */
  ask(request: TrailRequest, perform: Perform): Promise<TrailAnswer> {
    const error = this.#mismatch ?? this.#main?.mismatch
    if (error) return Promise.resolve({ error, hasEffect: false })
    return new Promise((settle) => {
      const open = { ...request, perform, settle }
      if (this.#cursor === this.store.lines.length) return this.#add(open)
      this.#held.push(open)
      this.#follow()
    })
  }

  /** Ends the run with `error`, even if its code catches that. No further request leaves. */
  failWith(error: MeshError): void {
    this.#mismatch ??= error
  }

  /** Notes that the run has an input that cannot be stored. That matters only if a write follows [unstored-input-forbids-rerun]. */
  forbidRerun(why: string): void {
    if (this.#isUnrepeatable) return
    this.#isUnrepeatable = true
    this.#unsaved = this.#unsaved.map(withoutData)
    this.#unsaved.push(['unrepeatable', why])
  }

  /** Resolves when a write may leave that cannot be in the trail. Rejects like `TrailStore.save`. */
  async beforeUntracked(title: string, why: string): Promise<void> {
    if (this.#mismatch) throw this.#mismatch
    this.#append(['asked', title, new Uint8Array(), 'write']) // For the error. The trail ends here, so the line needs no place.
    this.forbidRerun(why)
    await this.#beforeWrite(undefined)
    this.#effects.set(UNTRACKED, title)
  }

  /**
   * Call it when the run has returned or thrown, and take `mismatch` afterwards. `isAborted`: the run was cut short, so it is
   * no mistake that stored requests are missing.
   */
  end(isAborted: boolean): void {
    this.#timer?.cancel()
    if (this.#missing > 0 && (!isAborted || this.#held.length > 0)) this.#fail()
  }

  // Following the stored lines [rerun-follows-trail]

  #follow(): void {
    const { lines, clock } = this.store
    const before = this.#cursor
    while (this.#cursor < lines.length && this.#take(must(lines[this.#cursor], 'a stored line')))
      this.#cursor++
    if (this.#cursor > before) this.#stopTimer()
    if (this.#cursor === lines.length) {
      this.#giveEarlyAnswers()
      for (const request of this.#held.splice(0)) this.#add(request)
    } else if (this.#held.length + this.#answerable.size + this.#early.length > 0)
      this.#timer ??= clock.setTimer(PATIENCE_MS, () => this.#losePatience())
  }

  /** False if the line is a request that the run has not made yet. */
  #take(line: TrailLine): boolean {
    if (line[0] !== 'asked') {
      if (line[0] === 'answered') this.#giveStoredAnswer(line[1])
      return true
    }
    const at = this.#held.findIndex((request) => isSame(request, line))
    const [request] = at < 0 ? [] : this.#held.splice(at, 1)
    if (request === undefined) return false
    const place = this.#places++
    this.#missing--
    if (this.#storedAnswers.has(place)) this.#answerable.set(place, request)
    else this.#make(request, place, true)
    return true
  }

  #giveStoredAnswer(place: number): void {
    const [, , value, isError, hasEffect] = must(this.#storedAnswers.get(place), 'a stored answer')
    const request = this.#answerable.get(place)
    this.#answerable.delete(place)
    if (!isError) request?.settle({ result: value, hasEffect })
    else request?.settle({ error: fromFrame(decode(value) as ErrorFrame, this.store.makeRef), hasEffect })
  }

  #giveEarlyAnswers(): void {
    for (const give of this.#early.splice(0)) give()
  }

  /** An answer out of turn does no harm by itself, and the run may need one to go on. A request out of turn does. */
  #losePatience(): void {
    this.#timer = undefined
    if (this.#held.length > 0) return this.#fail()
    for (const place of [...this.#answerable.keys()]) this.#giveStoredAnswer(place)
    this.#giveEarlyAnswers()
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #fail(): void {
    this.#stopTimer()
    const stored = this.store.lines[this.#cursor]
    if (stored?.[0] === 'asked') this.#mismatch ??= this.#differs(stored)
    const answer = { error: this.#mismatch, hasEffect: false }
    for (const { settle } of [...this.#held.splice(0), ...this.#answerable.values()]) settle(answer)
    this.#answerable.clear()
    this.#giveEarlyAnswers()
  }

  #differs([, title, args, , version]: AskedLine): MeshError {
    const made = this.#held.find((request) => request.title === title) ?? this.#held[0]
    if (made?.title === title && made.version !== version) {
      const how = `cannot run again, because it has called ${title} with another version of that class`
      return this.#error(how, 'Let running calls end before a release changes what a method takes or returns')
    }
    const first = shown(title, args, made?.title === title ? made.args : undefined)
    const now = made
      ? `calls ${shown(made.title, made.args, made.title === title ? args : undefined)}`
      : 'ends'
    return this.#error(`has run again, but ${now} where its first run called ${first}`, MISMATCH_ADVICE)
  }

  #error(how: string, advice: string): MeshError {
    const { effects } = this
    const halfDone = effects === undefined ? '' : ` It may be half done, so check the effect of ${effects}.`
    return new MeshError(
      'AMBIGUOUS_RERUN',
      `${this.store.title} was interrupted, and ${how}.${halfDone} ${advice}`,
    )
  }

  // Making requests

  #add(request: OpenRequest): void {
    const { title, args, kind, version } = request
    this.#append(['asked', title, args, kind, version])
    this.#make(request, this.#places++, false)
  }

  #make(request: OpenRequest, place: number, isRepeat: boolean): void {
    const perform = (): Promise<TrailAnswer> => {
      this.#noteEffect(place, request.title, EFFECT_WITHOUT_ANSWER[request.kind])
      return request.perform({ place, isRepeat, isConfirmed: this.#saved > 0 })
    }
    const notSent = (error: unknown): TrailAnswer => ({
      error,
      hasEffect: isRepeat && EFFECT_WITHOUT_ANSWER[request.kind],
    })
    const isRead = request.kind === 'read'
    if (!isRead) this.#openWrites++
    const turn = isRead ? this.#lastWrite : this.#beforeWrite(request.actor)
    const answered = (turn?.then(perform, notSent) ?? perform()).then((answer) =>
      this.#hear(request, place, answer),
    )
    if (!isRead) return
    const reads = this.#openReads.set(answered, request.actor)
    void answered.then(() => reads.delete(answered))
  }

  /** [trail-before-write]. The save waits for a microtask, so that the writes of a `Promise.all` share one record. */
  #beforeWrite(actor: ActorKey | undefined): Promise<void> {
    const needed = this.#readsBefore(actor).then(() => this.#saved + this.#unsaved.length)
    const errors = this.#errors
    const ofMain = this.#main === undefined ? undefined : this.#main.#beforeWrite(actor)
    const saved = Promise.all([needed, this.#lastWrite, ofMain]).then(([lines]) => {
      if (this.#errors === errors) return this.#saveUpTo(lines)
      // The new error may end the run. If it were stored, every retry would get it again, even after an outage is over.
      return sleep(this.store.clock, 0).then(() => this.#saveUpTo(lines))
    })
    this.#lastWrite = saved.catch(() => {})
    return saved
  }

  /**
   * Resolves when a write to `actor` has waited for the open reads. A rerun would make an unanswered read again, and could see the
   * effect of the write. But the method may have stopped waiting for a slow read, as in a race. So after `SLOW_READ_MS`, the write
   * overtakes the reads of other actors: without a crash, too, it could reach those actors before the read does.
   */
  async #readsBefore(actor: ActorKey | undefined): Promise<void> {
    const reads = this.#openReads
    const earlier = this.#lastWrite
    if (reads.size > 0) {
      this.#openReads = new Map()
      this.#awaitedReads.add(reads)
      const answered = Promise.all(reads.keys()).then(() => this.#awaitedReads.delete(reads))
      await within(this.store.clock, answered, SLOW_READ_MS, false)
    }
    if (this.#awaitedReads.size === 0) return
    await earlier
    for (const slow of [...this.#awaitedReads])
      for (const [answered, to] of slow) if (to !== undefined && to === actor) await answered
  }

  #saveUpTo(lines: number): Promise<void> | undefined {
    if (lines <= this.#saved) return this.#durable
    this.#durable = this.store.save(this.#unsaved) // First, because the lines stay unsaved if `save` throws.
    this.#saved += this.#unsaved.length
    this.#unsaved = []
    return this.#durable
  }

  #hear(request: OpenRequest, place: number, answer: TrailAnswer): Promise<void> | void {
    if (request.kind !== 'read') this.#openWrites--
    this.#noteEffect(place, request.title, answer.hasEffect)
    const give = (): void => {
      if ('error' in answer) this.#errors++
      if (!this.#isUnrepeatable) this.#append(lineOf(place, answer))
      request.settle(answer)
    }
    if (this.#cursor === this.store.lines.length || this.#mismatch) return give()
    // In the first run, this answer came after all stored lines.
    const { promise: given, resolve } = Promise.withResolvers<void>()
    this.#early.push(() => resolve(give()))
    this.#follow()
    return given
  }

  #append(line: TrailLine): void {
    if (this.#isUnrepeatable) return
    this.#bytes += bytesOf(line)
    this.#unsaved.push(line)
    if (this.#bytes > MAX_TRAIL_BYTES)
      this.forbidRerun(
        `its calls and their results have more than ${MAX_TRAIL_BYTES / 2 ** 20} MiB, which are not stored`,
      )
  }
}

/** Why `work` gets no retry after it has thrown. `effects`: the writes that a retry would repeat. */
export const whyNotRetried = (work: string, effects: string): string =>
  `${work} has thrown after its call of ${effects}, so it is not retried: a retry would repeat that change. To have such work retried, give its calls an idempotencyKey that follows from this.context.idempotencyKey, make them with ref.send, or use a transaction`

const MISMATCH_ADVICE =
  'A rerun has to make the same calls with the same arguments. Take times and IDs from this.context.time and this.context.randomUUID(). Pass on what differs from run to run with ref.send, or fetch it before a checkpoint or in an earlier step'

const UNREPEATABLE_ADVICE =
  'Take references from this.context. Pass on what a feed or a watch gives with ref.send, or put it into this.state and return this.checkpoint() before the calls. A checkpoint also begins a new trail of calls'

function lineOf(place: number, answer: TrailAnswer): AnsweredLine {
  if ('result' in answer) return ['answered', place, kept(answer.result), false, answer.hasEffect]
  return ['answered', place, encode(toFrame(answer.error)), true, answer.hasEffect]
}

const bytesOf = (line: TrailLine): number =>
  LINE_BYTES + (line[2]?.length ?? 0) + (line[0] === 'asked' ? line[1].length : 0)

const isSame = (request: TrailRequest, [, title, args, , version]: AskedLine): boolean =>
  request.title === title && request.version === version && Buffer.compare(request.args, args) === 0

/** A request for an error. Arguments may be secrets, so only those are shown in which it differs from `other`. */
function shown(title: string, args: Uint8Array, other: Uint8Array | undefined): string {
  const own = argumentsIn(args)
  const others = other && argumentsIn(other)
  if (own === undefined || others === undefined) return `${title}(${own?.length === 0 ? '' : '…'})`
  const each = own.map((value, n) =>
    isDeepStrictEqual(value, others[n])
      ? '…'
      : inspect(value, { depth: 1, breakLength: Infinity, maxStringLength: 40 }),
  )
  return `${title}(${each.join(', ')})`
}

/** Undefined if the fingerprint is a hash. */
function argumentsIn(args: Uint8Array): readonly unknown[] | undefined {
  const value = args.length === 0 ? [] : decodeUser(args, (referent) => new Reference(referent))
  return Array.isArray(value) ? value : undefined
}
