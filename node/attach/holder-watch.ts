// What a process knows of the health of its holder. All its calls pass through the holder, so if that stands still, they would
// only time out, with advice about their actors. The watch names the real cause, and forgets it at the holder's first sign of life.
//
//     the holder has its socket       any message on the channel; a quiet channel is pinged
//     it starts, or takes over        it touches `holder.info`

import { roughly } from '../ops/observe/lasting-warnings.ts'
import { isLocked, lastHolderOf, type NamedHolder } from '../peer/directory/holder-lock.ts'
import { realClock } from '../ports/real-world.ts'
import { Signal } from '../ports/timing.ts'
import type { Channel } from './channel.ts'
import { BEAT_MS, frozenAfterMs, Silence } from './silence.ts'

/** After this silence, the holder is named. Other machines call a peer busy about as soon. */
const NAMED_AFTER_MS = 1500

export class HolderWatch {
  readonly #dataDir: string
  readonly #frozenAfterMs: number
  readonly #silence = new Silence()
  readonly #frozen = new Signal(realClock)
  #timer: NodeJS.Timeout | undefined
  #channel: Channel | undefined
  #holder: NamedHolder | undefined
  /** Whether a message has come since the last look. */
  #hasHeard = false
  #isPinging = false

  constructor(dataDir: string, busyTimeoutMs: number) {
    this.#dataDir = dataDir
    this.#frozenAfterMs = frozenAfterMs(busyTimeoutMs)
  }

  /** The holder has had its whole `busyTimeoutMs` [slow-is-not-frozen]. */
  get isFrozen(): boolean {
    return this.#silence.ownMs >= this.#frozenAfterMs
  }

  /** Undefined while the holder answers, or there is none. */
  readonly whySilent = (): string | undefined => {
    const { watchedMs } = this.#silence
    if (watchedMs < NAMED_AFTER_MS) return undefined
    const pid = this.#holder?.pid
    const who =
      pid === undefined ? `the holder of ${this.#dataDir}` : `process ${pid}, which holds ${this.#dataDir},`
    const remedy = pid === undefined ? 'kill it' : `end it with "kill -9 ${pid}"`
    return `${who} is busy or frozen: it has not answered for ${roughly(watchedMs)}, and all calls on this machine wait for it. If it does not go on, ${remedy}, and another process takes over`
  }

  /** Settles like `work`, or with undefined once the holder counts as frozen. */
  unlessFrozen<Result>(work: Promise<Result>): Promise<Result | undefined> {
    return this.#frozen.unless(work)
  }

  /** This process does not hold the directory. */
  start(): void {
    this.#timer ??= setTimeout(() => this.#look(), BEAT_MS).unref()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#silence.end()
  }

  /** `channel` leads to another process, which has just accepted it. */
  follow(channel: Channel): void {
    const heard = (): void => {
      this.#hasHeard = true
      this.#silence.end()
    }
    this.#channel = channel
    channel.heard = heard
    void channel.closed.then(heard)
    heard()
  }

  async #look(): Promise<void> {
    const timer = this.#timer
    const isSilent = !this.#hasHeard && (await this.#isSilent())
    if (this.#timer !== timer) return
    if (isSilent && !this.#hasHeard) this.#silence.look(this.#holder?.pid)
    else this.#silence.end()
    this.#hasHeard = false
    if (this.isFrozen) this.#frozen.raise()
    timer?.refresh()
  }

  /** Whether there is a holder, and it has given no sign of life in the directory either. */
  async #isSilent(): Promise<boolean> {
    const channel = this.#channel?.isOpen ? this.#channel : undefined
    if (channel) void this.#ping(channel)
    const before = this.#holder
    this.#holder = await lastHolderOf(this.#dataDir)
    if (channel) return true
    if (this.#holder === undefined || this.#holder.touchedAt !== before?.touchedAt) return false
    return isLocked(this.#dataDir)
  }

  /** A holder that closes its peer sends nothing by itself. */
  async #ping(channel: Channel): Promise<void> {
    if (this.#isPinging) return
    this.#isPinging = true
    await channel.ask('ping', undefined).catch(() => {})
    this.#isPinging = false
  }
}
