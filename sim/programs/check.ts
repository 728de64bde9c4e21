// Runs a program, and says what is wrong with its outcome: the findings of the oracle, and whatever else no correct mesh does.

import { setImmediate } from 'node:timers/promises'
import { Evidence } from './evidence.ts'
import { type Excuses, type Finding, type Verdict, verdictOf } from './excuses.ts'
import { judgeNotes } from './oracle.ts'
import { type Outcome, play } from './play.ts'
import type { Program } from './program.ts'
import { judgeRepeats } from './repeats.ts'
import { judgeSends } from './sends.ts'
import { shrink } from './shrink.ts'

export interface Checked extends Verdict {
  readonly program: Program
  /** Undefined if the program has not come to its end. */
  readonly outcome: Outcome | undefined
  readonly log: readonly string[]
}

const BROKEN_RULE = /invariant|bug in/i

/** The kind is the text without its IDs and numbers, so that it stays the same while a program shrinks. */
const findingOf = (text: string): Finding => ({
  kind: text
    .split('\n', 1)[0]!
    .replace(/\S*\d\S*/g, '…')
    .slice(0, 100),
  about: text,
})

/** The codes of all errors that the program has met. */
function errorsOf({ told, states, archived, letters }: Outcome): string[] {
  const notes = [...states.values()].map(({ notes }) => notes)
  const seen = JSON.stringify([[...told.values()], notes, archived]).matchAll(/"error":"([^"]*)"/g)
  const codes = [...seen].map(([, code]) => code!)
  return [...new Set([...codes, ...letters.map(({ code }) => `a dead letter with ${code}`)])]
}

/** A tame program must not even meet an error. */
function judgeErrors({ outcome }: Evidence, excuses: Excuses): Finding[] {
  const errors = (outcome.program.isTame ? errorsOf(outcome) : []).filter(
    (code) => !excuses.allow('closed connection', code.startsWith('closed')),
  )
  // Even a tame program can deadlock. Then the fault is not to blame.
  const isDeadlock = errors.some((error) => error.endsWith('REENTRANT_CALL'))
  return errors.length === 0 || excuses.allow('deadlock', isDeadlock)
    ? []
    : [findingOf(`a correct program fails: ${errors[0]}`)]
}

export function judge(outcome: Outcome): Verdict {
  const evidence = new Evidence(outcome)
  return verdictOf((excuses) =>
    [judgeNotes, judgeSends, judgeRepeats, judgeErrors].flatMap((each) => each(evidence, excuses)),
  )
}

export async function check(program: Program): Promise<Checked> {
  const troubles: string[] = []
  const log: string[] = []
  const unhandled = (error: unknown): void => void troubles.push(`nobody has handled ${error}`)
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0 // Errors are stored and sent with their stacks, so a run would depend on its folder.
  process.on('unhandledRejection', unhandled)
  const outcome = await play(program, log).catch(
    (error: unknown) => void troubles.push(`the run has failed: ${error}`),
  )
  await setImmediate() // Only now does Node.js report the rejections.
  process.off('unhandledRejection', unhandled)
  Error.stackTraceLimit = stackTraceLimit
  if (!outcome) return { program, log, outcome: undefined, findings: troubles.map(findingOf), excuses: [] }
  troubles.push(...outcome.troubles, ...log.filter((line) => BROKEN_RULE.test(line)))
  const hasExpired =
    outcome.world.hasExpiredCall || outcome.letters.some(({ code }) => code === 'CALL_EXPIRED')
  if (hasExpired && outcome.faults.struck.length === 0) troubles.push('work has expired without a fault')
  const { findings, excuses } = judge(outcome)
  return {
    program,
    log,
    outcome,
    findings: [...troubles.map(findingOf), ...findings],
    excuses,
  }
}

/** The smallest form of a failed program that still has its first kind of finding. */
export async function shrunk({ program, findings }: Checked): Promise<Checked> {
  const hasSameKind = async (candidate: Program): Promise<boolean> =>
    (await check(candidate)).findings.some(({ kind }) => kind === findings[0]?.kind)
  return check(await shrink(program, hasSameKind))
}
