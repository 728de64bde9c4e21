// Runs fuzzer.ts in a process of its own, and adds up what it reports. If that process hangs or dies, its last input
// is a finding, and a new process goes on without that target.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Fault } from './judge.ts'

export interface CampaignOptions {
  /** The URL of a module that exports `targets`. */
  readonly module?: string
  /** The same seed gives the same inputs. */
  readonly seed: number
  /** The campaign ends after this time or after so many rounds, whichever comes first. */
  readonly forMs?: number
  readonly rounds?: number
  readonly only?: readonly string[]
  /** An execution that takes this many seconds hangs. */
  readonly hangSeconds?: number
  /** Ends the campaign early. */
  readonly signal?: AbortSignal
}

export interface Job {
  readonly module: string
  readonly seed: number
  readonly untilMs: number | undefined
  readonly rounds: number | undefined
  /** Empty: all targets. */
  readonly only: readonly string[]
  readonly without: readonly string[]
  readonly directory: string
}

/** `input` is in base64. */
export type Finding = Fault & { readonly target: string; readonly input: string }

/** `executions`: since the last report. `processorMs`: of the whole process. */
export type News =
  | {
      readonly target: string
      readonly executions: number
      readonly branches: number
      readonly processorMs: number
    }
  | { readonly finding: Finding }
  | { readonly isDone: true }

export class Campaign {
  readonly targets = new Map<string, { readonly executions: number; readonly branches: number }>()
  processorMs = 0
  readonly #findings = new Map<string, Finding>()
  readonly #options: CampaignOptions
  readonly #onFinding: (finding: Finding) => void

  /** `onFinding` hears of each fault once. */
  constructor(options: CampaignOptions, onFinding: (finding: Finding) => void = () => {}) {
    this.#options = options
    this.#onFinding = onFinding
  }

  /** Each with the smallest input that showed it. */
  get findings(): readonly Finding[] {
    return [...this.#findings.values()]
  }

  /** Rejects if the fuzzer cannot start. */
  async run(): Promise<this> {
    const { module = import.meta.resolve('./targets.ts'), seed, forMs, rounds, only = [] } = this.#options
    const untilMs = forMs === undefined ? undefined : Date.now() + forMs
    for (const without: string[] = []; ;) {
      const directory = mkdtempSync(join(tmpdir(), 'fuzz-'))
      const job = { module, seed: seed + without.length, untilMs, rounds, only, without, directory }
      const fatal = await this.#fuzz(job).finally(() => rmSync(directory, { recursive: true }))
      if (fatal === undefined) return this
      this.#found(fatal)
      without.push(fatal.target)
    }
  }

  /** Resolves with the finding that ended the process, if there is one. */
  async #fuzz(job: Job): Promise<Finding | undefined> {
    const { signal, hangSeconds = 60 } = this.#options
    const child = fork(new URL('fuzzer.ts', import.meta.url), [JSON.stringify(job)], {
      execArgv: [
        `--import=${import.meta.resolve('./coverage.ts')}`,
        '--expose-gc',
        // Otherwise the buffers of one run are freed during the next, and hide the memory that it takes.
        '--no-concurrent-array-buffer-sweeping',
        '--max-old-space-size=1024',
      ],
      // The targets make their files there. Without options, tests load the same files of libraries as a run by hand.
      env: { ...process.env, TMPDIR: job.directory },
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    })
    let errors = ''
    child.stderr!.on('data', (text) => {
      errors = (errors + text).slice(-4000)
    })
    const earlierMs = this.processorMs
    let isDone = false
    child.on('message', (news: News) => {
      if ('finding' in news) this.#found(news.finding)
      else if ('isDone' in news) isDone = true
      else {
        const executions = (this.targets.get(news.target)?.executions ?? 0) + news.executions
        this.targets.set(news.target, { executions, branches: news.branches })
        this.processorMs = earlierMs + news.processorMs
      }
    })
    // It counts its own turns, not the time: a machine that was asleep shows no hang.
    let last: number | undefined
    let seconds = 0
    const watch = setInterval(() => {
      const execution = presentIn(job.directory)?.execution
      seconds = execution !== undefined && execution === last ? seconds + 1 : 0
      last = execution
      if (seconds >= hangSeconds) child.kill('SIGKILL')
    }, 1000)
    const stop = (): unknown => child.kill('SIGTERM')
    signal?.addEventListener('abort', stop)
    if (signal?.aborted) stop()
    const [, killedBy] = (await once(child, 'close')) as [number | null, string | null]
    signal?.removeEventListener('abort', stop)
    clearInterval(watch)
    if (isDone || killedBy === 'SIGTERM' || killedBy === 'SIGINT') return undefined
    const present = presentIn(job.directory)
    if (present === undefined) throw new Error(`the fuzzer did not start: ${errors.trim()}`)
    const { target, input } = present
    return seconds >= hangSeconds
      ? { kind: 'hang', detail: `no end after ${hangSeconds} s`, target, input }
      : { kind: 'crash', detail: errors.trim() || `ended by ${killedBy}`, target, input }
  }

  #found(finding: Finding): void {
    const key = `${finding.target} ${finding.kind} ${finding.place}`
    if (!this.#findings.has(key)) this.#onFinding(finding)
    this.#findings.set(key, finding)
  }
}

/** The execution that runs, or ran last. Undefined before the first. */
function presentIn(directory: string): { execution: number; target: string; input: string } | undefined {
  const path = join(directory, 'present')
  const bytes = existsSync(path) ? readFileSync(path) : Buffer.alloc(0)
  const start = bytes.indexOf('\n') + 1
  if (start === 0) return undefined
  const [execution, target, length] = bytes.toString('latin1', 0, start).split(' ')
  return {
    execution: Number(execution),
    target: target!,
    input: bytes.toString('base64', start, start + Number(length)),
  }
}
