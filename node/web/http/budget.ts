// What one user may cost a gateway, over all connections and transports (ADR 0058). Most costs are known only afterwards.
// So they are always paid, and a user in debt begins nothing new.
//
// - [answers-are-reserved] A request waits until there is room for the largest answer that its method has given.
//   Otherwise a few bytes could order gigabytes before the first of them is paid.
// - [savings-are-paced] Saved-up time is spent with pauses. Otherwise a user within the budget could take the event loop
//   for half a second in a row. This is the peak rate beside the committed one, as in RFC 2698. It delays, and never refuses.
// - [watches-pay-apart] Other users cause the costs of a watch. These can end watches, but never keep a user from calling.

import { TokenBucket } from 'limiter'
import { Fifo } from '../../scheduling/fifo.ts'
import type { UserBudget } from './options.ts'
import { RequestRefused } from './problems.ts'

const KIB = 1024

/** What counts as held for each of these, besides its data. So by default, one user has under 4% of an actor's watches. */
export const BYTES_OF = {
  connection: 64 * KIB,
  watch: 32 * KIB,
  request: 16 * KIB,
  chunk: 256,
  name: 256,
} as const

/** What is reserved for an answer: at least, and before a method's first one. */
export const ANSWER_BYTES = { least: 256 * KIB, unknown: 512 * KIB } as const

/** Up to which share of `heldBytes` each goes on. What is under way is dropped last, because its work is done. */
const SHARES = { watch: 0.75, request: 1, underWay: 2 } as const
const RESERVED_SHARE = 0.25
/** A call may wait for a later one, which must get its turn. */
const RESERVED_MS = 250
/** Less than the time for a `hello`, which may be the next message. */
const TURN_MS = 5000
/** The peak rate in multiples of `callMsPerSecond`, and how many seconds of it may be spent at once, or be owed. */
const PEAK = { times: 6, burstSeconds: 0.1, debtSeconds: 0.5 } as const
/** Reading the processor time is a system call that costs more than most work. So a reading serves all users this long. */
const CPU_READING_MS = 1

let cpuReading = { at: performance.now(), usage: process.cpuUsage() }

function recentCpuUsage(): NodeJS.CpuUsage {
  const at = performance.now()
  if (Math.abs(at - cpuReading.at) > CPU_READING_MS) cpuReading = { at, usage: process.cpuUsage() }
  return cpuReading.usage
}

const beyond = (limit: keyof UserBudget, waitMs = 0): RequestRefused =>
  new RequestRefused('TOO_MANY_REQUESTS', `You have used up your budget of ${limit}.`, {
    retryAfter: Math.max(1, Math.ceil(waitMs / 1000)),
  })

function fullBucket(
  bucketSize: number,
  tokensPerInterval: number,
  interval: 'second' | 'minute',
): TokenBucket {
  const bucket = new TokenBucket({ bucketSize, tokensPerInterval, interval })
  bucket.content = bucketSize
  return bucket
}

/** A token bucket that begins full, and can be in debt. */
class Rate {
  readonly #name: keyof UserBudget
  readonly #bucket: TokenBucket

  /** It saves up the tokens of so many `intervals`. */
  constructor(
    limits: UserBudget,
    name: keyof UserBudget,
    intervals: number,
    interval: 'second' | 'minute' = 'second',
  ) {
    this.#name = name
    this.#bucket = fullBucket(intervals * limits[name], limits[name], interval)
  }

  get isFull(): boolean {
    return this.waitMs(this.#bucket.bucketSize) === 0
  }

  get isLow(): boolean {
    return this.waitMs(this.#bucket.bucketSize * 0.75) > 0
  }

  waitMs(tokens = 0): number {
    return this.#bucket.getWaitTime(tokens)
  }

  refusal(tokens = 0): RequestRefused {
    return beyond(this.#name, this.waitMs(tokens))
  }

  check(tokens = 0): void {
    if (this.waitMs(tokens) > 0) throw this.refusal(tokens)
  }

  pay(tokens: number): void {
    this.#bucket.drip()
    this.#bucket.content -= tokens
  }

  /** Pays a time that a host has measured by its clock. Its process may have been paused, which must not cost minutes. */
  readonly payHost = (ms: number): void => this.pay(Math.min(ms, this.#bucket.bucketSize))

  /** Pays the milliseconds of `work`. The clock also counts other processes, and the processor time other threads. */
  time<Result>(work: () => Result): Result {
    const [used, since] = [recentCpuUsage(), performance.now()]
    try {
      return work()
    } finally {
      const ms = performance.now() - since
      const spent = ms > CPU_READING_MS ? process.cpuUsage(used) : undefined
      this.pay(spent ? Math.min(ms, (spent.user + spent.system) / 1000) : ms)
    }
  }
}

/** [savings-are-paced] */
class PacedRate extends Rate {
  readonly #peak: TokenBucket

  constructor(limits: UserBudget, name: keyof UserBudget, seconds: number) {
    super(limits, name, seconds)
    const perSecond = PEAK.times * limits[name]
    this.#peak = fullBucket(PEAK.burstSeconds * perSecond, perSecond, 'second')
  }

  /** Until more may be spent. */
  get pauseMs(): number {
    return this.#peak.getWaitTime(0)
  }

  override pay(tokens: number): void {
    super.pay(tokens)
    const peak = this.#peak
    peak.drip()
    peak.content = Math.max(peak.content - tokens, -PEAK.debtSeconds * peak.tokensPerInterval)
  }
}

/** Bytes that count until they are set to 0. */
export type Holding = (bytes: number) => void

interface Turn {
  /** `value`: the first one of a watch. */
  readonly needs: 'request' | 'answer' | 'value' | 'time'
  readonly until: number
  readonly run: () => void
  readonly refuse: (why: RequestRefused) => void
}

export class Budget {
  readonly requests: Rate
  readonly bytes: Rate
  readonly callMs: PacedRate
  /** [watches-pay-apart] */
  readonly watchMs: Rate
  readonly newActors: Rate
  readonly #heldBytes: number
  readonly #turns = new Fifo<Turn>()
  #timer: NodeJS.Timeout | undefined
  #held = 0
  #reserved = 0

  constructor(limits: UserBudget) {
    this.#heldBytes = limits.heldBytes
    this.requests = new Rate(limits, 'requestsPerSecond', 5)
    this.bytes = new Rate(limits, 'bytesPerSecond', 5)
    // Times save up more, because a garbage collection counts for whoever it interrupts.
    this.callMs = new PacedRate(limits, 'callMsPerSecond', 20)
    this.watchMs = new Rate(limits, 'watchMsPerSecond', 20)
    this.newActors = new Rate(limits, 'newActorsPerMinute', 1, 'minute')
  }

  /** Whether a new budget would be the same. */
  get isUnused(): boolean {
    const rates = [this.requests, this.bytes, this.callMs, this.watchMs, this.newActors]
    return this.#held === 0 && rates.every(({ isFull }) => isFull)
  }

  /** Throws RequestRefused unless the user can afford another request. */
  check(): void {
    this.#deepest.check()
    this.requests.check(1)
    this.checkRoom('request')
  }

  checkRoom(what: keyof typeof SHARES): void {
    if (this.#held > this.#heldBytes * SHARES[what]) throw beyond('heldBytes')
  }

  /** For a result that has arrived. That of a write is dropped only to save memory, because it may be the only one. */
  checkAnswer(isRead: boolean): void {
    this.checkRoom('underWay')
    if (isRead && this.bytes.waitMs() > TURN_MS) throw this.bytes.refusal()
  }

  hold(first: number): Holding {
    let held = 0
    const holding: Holding = (bytes) => {
      this.#held += bytes - held
      held = bytes
    }
    holding(first)
    return holding
  }

  /** [answers-are-reserved]. Returns the function to call when the answer is paid. */
  reserve(bytes: number): () => void {
    let reserved = bytes
    const release = (): void => {
      clearTimeout(timer)
      this.#reserved -= reserved
      reserved = 0
      if (this.#turns.size > 0) queueMicrotask(this.#advance)
    }
    const timer = setTimeout(release, RESERVED_MS)
    this.#reserved += bytes
    return release
  }

  /** Runs `work` after all that came before, once there is no debt. Rejects with RequestRefused if that takes seconds. */
  inTurn<Result>(needs: Turn['needs'], work: () => Result | Promise<Result>): Promise<Result> {
    return new Promise((resolve, refuse) => {
      const run = (): void => resolve((async () => work())())
      this.#turns.push({ needs, until: performance.now() + TURN_MS, run, refuse })
      if (this.#turns.size === 1) this.#advance()
    })
  }

  /** For work that is under way, and so cannot wait behind the turns. It begins at once unless a pause is due. */
  async paced<Result>(work: () => Result): Promise<Result> {
    const until = performance.now() + TURN_MS
    while (this.callMs.pauseMs > 0 && performance.now() < until)
      await new Promise((resume) => setTimeout(resume, this.callMs.pauseMs))
    return work()
  }

  get #deepest(): Rate {
    return this.bytes.waitMs() > this.callMs.waitMs() ? this.bytes : this.callMs
  }

  readonly #advance = (): void => {
    for (let turn = this.#turns.first; turn !== undefined; turn = this.#turns.first) {
      clearTimeout(this.#timer)
      const obstacle = this.#obstacleOf(turn)
      const leftMs = turn.until - performance.now()
      const waitMs = obstacle?.waitMs(1) ?? this.callMs.pauseMs
      if (leftMs > 0 && (obstacle !== undefined || waitMs > 0)) {
        this.#timer = setTimeout(this.#advance, Math.min(waitMs, leftMs))
        return
      }
      this.#turns.shift()
      if (obstacle === undefined) turn.run()
      else turn.refuse(obstacle.refusal())
    }
  }

  #obstacleOf({ needs }: Turn): Pick<Rate, 'waitMs' | 'refusal'> | undefined {
    const deepest = this.#deepest
    if (deepest.waitMs() > 0) return deepest
    if (needs === 'request' && this.requests.waitMs(1) > 0) return this.requests
    if (needs === 'request' || needs === 'time' || this.#reserved === 0) return undefined
    // Who is short of time gets one answer after the other. Many at once would stall their host, and then be paid off.
    const isShort = this.callMs.isLow || (needs === 'value' && this.watchMs.isLow)
    if (!isShort && this.#reserved < this.#heldBytes * RESERVED_SHARE) return undefined
    return { waitMs: () => RESERVED_MS, refusal: () => beyond('heldBytes') }
  }
}
