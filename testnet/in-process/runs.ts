// Knows which methods of a test mesh are running, and whether they wait for the mesh or for something outside of it.

import type { Standstill } from '../../node/kernel/call/trail-standstill.ts'
import type { Invocation, MethodOutcome } from '../../node/kernel/execute/executor.ts'
import { LocalExecutor, type LocalExecutorInit } from '../../node/kernel/execute/local-executor.ts'
import { isReserved } from '../../node/kernel/type/reserved.ts'
import { WatchReading } from '../../node/modules/watches/index.ts'
import { privateFields } from './private-fields.ts'

/** A method or a hook that has not returned. */
export interface UnfinishedRun {
  readonly work: Invocation
  /** On the clock of {@link realMs}. */
  readonly since: number
}

/** Fake timers replace `performance` and `process.hrtime`, but not this. */
export const realMs = (): number => process.uptime() * 1000

/** Where an executor reports. */
export interface Runs {
  readonly running: Set<UnfinishedRun>
  /** Code of an actor is about to run, or has run. */
  stirred(): void
  /** The method of `work` has returned a checkpoint so many times in one call. */
  beginsAgain(work: Invocation, times: number): void
}

export function waitsOutside({ work }: UnfinishedRun): boolean {
  const { waits, interceptor } = work.scope
  if (interceptor instanceof WatchReading) return interceptor.waiting === 0
  return waits === undefined || (waits.calls !== undefined && waits.actors.length === 0)
}

export const standstillsOf = ({ work }: UnfinishedRun): readonly Standstill[] =>
  work.scope.calls?.standstills ?? []

/** The mesh's own actors wait for nothing but its clock. */
export const executorFor = (init: LocalExecutorInit, runs: Runs): LocalExecutor =>
  isReserved(init.info.name) ? new LocalExecutor(init) : new ReportingExecutor(init, runs)

class ReportingExecutor extends LocalExecutor {
  readonly #runs: Runs
  /** Each function reports the end of one run. */
  readonly #open = new Set<() => void>()
  /** How many writes in a row have ended with a checkpoint. No other write comes between those of one call. */
  #checkpoints = 0

  constructor(init: LocalExecutorInit, runs: Runs) {
    runs.stirred()
    super({ ...init, privateFields })
    this.#runs = runs
  }

  override run(work: Invocation): MethodOutcome | Promise<MethodOutcome> {
    this.#runs.stirred()
    const outcome = super.run(work)
    if (work.scope.mayCheckpoint) void Promise.resolve(outcome).then((done) => this.#count(work, done))
    // The method of a workflow waits only for the mesh.
    return outcome instanceof Promise && !work.scope.supervisor?.isLasting
      ? this.#during(work, outcome)
      : outcome
  }

  /** The methods of a crashed peer continue in this process, but nobody waits for them. */
  override end(): void {
    super.end()
    for (const takeBack of this.#open) takeBack()
  }

  #count(work: Invocation, outcome: MethodOutcome): void {
    this.#checkpoints = 'result' in outcome && outcome.checkpoint ? this.#checkpoints + 1 : 0
    if (this.#checkpoints > 0) this.#runs.beginsAgain(work, this.#checkpoints)
  }

  #during<T>(work: Invocation, result: Promise<T>): Promise<T> {
    const takeBack = this.#report({ work, since: realMs() })
    if (work.kind === 'stateless') work.scope.cancellation.listen(takeBack) // Nobody waits for an aborted step.
    return result.finally(takeBack)
  }

  #report(run: UnfinishedRun): () => void {
    const takeBack = (): void => {
      this.#runs.running.delete(run)
      if (this.#open.delete(takeBack)) this.#runs.stirred()
    }
    this.#runs.running.add(run)
    this.#open.add(takeBack)
    return takeBack
  }
}
