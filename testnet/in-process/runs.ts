// Knows which methods of a test mesh are running, and whether they wait for the mesh or for something outside of it.

import type { Invocation, MethodOutcome } from '../../node/kernel/execute/executor.ts'
import { LocalExecutor, type LocalExecutorInit } from '../../node/kernel/execute/local-executor.ts'
import { isReserved } from '../../node/kernel/type/reserved.ts'
import { WatchReading } from '../../node/modules/watches/index.ts'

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
}

export function waitsOutside({ work }: UnfinishedRun): boolean {
  const { waits, interceptor } = work.scope
  if (interceptor instanceof WatchReading) return interceptor.waiting === 0
  return waits === undefined || (waits.calls !== undefined && waits.actors.length === 0)
}

/** Hears of each run before it begins. Returns what to call if the run ends with a result, on a host that is alive. */
export type OnRun = (work: Invocation) => (() => void) | undefined

/** The mesh's own actors wait for nothing but its clock. */
export const executorFor = (init: LocalExecutorInit, runs: Runs, onRun: OnRun | undefined): LocalExecutor =>
  isReserved(init.info.name) ? new LocalExecutor(init) : new ReportingExecutor(init, runs, onRun)

class ReportingExecutor extends LocalExecutor {
  readonly #runs: Runs
  #onRun: OnRun | undefined
  /** Each function reports the end of one run. */
  readonly #open = new Set<() => void>()

  constructor(init: LocalExecutorInit, runs: Runs, onRun: OnRun | undefined) {
    runs.stirred()
    super(init)
    this.#runs = runs
    this.#onRun = onRun
  }

  override run(work: Invocation): MethodOutcome | Promise<MethodOutcome> {
    this.#runs.stirred()
    const returned = this.#onRun?.(work)
    const outcome = super.run(work)
    if (returned) void Promise.resolve(outcome).then((done) => 'result' in done && this.#onRun && returned())
    // The method of a workflow waits only for the mesh.
    return outcome instanceof Promise && !work.scope.supervisor?.isLasting
      ? this.#during(work, outcome)
      : outcome
  }

  /** The methods of a crashed peer continue in this process, but nobody waits for them. */
  override end(): void {
    super.end()
    this.#onRun = undefined
    for (const takeBack of this.#open) takeBack()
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
