// `mesh pool`: lists the jobs of pools, or follows one, reads its results and failures, and steers it.
//
// - [results-outlast-their-reading] Only `--take` lets a job forget results, and only those that stdout has accepted. A look at a job
//   must not take results from the app that has submitted it, and a broken pipe must lose none.

import { setTimeout as sleep } from 'node:timers/promises'
import { Option } from 'commander'
import type { PoolProgress } from '../node/api/pools.ts'
import type { ControlClient } from '../node/ops/control/client.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { type NextStep, stepsText } from './helpers/advice.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT, type ExitCode } from './helpers/exit-codes.ts'
import { waitFor } from './helpers/interrupts.ts'
import {
  elapsedText,
  type FailedInput,
  failureText,
  ProgressBar,
  statusText,
  stepsFor,
  summaryText,
  totalText,
  waitText,
} from './helpers/job-text.ts'
import { count, table, wrap } from './helpers/output.ts'

interface Job {
  readonly run: CommandRun
  readonly control: ControlClient
  readonly name: string
}

type Action = (job: Job) => Promise<ExitCode | undefined>

/** Each is a flag, with its help. */
const ACTIONS = {
  results: [
    'write its results as JSON lines, until it ends; exit with 1 if some are missing',
    (job) => writeResults(job, false),
  ],
  take: ['the same, but the job forgets what is written', (job) => writeResults(job, true)],
  failed: ['list its failed inputs, with worker and error', listFailures],
  retry: ['try its failed inputs again', retry],
  skip: ['give its failed inputs up', skip],
  cancel: ['drop its unfinished inputs; results and failures stay', cancel],
  remove: ['delete it, with its results', remove],
} as const satisfies Record<string, readonly [string, Action]>

type ActionName = keyof typeof ACTIONS
const ACTION_NAMES = Object.keys(ACTIONS) as readonly ActionName[]

interface Options extends CommonOptions, Partial<Record<ActionName, true>> {
  readonly force?: true
}

/** Between two looks at the progress. */
const LOOK_MS = 250
/** The failures that are shown at the end of a job. */
const FIRST_FAILURES = 3

export const poolCommand: CommandSpec = {
  usage: 'pool [job]',
  summary: 'List the jobs of pools, or follow and steer one.',
  details: `With the name of a job, this shows its progress until it ends, and exits with 1 if inputs have failed, or if it was cancelled. Ctrl-C ends only the wait. "mesh submit" starts a job, and "mesh jobs" is for cron jobs.

  mesh pool
  mesh pool march
  mesh pool march --results > vectors.jsonl

A line of the results has the "index" of its input, and its "value", with the tags of "mesh export". They come in any order. A job waits while too many of its results are unread, so read a large one with --take. After an interruption, --take goes on with the last page, so append with >>, and expect some indexes twice.`,
  destroys: true,
  options: (command) => {
    for (const name of ACTION_NAMES)
      command.addOption(
        new Option(`--${name}`, ACTIONS[name][0]).conflicts(ACTION_NAMES.filter((other) => other !== name)),
      )
    command.option('--force', 'with --retry: also inputs whose retry repeats writes')
  },
  async run(run) {
    const [name] = run.args as [string?]
    const options = run.options<Options>()
    const control = run.services.control(options.dataDir)
    const action = ACTION_NAMES.find((each) => options[each])
    if (options.force && action !== 'retry')
      throw new UsageError('--force is for --retry. Give both, or neither')
    if (name !== undefined) return (action ? ACTIONS[action][1] : follow)({ run, control, name })
    if (action) throw new UsageError(`--${action} needs the name of a job. "mesh pool" lists them`)
    const jobs = await control.send('POST /v1/pools/list')
    run.print(jobs, () => overview(jobs))
    await run.io.flushed()
    return undefined
  },
}

function overview(jobs: readonly PoolProgress[]): string {
  if (jobs.length === 0) return 'no pool has a job. "mesh submit" starts one\n'
  return table(
    jobs,
    [
      { title: 'job', value: ({ name }) => name },
      { title: 'workers', value: ({ type, workers }) => `${workers} × ${type}` },
      { title: 'status', value: statusText },
      { title: 'done', value: ({ done }) => done, align: 'right' },
      { title: 'failed', value: ({ failed }) => failed, align: 'right' },
      { title: 'inputs', value: totalText, align: 'right' },
      { title: 'time', value: elapsedText, align: 'right' },
    ],
    { isWide: true },
  )
}

/** Only an operator ends a wait for the failures, so a script must not wait with the job. */
const isOver = ({ status, waitsFor }: PoolProgress): boolean =>
  status !== 'running' || waitsFor === 'failures'

const exitCodeOf = ({ status, failed }: PoolProgress): ExitCode =>
  status === 'finished' && failed === 0 ? EXIT.ok : EXIT.failed

type Look = (progress: PoolProgress, bar: ProgressBar) => Promise<'stop' | 'again' | 'later'>

/** Shows the bar, and calls `look` with each progress. Resolves with the progress at which `look` has said `stop`. */
function showProgress({ run, control, name }: Job, look: Look): Promise<PoolProgress> {
  const bar = new ProgressBar(run)
  let isInterrupted = false
  const loop = async (): Promise<PoolProgress> => {
    for (;;) {
      const progress = await control.send('POST /v1/pools/progress', { name })
      const next = isInterrupted ? 'stop' : await look(progress, bar)
      if (next === 'stop' || isInterrupted) return progress
      bar.show(progress)
      if (next === 'later') await sleep(LOOK_MS)
    }
  }
  return waitFor(run, loop(), `${name} goes on`, ...stepsFor(run, name, '', '--cancel')).finally(() => {
    isInterrupted = true
    bar.erase()
  })
}

async function follow(job: Job): Promise<ExitCode> {
  const { run, name } = job
  const progress = await showProgress(job, async (now, bar) => {
    if (isOver(now)) return 'stop'
    bar.explain(now)
    return 'later'
  })
  const text = await endingText(job, progress, progress.unread > 0 ? stepsFor(run, name, '--results') : [])
  run.print(progress, () => text)
  return exitCodeOf(progress)
}

async function endingText(
  { run, control, name }: Job,
  progress: PoolProgress,
  steps: readonly NextStep[],
): Promise<string> {
  const summary = summaryText(progress) + waitText(progress)
  const first =
    progress.failed > 0 ? await control.send('POST /v1/pools/failures', { name, limit: FIRST_FAILURES }) : []
  if (first.length === 0) return summary + stepsText(steps) // Skipped inputs count as failed, but are not kept.
  const mends = progress.status === 'cancelled' ? [] : stepsFor(run, name, '--retry', '--skip')
  return (
    summary +
    first.map(failureText).join('') +
    stepsText([...stepsFor(run, name, '--failed'), ...mends, ...steps])
  )
}

async function writeResults(job: Job, isTaking: boolean): Promise<ExitCode> {
  const { run, control, name } = job
  let after: string | undefined
  let written = 0
  // The progress is read before the page. So an empty page after the job's end means that no result is missing.
  const progress = await showProgress(job, async (now, bar) => {
    const { results, cursor } = await control.send('POST /v1/pools/page', { name, after })
    if (results.length === 0) {
      if (isOver(now) || (now.waitsFor === 'reader' && !isTaking)) return 'stop'
      if (now.waitsFor !== 'reader') bar.explain(now)
      return 'later'
    }
    if (run.io.isTty) bar.erase()
    run.io.out(results.map((result) => `${JSON.stringify(result)}\n`).join(''))
    await run.io.flushed() // [results-outlast-their-reading]
    if (isTaking) await control.send('POST /v1/pools/release', { name, cursor })
    after = cursor
    written += results.length
    return 'again'
  }).catch((error: unknown) => {
    const hasBegun = written > 0 && error instanceof ControlError
    throw hasBegun ? new ControlError({ ...error.wire, executed: 'unknown' }) : error
  })
  const taken = progress.done - written
  const missing =
    taken > 0 ? wrap(`${count(taken, 'result was', 'results were')} taken before, and not written now`) : ''
  const steps = progress.waitsFor === 'reader' ? stepsFor(run, name, '--take') : []
  if (!run.options().json) run.io.err(missing + (await endingText(job, progress, steps)))
  // A --take that goes on after an interruption has written the others itself.
  return taken > 0 && !isTaking ? EXIT.failed : exitCodeOf(progress)
}

async function listFailures({ run, control, name }: Job): Promise<undefined> {
  const failures: FailedInput[] = []
  for (;;) {
    const page = await control.send('POST /v1/pools/failures', { name, after: failures.at(-1)?.index })
    if (page.length === 0) break
    failures.push(...page)
  }
  run.print(failures, () => failures.map(failureText).join('') || wrap(`${name} keeps no failed input`))
  await run.io.flushed()
  return undefined
}

async function retry({ run, control, name }: Job): Promise<ExitCode> {
  const outcome = await control.send('POST /v1/pools/retry', { name, force: run.options<Options>().force })
  const { retried, refused } = outcome
  const left = `${refused.length} stay, because a retry would repeat their writes. --force retries those too`
  run.print(
    outcome,
    () =>
      wrap(`${name} tries ${count(retried, 'input')} again${refused.length > 0 ? `. ${left}` : ''}`) +
      stepsText(stepsFor(run, name, refused.length > 0 ? '--failed' : '')),
  )
  return refused.length > 0 ? EXIT.failed : EXIT.ok
}

async function skip({ run, control, name }: Job): Promise<undefined> {
  const { failed } = await control.send('POST /v1/pools/progress', { name })
  if (failed > 0) await confirm(run, `deletes the failed inputs of ${name}, which then never get a result`)
  await control.send('POST /v1/pools/skip', { name })
  run.print({ skipped: name }, () => wrap(`${name} has given its failed inputs up`))
  return undefined
}

async function cancel({ run, control, name }: Job): Promise<undefined> {
  await control.send('POST /v1/pools/cancel', { name })
  const progress = await control.send('POST /v1/pools/progress', { name }) // The job may have finished before.
  run.print(progress, () => summaryText(progress))
  return undefined
}

async function remove({ run, control, name }: Job): Promise<undefined> {
  const { unread } = await control.send('POST /v1/pools/progress', { name })
  await confirm(run, `deletes the job ${name} with its inputs and ${count(unread, 'result')}`)
  await control.send('POST /v1/pools/remove', { name })
  run.print({ removed: name }, () => wrap(`${name} is removed`))
  return undefined
}
