// Failed starts, and the pause before the next one. A start fails if the class throws, or if the process dies with the
// actor. The registry counts both, so an actor that takes down one host after the other is slowed down wherever it
// goes, and is halted if its class limits its restarts (`maxRestarts`).

import type { BootId } from '../../../mesh/ids.ts'
import { groupAt } from '../../../mesh/registry/shards.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { Batches } from '../../command-batches.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports.ts'
import { Debounce } from '../../timing.ts'

/** After this many lost hosts in a row, pauses begin. Usually the peers are to blame, not their actors. */
const FREE_STARTS = 3
/** The first pause. It doubles each time… */
const START_FIRST_MS = 500
/** …up to this, so that innocent actors are not away for long in a mesh that loses one peer after the other. */
const LOST_MOST_MS = 1000
/** The longest pause after starts that throw, so that a repaired actor is soon back. */
export const START_MOST_MS = 15_000
/** A start that has run for this long was successful: an actor that kills its host usually does so at once. */
export const STEADY_MS = 5000
/** Characters of a cause, which every peer has in memory and on disk. */
const CAUSE_LENGTH = 1000
const LOOK_MS = STEADY_MS / 4

export interface RestartsInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly boot: BootId
}

export interface FailedStart {
  /** False: the actor ends at once. */
  readonly again: boolean
  /** It is one of the starts that `maxRestarts` allows. */
  readonly counts: boolean
  /** This version of the class cannot use the actor's state, but another one may. */
  readonly unfit?: true
}

const clipped = (cause: string): string =>
  cause.length <= CAUSE_LENGTH ? cause : `${cause.slice(0, CAUSE_LENGTH)}…`

export class Restarts {
  readonly #init: RestartsInit
  /** Running actors with earlier failures, and since when they run. */
  readonly #since = new Map<string, { readonly entry: ActorEntry; readonly at: number }>()
  readonly #batches: Batches<boolean, Pick<ActorEntry, 'key' | 'epoch'>>
  readonly #look: Debounce
  #stopped = false

  constructor(init: RestartsInit) {
    this.#init = init
    this.#batches = new Batches(init.clock, (steady, actors) => this.#report(steady, actors))
    this.#look = new Debounce(init.clock, LOOK_MS, () => this.#lookThrough())
  }

  /** The pause before the first start at this home. */
  delayMs(entry: ActorEntry): number {
    const beyond = (entry.failures?.count ?? 0) - FREE_STARTS
    return beyond <= 0 ? 0 : Math.min(LOST_MOST_MS, START_FIRST_MS * 2 ** (beyond - 1))
  }

  /** Resolves when the registry has counted the failure, or could not be reached. */
  async failed({ key, epoch }: ActorEntry, cause: string, how: FailedStart): Promise<void> {
    try {
      await this.#init.mesh.command(
        { kind: 'failed', actor: key, epoch, cause: clipped(cause), ...how },
        START_MOST_MS,
      )
    } catch {
      // The next failure will be reported again.
    }
  }

  succeeded(entry: ActorEntry): void {
    const now = this.#present(entry)
    if (this.#stopped || now?.failures === undefined) return
    if (now.failures.cause !== '') this.#batches.add(false, now).catch(() => {})
    // In a busy shard, some member is always starting.
    if (now.census === undefined || this.#since.get(now.key)?.entry.epoch !== now.epoch)
      this.#watch(now, this.#init.clock.now())
  }

  #watch(entry: ActorEntry, at: number): void {
    if (this.#stopped) return
    this.#since.set(entry.key, { entry, at })
    this.#look.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#look.stop()
    this.#batches.stop()
    this.#since.clear()
  }

  #lookThrough(): void {
    const before = this.#init.clock.now() - STEADY_MS
    for (const [key, { entry, at }] of this.#since) {
      if (at > before) continue
      this.#since.delete(key)
      const now = this.#present(entry)
      if (now?.failures === undefined || now.home !== this.#init.boot) continue
      // Only a report that has failed is repeated. Copies of a slow one would make the registry slower still.
      this.#batches.add(true, now).catch(() => {
        if (!this.#since.has(key)) this.#watch(now, at)
      })
    }
    if (this.#since.size > 0) this.#look.ask()
  }

  #present(entry: ActorEntry): ActorEntry | undefined {
    return groupAt(this.#init.mesh.registry, entry)
  }

  async #report(steady: boolean, actors: readonly Pick<ActorEntry, 'key' | 'epoch'>[]): Promise<void> {
    await this.#init.mesh.command({
      kind: 'started',
      boot: this.#init.boot,
      steady,
      actors: actors.map(({ key: actor, epoch }) => ({ actor, epoch })),
    })
  }
}
