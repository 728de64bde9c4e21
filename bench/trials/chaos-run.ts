// A process that runs one seed of chaos and sends the result. So the judge of one run does not slow down the clients of
// another.

import { type ChaosResult, runChaos } from '../../testnet/chaos/chaos.ts'
import { detections, recoveries } from '../../testnet/chaos/measure.ts'
import { FAULT_KINDS, type FaultKind } from '../../testnet/chaos/plan.ts'

/** The average time between two faults, as in `mesh chaos`. */
const GAP_MS = 4000

/** The input for one seed. */
export interface ChaosTask {
  readonly seed: number
  readonly peers: number
  readonly seconds: number
  readonly clientsPerPeer: number
  readonly paceMs: number
}

/** The numbers for one kind of fault in one run, with times in milliseconds, as in docs/operating/chaos.md. */
export interface KindMetrics {
  readonly kind: FaultKind
  readonly happened: number
  readonly detectionMs: readonly number[]
  readonly recoveryMs: readonly number[]
}

export interface ChaosMetrics {
  readonly ok: boolean
  readonly seed: number
  readonly seconds: number
  readonly acknowledged: number
  readonly failed: number
  readonly codes: Readonly<Record<string, number>>
  /** Broken promises in the history, and peers or actors that did not return. */
  readonly wrong: readonly string[]
  readonly kinds: readonly KindMetrics[]
}

function metrics(result: ChaosResult): ChaosMetrics {
  const { faults, history, losses, began, ended } = result
  const recovered = recoveries(history, faults)
  const detected = detections(losses, faults)
  return {
    ok: result.ok,
    seed: result.seed,
    seconds: (ended - began) / 1000,
    acknowledged: result.acknowledged,
    failed: result.failed,
    codes: Object.fromEntries(result.codes),
    wrong: [...result.problems.map(({ promise, text }) => `${promise}: ${text}`), ...result.stuck],
    kinds: FAULT_KINDS.map((kind) => ({
      kind,
      happened: faults.filter((fault) => fault.kind === kind && fault.skipped === undefined).length,
      detectionMs: detected.get(kind) ?? [],
      recoveryMs: recovered.get(kind) ?? [],
    })),
  }
}

process.once('message', async (task) => {
  const ends: (() => Promise<void>)[] = []
  // The parent process has ended, so the mesh ends too.
  process.once('disconnect', () => {
    void Promise.all(ends.map((end) => end())).finally(() => process.exit(1))
  })
  try {
    const result = await runChaos({
      ...(task as ChaosTask),
      kinds: FAULT_KINDS,
      gapMs: GAP_MS,
      workloads: ['counter', 'append', 'kv', 'bank'],
      teardown: (end) => void ends.push(end),
    })
    process.send?.(metrics(result))
  } finally {
    for (const end of ends) await end()
    process.removeAllListeners('disconnect')
    process.disconnect?.()
  }
})
