// Live progress. On a terminal, a few lines are rewritten; elsewhere, each phase gets a plain line.

import type { PeerGlimpse } from '../../testnet/view.ts'
import type { Io } from './io.ts'
import { shortSeconds } from './testnet-text.ts'

const RATE_OVER_MS = 1_000
const BAR_CELLS = 30
/** The rewritten lines must fit on the screen. */
const MAX_BARS = 12

/** The content of the display at one moment. */
export interface LiveState {
  readonly phase: string
  readonly elapsedMs: number
  readonly acknowledged: number
  /** Short texts after the rate of calls. */
  readonly notes: readonly string[]
  /** Whole lines, above the peers. */
  readonly lines?: readonly string[]
  readonly peers: readonly PeerGlimpse[]
}

export class LiveLines {
  readonly #write: (text: string) => void
  readonly #steer: Io['steer'] | undefined
  readonly #plainEveryMs: number
  #shown = 0
  #phase = ''
  #plainAt = Number.NEGATIVE_INFINITY
  #mark = { at: 0, acknowledged: 0 }
  #perSecond = 0

  /** Without `steer`, no line is rewritten. Then a long phase gets another line after each `plainEveryMs`. */
  constructor(write: (text: string) => void, steer?: Io['steer'], plainEveryMs = Number.POSITIVE_INFINITY) {
    this.#plainEveryMs = plainEveryMs
    this.#write = write
    this.#steer = steer
  }

  show(progress: LiveState): void {
    // Later trials may have a new mesh, whose time and counts begin at zero.
    if (progress.elapsedMs < this.#mark.at) this.#mark = { at: 0, acknowledged: 0 }
    this.#measure(progress)
    if (this.#steer) this.#lines(progress)
    else this.#plain(progress)
  }

  end(): void {
    this.#erase()
  }

  #lines(progress: LiveState): void {
    if (progress.phase !== this.#phase) this.#leaveBehind(progress)
    const lines = [this.#summary(progress), ...(progress.lines ?? []), ...bars(progress)]
    this.#erase()
    this.#write(lines.map((line) => `${line}\n`).join(''))
    this.#shown = lines.length
  }

  #plain(progress: LiveState): void {
    const due = progress.elapsedMs - this.#plainAt >= this.#plainEveryMs
    if (progress.phase === this.#phase && !due) return
    this.#phase = progress.phase
    this.#plainAt = progress.elapsedMs
    this.#write(`${this.#summary(progress)}\n`)
  }

  /** Leaves one line on the screen for a finished phase. */
  #leaveBehind(progress: LiveState): void {
    this.#phase = progress.phase
    this.#erase()
    this.#write(`${shortSeconds(progress.elapsedMs)}  ${progress.phase}\n`)
  }

  #summary({ elapsedMs, phase, acknowledged, notes }: LiveState): string {
    if (!this.#steer && acknowledged === 0) return `${shortSeconds(elapsedMs)}  ${phase}`
    const parts = [`${acknowledged} calls acknowledged`, `${Math.round(this.#perSecond)}/s`, ...notes]
    return `${shortSeconds(elapsedMs)}  ${this.#steer ? '' : `${phase}: `}${parts.join(', ')}`
  }

  #measure({ elapsedMs, acknowledged }: LiveState): void {
    const over = elapsedMs - this.#mark.at
    if (over < RATE_OVER_MS) return
    this.#perSecond = ((acknowledged - this.#mark.acknowledged) / over) * 1000
    this.#mark = { at: elapsedMs, acknowledged }
  }

  #erase(): void {
    if (this.#shown > 0) this.#steer?.(`\u001b[${this.#shown}A\u001b[J`)
    this.#shown = 0
  }
}

function bars({ peers }: LiveState): readonly string[] {
  const most = Math.max(1, ...peers.map((peer) => peer.actors))
  const more = peers.length - MAX_BARS
  const lines = peers.slice(0, MAX_BARS).map((peer) => {
    const up = peer.process === 'running'
    const bar = '█'.repeat(Math.round((peer.actors / most) * BAR_CELLS))
    return `        ${peer.name.padEnd(8)} ${up ? `${bar} ${peer.actors}` : `× ${peer.process}`}${peer.head ? '  head' : ''}`
  })
  return more > 0 ? [...lines, `        and ${more} more`] : lines
}
