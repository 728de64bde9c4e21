// Tells the registry how many workers compute in each shard, so that the head can spread them
// [workers-spread]. The numbers are hints: a wrong one costs an uneven load or a needless move, and nothing else.
//
// - [new-worker-counts-at-once] A shard keeps the number with which it has arrived for `IDLE_MS`. A new shard arrives with
//   one. Otherwise workers that are made together would all find the same peer idle.
// - [short-calls-do-not-count] A worker is busy once it has run a method at two checks in a row. So workers that only answer
//   short calls cause no commands and no moves.
// - [start-is-work] A worker that starts takes a core, too. Otherwise workers would move to the peer that loads a model most slowly.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import { Debounce } from '../../ports/timing.ts'
import type { RunningCall } from '../activation/calls/call.ts'
import type { Activation } from '../activation/life/activation.ts'
import { LONG_CALL_MS } from '../activation/shared/drain.ts'
import type { HostParts } from './residents.ts'

const CHECK_MS = 1000
/** A worker counts as busy for this long after its last work, because a controller's next call usually comes soon. */
const IDLE_MS = 5000
/** Once a worker is busy, its next call is expected to end soon, until that call has run for this long. */
const ROUND_MS = 10_000

interface BusyPeriod {
  /** The times of the first and of the latest check that found the worker at work. */
  readonly since: number
  readonly seenAt: number
}

const isBusy = (work: BusyPeriod | undefined): work is BusyPeriod =>
  work !== undefined && work.seenAt > work.since

/** A method that waits for other actors, as that of a controller does, takes no core. */
const isAtWork = ({ phase, pending, live }: Activation): boolean =>
  (phase === 'starting' && !pending.hook?.actors.length) || // [start-is-work]
  pending.running().some(({ waits }) => !waits?.actors.length) ||
  live?.hasRunningCompanion === true

export class BusyWorkers {
  readonly #init: HostParts
  readonly #soon: Debounce
  readonly #work = new WeakMap<Activation, BusyPeriod>()
  #arrivals = new Map<ActorKey, { readonly epoch: number; readonly at: number }>()
  #isReporting = false
  #stopped = false

  constructor(init: HostParts) {
    this.#init = init
    this.#soon = new Debounce(init.clock, CHECK_MS, () => this.#check())
  }

  /** A worker is in use, or the registry has changed. */
  look(): void {
    if (!this.#stopped) this.#soon.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#soon.stop()
  }

  /** Whether a shard of workers may move: its calls will end soon, and all workers that the head has counted have started and are still busy. */
  mayMove(shard: ShardEntry): boolean {
    const { residents, clock } = this.#init
    const awake = residents.awakeIn(shard)
    const endsSoon = (activation: Activation, { runsSince, checkpoints }: RunningCall): boolean => {
      const followsOthers = runsSince > (this.#work.get(activation)?.since ?? Number.POSITIVE_INFINITY)
      return checkpoints !== undefined || clock.now() - runsSince <= (followsOthers ? ROUND_MS : LONG_CALL_MS)
    }
    return (
      this.#busyAmong(awake.filter(({ live }) => live !== undefined)) >= (shard.busyThreads ?? 0) &&
      awake.every(
        (each) =>
          !each.live?.hasRunningCompanion && each.pending.running().every((call) => endsSoon(each, call)),
      )
    )
  }

  #busyAmong(awake: readonly Activation[]): number {
    return awake.filter((each) => isBusy(this.#work.get(each))).length
  }

  #check(): void {
    const { residents, clock } = this.#init
    const now = clock.now()
    const arrivals = this.#arrivals
    const changed = []
    this.#arrivals = new Map()
    for (const shard of residents.running()) {
      if (!shard.options.isolated) continue
      const { key, epoch, busyThreads: reported = 0 } = shard
      const known = arrivals.get(key)
      const arrival = known?.epoch === epoch ? known : { epoch, at: now - CHECK_MS }
      this.#arrivals.set(key, arrival)
      const awake = residents.awakeIn(shard)
      for (const each of awake) this.#observe(each, now)
      // A start may take longer than `IDLE_MS`, if it has to fetch a large state.
      const isArriving =
        now - arrival.at < IDLE_MS || awake.some(({ pending, live }) => !live && pending.size > 0)
      const busyThreads = Math.max(this.#busyAmong(awake), isArriving ? reported : 0) // [new-worker-counts-at-once]
      if (busyThreads !== reported) changed.push({ shard: key, epoch, busyThreads })
      if (busyThreads + reported > 0 || awake.some((each) => each.pending.size > 0 || this.#work.has(each)))
        this.look()
    }
    if (changed.length === 0 || this.#isReporting) return
    this.#isReporting = true
    void this.#init.mesh
      .command({ kind: 'busy', boot: this.#init.boot, shards: changed })
      .catch(() => {}) // The next check finds the same difference, and reports it again.
      .finally(() => {
        this.#isReporting = false
      })
  }

  /** Forgets a worker at once if only one check has found it at work [short-calls-do-not-count]. */
  #observe(activation: Activation, now: number): void {
    const work = this.#work.get(activation)
    if (isAtWork(activation)) this.#work.set(activation, { since: work?.since ?? now, seenAt: now })
    else if (!isBusy(work) || now - work.seenAt >= IDLE_MS) this.#work.delete(activation)
  }
}
