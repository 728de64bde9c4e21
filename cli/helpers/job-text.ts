// The jobs of pools as people read them: a progress bar, failed inputs, and what to do next.

import type { PoolProgress } from '../../node/api/pools.ts'
import type { AnswerOf } from '../../node/ops/control/routes.ts'
import { advised, type NextStep, stepsText } from './advice.ts'
import type { CommandRun } from './command.ts'
import { count, duration, wrap } from './output.ts'

export type FailedInput = AnswerOf<'POST /v1/pools/failures'>[number]

const BAR_CELLS = 20
/** Without a terminal, a changed progress gets another line after this time. */
const PLAIN_EVERY_MS = 5000
/** The rate is that of this much time, so that it forgets the start of the workers, and an outage. */
const RATE_OVER_MS = 30_000
const ERASE_LINE = '\r\u001b[K'
/** A line that the terminal has wrapped could not be erased. */
const WRAPPING = { off: '\u001b[?7l', on: '\u001b[?7h' }

const STEPS = {
  '': 'follows its progress',
  '--results': 'writes its results',
  '--take': 'writes its results, and makes room for more',
  '--failed': 'lists the failed inputs',
  '--retry': 'tries the failed inputs again',
  '--skip': 'gives the failed inputs up',
  '--cancel': 'cancels it',
}

export const stepsFor = (run: CommandRun, name: string, ...flags: (keyof typeof STEPS)[]): NextStep[] =>
  flags.map((flag) => [advised(run, `pool ${flag}`.trim(), name), STEPS[flag]])

const WAITS = {
  inputs: 'needs inputs',
  reader: 'needs a reader',
  failures: 'too many failures',
  workers: 'needs workers',
}

export const statusText = ({ status, waitsFor }: PoolProgress): string =>
  waitsFor ? WAITS[waitsFor] : status

/** `1200+` while more inputs are to come. */
export const totalText = ({ total, hasAllInputs, status }: PoolProgress): string =>
  `${total}${hasAllInputs || status !== 'running' ? '' : '+'}`

const countsText = (progress: PoolProgress): string =>
  `${progress.done} of ${totalText(progress)} done${progress.failed > 0 ? `, ${progress.failed} failed` : ''}`

export const elapsedText = ({ startedAt, endedAt = Date.now() }: PoolProgress): string =>
  duration(Math.max(0, endedAt - startedAt))

/** The message of the error names the worker and the input. */
export const failureText = ({ error, repeats }: FailedInput): string =>
  wrap(`${error.name}: ${error.message}`, '  ', '') +
  (repeats ? wrap(`A retry needs --force, because it repeats ${repeats.join(', ')}`, '  ') : '')

export const waitText = ({ why }: PoolProgress): string =>
  why === undefined ? '' : wrap(`The job waits: ${why}`)

/** Shows a job's progress on stderr: as one line that is rewritten, or without a terminal as a line now and then. */
export class ProgressBar {
  readonly #run: CommandRun
  readonly #samples: { readonly at: number; readonly ended: number }[] = []
  #isOnScreen = false
  #plain = { at: Number.NEGATIVE_INFINITY, counts: '' }
  /** The reasons for a wait that have been explained. A slow reader would otherwise get a note for each page. */
  readonly #explained = new Set<string>()

  constructor(run: CommandRun) {
    this.#run = run
  }

  show(progress: PoolProgress): void {
    const { io } = this.#run
    if (this.#run.options().json) return
    const counts = countsText(progress)
    const line = `${counts}${this.#outlook(progress)}`
    if (io.isErrTty) {
      const cells = Math.floor((BAR_CELLS * (progress.done + progress.failed)) / Math.max(1, progress.total))
      io.steer(ERASE_LINE + WRAPPING.off, 'err')
      io.err(`${'█'.repeat(cells).padEnd(BAR_CELLS, '░')} ${line}`)
      io.steer(WRAPPING.on, 'err')
      this.#isOnScreen = true
    } else if (counts !== this.#plain.counts && performance.now() - this.#plain.at >= PLAIN_EVERY_MS) {
      this.#plain = { at: performance.now(), counts }
      io.err(`${line}\n`)
    }
  }

  /** Says once why the job waits, above the bar. */
  explain(progress: PoolProgress): void {
    const { name, waitsFor } = progress
    if (waitsFor === undefined || this.#explained.has(waitsFor) || this.#run.options().json) return
    this.#explained.add(waitsFor)
    this.erase()
    const steps = waitsFor === 'reader' ? stepsFor(this.#run, name, '--take') : []
    this.#run.io.err(waitText(progress) + stepsText(steps))
  }

  /** Call this before any other output. */
  erase(): void {
    if (this.#isOnScreen) this.#run.io.steer(ERASE_LINE, 'err')
    this.#isOnScreen = false
  }

  #outlook(progress: PoolProgress): string {
    const now = { at: performance.now(), ended: progress.done + progress.failed }
    this.#samples.push(now)
    while (now.at - this.#samples[0]!.at > RATE_OVER_MS) this.#samples.shift()
    const first = this.#samples[0]!
    if (progress.waitsFor !== undefined) return `, ${statusText(progress)}`
    if (now.ended <= first.ended) return `, ${progress.running} running`
    const perMs = (now.ended - first.ended) / (now.at - first.at)
    const left =
      progress.hasAllInputs && now.ended < progress.total
        ? `, about ${duration((progress.total - now.ended) / perMs)} left`
        : ''
    return `, ${Number((1000 * perMs).toPrecision(2))}/s${left}`
  }
}

/** `Embedder-1 has finished: 998 of 1000 done, 2 failed, in 3.2 s, on 3 workers`. */
export function summaryText(progress: PoolProgress): string {
  const { name, status, workers } = progress
  const state = { running: 'has not finished', finished: 'has finished', cancelled: 'is cancelled' }[status]
  return wrap(
    `${name} ${state}: ${countsText(progress)}, in ${elapsedText(progress)}, on ${count(workers, 'worker')}`,
  )
}
