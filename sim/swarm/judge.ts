// Plays one run of the simulator, and sorts what went wrong in it: safety, liveness, or a crash.

import type { MeshMessage } from '../../mesh/messages.ts'
import type { ServiceFrame } from '../../node/ports/ports.ts'
import { TooManyEvents } from '../../testnet/in-process/clock.ts'
import { NotInTime, type SimMesh } from '../../testnet/in-process/mesh.ts'
import type { Availability } from '../availability.ts'
import type { LedgerHistory } from '../history.ts'
import { hasProcesses } from '../processes.ts'

export type Outcome = 'ok' | 'crash' | 'safety' | 'liveness'

export interface SeedResult {
  readonly seed: number
  readonly outcome: Outcome
  /** The problems, each with its virtual time if it has one. */
  readonly problems: readonly string[]
  /** Number of events of the virtual clock. */
  readonly steps: number
  readonly virtualMs: number
  /** Number of injected faults, by kind. */
  readonly faults: Readonly<Record<string, number>>
  /** How often the work has met the situations that it is made for, such as a rerun. */
  readonly met?: Readonly<Record<string, number>> | undefined
  /** Number of answered client calls. */
  readonly acknowledged: number
  /** The longest wait of a call that the mesh could have served, if this seed times its calls. */
  readonly longestWaitMs?: number | undefined
}

export interface Shown {
  /** Gets a line for every message of the protocol, and for every event of a peer. */
  readonly trace?: (line: string) => void
  /**
   * Gives errors their stack traces. Some errors are stored, so the path of the sources then decides when a journal is
   * full, and the run may be another one.
   */
  readonly stacks?: boolean
  /** Gives the app's types placement keys, which change during the run (key-changes.ts). */
  readonly hasKeys?: boolean
}

interface Run {
  readonly mesh: SimMesh
  readonly history: Pick<LedgerHistory, 'operations'>
  readonly counts: SeedResult['faults']
  readonly met?: SeedResult['met']
  readonly availability?: Availability | undefined
  /** All violations of safety. */
  wrong(): readonly string[]
  underKeys?(seed: number, play: () => Promise<void>): Promise<void>
  /** Ends every process. */
  end(): void
}

/** Events in a whole run: about 200 times the usual number. */
const EVENT_LIMIT = 1_000_000
/** With attached processes, there are up to four times as many callers and watchers, and a message takes up to three hops. */
const PROCESSES_FACTOR = 5

export async function judge(
  seed: number,
  run: Run,
  play: () => Promise<void>,
  options: Shown,
): Promise<SeedResult> {
  run.mesh.clock.eventLimit = EVENT_LIMIT * (hasProcesses(seed) ? PROCESSES_FACTOR : 1)
  if (options.trace) traceMessages(run.mesh, options.trace)
  const thrown: { error: unknown }[] = []
  const unhandled = (error: unknown): void => void thrown.push({ error })
  process.on('unhandledRejection', unhandled)
  const { stackTraceLimit } = Error
  if (!options.stacks) Error.stackTraceLimit = 0
  try {
    await (options.hasKeys && run.underKeys ? run.underKeys(seed, play) : play())
  } catch (error) {
    thrown.push({ error })
  } finally {
    Error.stackTraceLimit = stackTraceLimit
    run.end()
    await new Promise((resolve) => setImmediate(resolve)) // rejections are reported after a turn
    process.off('unhandledRejection', unhandled)
  }
  const isLate = (error: unknown): error is Error =>
    error instanceof NotInTime || error instanceof TooManyEvents
  const late = [
    ...(run.availability?.broken ?? []),
    ...thrown.flatMap(({ error }) => (isLate(error) ? [error.message] : [])),
  ]
  const crashes = thrown.flatMap(({ error }) =>
    isLate(error) ? [] : [error instanceof Error ? (error.stack ?? error.message) : String(error)],
  )
  const wrong = run.wrong()
  return {
    seed,
    outcome: wrong.length > 0 ? 'safety' : crashes.length > 0 ? 'crash' : late.length > 0 ? 'liveness' : 'ok',
    problems: [...wrong, ...crashes, ...late],
    steps: run.mesh.clock.events,
    virtualMs: run.mesh.clock.now,
    faults: run.counts,
    met: run.met,
    acknowledged: run.history.operations,
    longestWaitMs: run.availability?.longestWaitMs,
  }
}

/** Frequent messages of the membership, which say little. */
const COMMON = new Set(['ping', 'pong', 'view', 'mirror'])

function traceMessages({ network, clock }: SimMesh, trace: (line: string) => void): void {
  const before = network.trace
  network.trace = (from, to, message) => {
    if (!COMMON.has(message.kind)) trace(`${clock.now.toFixed(1)} ${from} > ${to} ${brief(message)}`)
    before?.(from, to, message)
  }
  network.traceService = (from, to, frame) => trace(`${clock.now.toFixed(1)} ${from} > ${to} ${brief(frame)}`)
}

const brief = (sent: MeshMessage | ServiceFrame): string =>
  JSON.stringify(sent, (key, value) =>
    key === 'proofs' || key === 'blocks' || key === 'addresses'
      ? value?.length
      : value instanceof Uint8Array
        ? value.length
        : value,
  )
