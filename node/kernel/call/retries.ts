// What a call needs when its first frame gets no answer (outgoing-call.ts): a turn in which it may be sent again (`Repeats`),
// pauses while its actor cannot be reached (`Outage`), and a note for the next equal call if its caller gives up (`Unanswered`).

import { hash } from 'node:crypto'
import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import type { Executed } from '../../api/errors.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Pace } from '../../ports/timing.ts'
import { unavailable } from './call-errors.ts'
import { BoundedMap } from './cancellation.ts'
import type { Target } from './target.ts'

const PER_TURN = 100
/** Paces calls that their host does not have yet: 4,000 actors a second. */
const MISSING_PAUSE_MS = 25
/** Paces resends of unanswered calls, which their host nearly always has: 100 a second. */
const LATE_PAUSE_MS = 1000
/** More shards than a peer calls at a time. Dedicated shards come and go, so their number has no other bound. */
const MOST_SHARDS = 100_000

type ShardInEpoch = Pick<ShardEntry, 'key' | 'epoch'>

/**
 * Is told why the actor cannot take the call at present, and gets undefined when the call is sent again. `keepsFailing`: the actor's
 * start has failed for long.
 */
export type OutageListener = (why: string | undefined, keepsFailing?: boolean) => void

/** A call that waits for its turn. */
interface QueuedRepeat {
  /** From {@link Repeats.nextOrder}. */
  readonly order: number
  /** Called when the turn has come. Returns false if the call does not need the turn any more. */
  readonly go: () => boolean
}

/** Each host has its own queues, so that a slow host holds up no calls to others. */
interface RepeatQueues {
  readonly late: Pace
  readonly missing: Pace
  /** Missing calls of one actor share a turn, so they keep their order. */
  readonly actors: Map<ActorKey, QueuedRepeat[]>
}

/**
 * Limits how fast this peer sends calls again. After the loss of a host, thousands of calls go to a few new owners. If these are
 * slow, each call is late, and is sent again and again. Without a limit, the copies take the time in which the calls would have
 * been answered, and peers fall so far behind that they seem lost.
 */
export class Repeats {
  /** The registry has changed, and the open calls have yet to be told, because they are many. */
  isSweepDue = false
  readonly #clock: Clock
  /** By shard, the newest epoch in which calls were sent or have queued for their turn. */
  readonly #epochs = new BoundedMap<number>(MOST_SHARDS)
  readonly #hosts = new Map<BootId, RepeatQueues>()
  #calls = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Numbers the calls of this peer as they are made, so that retries can keep that order. */
  nextOrder(): number {
    return this.#calls++
  }

  /** True if calls to `actor` wait for their turn. A new call has to queue behind them. */
  holds(host: BootId, actor: ActorKey): boolean {
    return this.#hosts.get(host)?.actors.has(actor) === true
  }

  noteEpoch({ key, epoch }: ShardInEpoch): void {
    if (this.#epochs.get(key) !== epoch) this.#epochs.add(key, epoch)
  }

  /** True if the shard has moved, and its open calls have not queued for the new owner yet [moved-calls-go-together]. */
  awaitsSweep({ key, epoch }: ShardInEpoch): boolean {
    return this.isSweepDue && (this.#epochs.get(key) ?? epoch) !== epoch
  }

  /** `isLate`: the call was sent to `host` before, and its answer is overdue. Otherwise the call is *missing* at that host. */
  add(host: BootId, actor: ActorKey, isLate: boolean, call: QueuedRepeat): void {
    const { late, missing, actors } = this.#queuesOf(host)
    if (isLate) return late.add(call.go)
    if (actors.get(actor)?.push(call) !== undefined) return
    const calls = [call]
    actors.set(actor, calls)
    missing.add(() => {
      actors.delete(actor)
      // Calls that wake for the same reason arrive here in any order.
      return calls.sort((a, b) => a.order - b.order).filter(({ go }) => go()).length > 0
    })
  }

  stop(): void {
    for (const { late, missing } of this.#hosts.values()) for (const pace of [late, missing]) pace.stop()
  }

  #queuesOf(host: BootId): RepeatQueues {
    const known = this.#hosts.get(host)
    if (known !== undefined) return known
    for (const [boot, { late, missing }] of this.#hosts)
      if (late.isIdle && missing.isIdle) this.#hosts.delete(boot)
    const pace = (pauseMs: number): Pace => new Pace(this.#clock, PER_TURN, pauseMs)
    const queues: RepeatQueues = {
      late: pace(LATE_PAUSE_MS),
      missing: pace(MISSING_PAUSE_MS),
      actors: new Map(),
    }
    this.#hosts.set(host, queues)
    return queues
  }
}

const PAUSE_FIRST_MS = 10
export const PAUSE_MOST_MS = 500
/** A move or a failover is over after this many pauses. From then on each pause is longer, up to `LONG_PAUSE_MOST_MS`. */
const SHORT_PAUSES = 20
const LONG_PAUSE_MOST_MS = 10_000
/** A refusal for too much load takes this long. A loop that calls again at once would otherwise let nothing else run. */
export const REFUSAL_PAUSE_MS = 10

/** The pause before a postponed send or alarm comes again. `ageMs` is the time since its first run. */
export const postponedFor = (ageMs: number): number => Math.min(60_000, Math.max(1000, ageMs / 4))

/** Why one call cannot reach its actor, since when, and how long the call pauses before it looks again. */
export class Outage {
  readonly #clock: Clock
  readonly pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
  /** Undefined while a new frame is on its way. `#since` stays, so if that frame fails too, the outage goes on. */
  why: string | undefined
  #since: number | undefined
  #pauses = 0
  readonly #listener: OutageListener | undefined

  constructor(clock: Clock, listener?: OutageListener) {
    this.#clock = clock
    this.#listener = listener
  }

  note(why: string, keepsFailing = false): void {
    this.why = why
    this.#since ??= this.#clock.now()
    this.#listener?.(why, keepsFailing)
  }

  resent(): void {
    this.why = undefined
    this.#listener?.(undefined)
  }

  /** Counts a pause, and returns the time that a call without a time limit adds to that pause. */
  nextExtraMs(): number {
    return Math.min(LONG_PAUSE_MOST_MS, Math.max(0, ++this.#pauses - SHORT_PAUSES) * PAUSE_MOST_MS)
  }

  end(): void {
    this.#pauses = 0
    this.#since = undefined
    this.pause.reset()
  }

  /** The error for a time-out during the outage. Undefined if the actor could be reached, and was only too slow. */
  error(target: Target, executed: Executed): Error | undefined {
    if (this.why === undefined || this.#since === undefined) return undefined
    return unavailable(target, this.why, this.#clock.now() - this.#since, executed)
  }
}

const MOST_KNOWN = 1000

type CallSignature = { readonly target: Target; readonly method: string; readonly args: Uint8Array }

interface GivenUp {
  readonly argsDigest: string
  /** The last host to which the call was sent. */
  readonly host: BootId
}

const nameOf = ({ target, method }: CallSignature): string => `${target.key}.${method}`

/**
 * Remembers the calls that their callers gave up. Such a call may have crashed its host, and would crash the next host if the app
 * made it again. So the next equal call reports the lost host, and gets a poison check (activation/poison/poison-checks.ts).
 */
export class Unanswered {
  readonly #mesh: MeshHandle
  /** By actor and method: the last call that was given up. */
  readonly #calls = new BoundedMap<GivenUp>(MOST_KNOWN)

  constructor(mesh: MeshHandle) {
    this.#mesh = mesh
  }

  /** 1 if an equal call was given up at a host that is no longer live, else 0. */
  lostWith(call: CallSignature): number {
    const host = this.#find(call)?.host
    return host === undefined || this.#mesh.registry?.boots.get(host)?.status === 'live' ? 0 : 1
  }

  /** `host`: where the call was when its caller gave it up. Undefined if the call was answered, or never sent. */
  ended(call: CallSignature, host: BootId | undefined): void {
    if (host !== undefined) this.#calls.add(nameOf(call), { argsDigest: digestOf(call.args), host })
    else if (this.#find(call) !== undefined) this.#calls.delete(nameOf(call))
  }

  /** Runs twice for every call, so it hashes the arguments only if a call of the same method was given up. */
  #find(call: CallSignature): GivenUp | undefined {
    const known = this.#calls.size === 0 ? undefined : this.#calls.get(nameOf(call))
    return known !== undefined && known.argsDigest === digestOf(call.args) ? known : undefined
  }
}

export const digestOf = (args: Uint8Array): string => hash('sha256', args).slice(0, 16)
