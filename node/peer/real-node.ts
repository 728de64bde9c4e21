// A running peer in a real process: that of a data directory (node.ts), or that of an attached process (attached-node.ts).
// Apps reach either through attach/process-node.ts.

import type { DeactivateReason } from '../api/actor.ts'
import type { MachineWarnings } from '../ops/observe/machine-warnings.ts'
import type { MetricsCollector } from '../ops/observe/metrics.ts'
import { Readiness } from '../ops/observe/readiness.ts'
import type { Warnings } from '../ops/observe/warnings.ts'
import { realClock } from '../ports/real-world.ts'
import type { Runtime } from '../runtime.ts'
import { onLook } from '../scheduling/blocked-loop.ts'
import { BaseNode, type BaseParts } from './base-node.ts'

export interface RealNodeParts extends BaseParts {
  readonly metrics: MetricsCollector
  readonly ownWarnings: Warnings
  readonly warnings: MachineWarnings
}

const LOOK_EVERY_MS = 1000

export abstract class RealNode extends BaseNode {
  readonly readiness: Readiness
  readonly #parts: RealNodeParts
  readonly #looking = setInterval(() => this.look(), LOOK_EVERY_MS).unref()
  readonly #unwatchLoop = onLook(
    (_, block) => block && this.#parts.ownWarnings.blocked(block, performance.now()),
  )

  constructor(parts: RealNodeParts) {
    super(parts)
    this.#parts = parts
    this.readiness = new Readiness(
      parts.driver,
      realClock,
      () => this.isEnding,
      () => parts.runtime.queries.replicas.statuses,
      () => parts.runtime.queries.trials.verdicts(),
    )
  }

  /** Why it has stopped by itself, such as a failed disk. */
  get failure(): Error | undefined {
    return this.#parts.driver.failure
  }
  get runtime(): Runtime {
    return this.#parts.runtime
  }

  /** Called each second. */
  protected look(): void {
    const { driver, runtime, metrics, ownWarnings, warnings } = this.#parts
    driver.load(runtime.load())
    metrics.look()
    ownWarnings.look(performance.now())
    warnings.look()
  }

  /** Ends the timers that the constructor has set. A start that fails calls this in place of `end`. */
  stopLooking(): void {
    clearInterval(this.#looking)
    this.#unwatchLoop()
  }

  protected override async end(reason: DeactivateReason): Promise<void> {
    const { driver, runtime, metrics } = this.#parts
    this.stopLooking()
    metrics.stop()
    const [isSaved] = await Promise.all([runtime.finish(reason), driver.announceStop()])
    if (isSaved) await driver.announceFinished()
    await runtime.past.archiver.finish()
    const { address, newest, problem } = runtime.past.archiver.status ?? {}
    if (problem !== undefined && newest !== undefined)
      driver.warning(
        'ARCHIVE_BEHIND',
        `this peer stops while the archive ${address} has nothing after ${new Date(newest).toISOString()}. Later changes are only on the disks of the mesh, so keep those`,
      )
    runtime.close()
    driver.stop()
  }
}
