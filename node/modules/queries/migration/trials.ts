// Lets a new release stop its own roll-out. The first host with a broken `migrate` owns next to nothing, because shards
// prefer the older class. So nothing would fail until the last good host has gone. Instead, a host that is asked whether it
// is ready tries its classes on some stored states, and stores nothing. `mesh check` does that with all of them.
//
// Only a failure of its own class makes a host unready. Otherwise a repaired release could not be rolled out while the broken one
// still runs.

import { type ActorKey, actorKey } from '../../../../mesh/ids.ts'
import { failsBroadly, liveHostsOf, migrationOf } from '../../../../mesh/registry/migrations.ts'
import type { StateAndInit } from '../../../kernel/execute/migration.ts'
import { isReserved } from '../../../kernel/type/reserved.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import type { QueryParts } from '../parts.ts'
import type { IndexService } from '../replica/index-service.ts'
import { rowsOf } from '../rows/index-entries.ts'
import { indexesOf } from '../rows/indexes.ts'
import { someStates, statesOf } from './some-states.ts'

/** Enough to tell a tenth from a hundredth, and done in about a second. */
const FIRST_STATES = 200
/** A bad verdict is renewed this often, because the states may have been repaired. */
const AGAIN_MS = 5000

/** A type for which this host is not ready. */
export interface UnreadyType {
  readonly type: string
  /** Empty while the trial runs. Otherwise how many states have failed, and the first reason. */
  readonly why: string
}

interface MigrationTrial {
  /** Why the class fails. Empty if it does not, and undefined until there is a verdict. */
  why: string | undefined
  /** The class has passed on the first states, so they need not be tried again. */
  hasPassed: boolean
  isRunning: boolean
  at: number
}

export class Trials {
  readonly #parts: QueryParts
  readonly #indexes: IndexService
  readonly #trials: ReadonlyMap<TypeInfo, MigrationTrial>

  constructor(parts: QueryParts, indexes: IndexService) {
    this.#parts = parts
    this.#indexes = indexes
    const tried = parts.types.all.filter(
      (info) => !isReserved(info.name) && info.version + indexesOf(info).length > 0,
    )
    const at = Number.NEGATIVE_INFINITY
    this.#trials = new Map(
      tried.map((info) => [info, { why: undefined, hasPassed: false, isRunning: false, at }]),
    )
  }

  /** The types whose trials have failed or are still running. Also begins the trials that are due. */
  verdicts(): readonly UnreadyType[] {
    return this.#verdictsOf([...this.#trials])
  }

  /** The types whose trials have failed. Also renews those trials, but begins no first one. */
  failures(): readonly UnreadyType[] {
    return this.#verdictsOf([...this.#trials].filter(([, { why }]) => why))
  }

  #verdictsOf(trials: readonly (readonly [TypeInfo, MigrationTrial])[]): readonly UnreadyType[] {
    const { mesh, clock } = this.#parts
    if (!mesh.admitted || !mesh.registry!.peers.get(mesh.self)?.canHost) return []
    return trials.flatMap(([info, trial]) => {
      trial.hasPassed ||= !this.#meetsOldStates(info)
      if (trial.hasPassed && !this.#failsInMesh(info)) trial.why = ''
      else if (!trial.isRunning && (trial.why === undefined || clock.now() - trial.at >= AGAIN_MS))
        void this.#renew(info, trial)
      return trial.why === '' ? [] : { type: info.name, why: trial.why ?? '' }
    })
  }

  /** Whether a trial is needed. False if no state is old, or if the only host converts all states anyway. */
  #meetsOldStates(info: TypeInfo): boolean {
    const { name, version } = info
    const registry = this.#parts.mesh.registry!
    const migration = migrationOf(registry, name)
    if (migration === undefined || liveHostsOf(registry, name).length === 1) return false
    return indexesOf(info).length > 0 || migration.version !== version || migration.phase !== 'done'
  }

  #failsInMesh({ name }: TypeInfo): boolean {
    const migration = migrationOf(this.#parts.mesh.registry!, name)
    const isBroken = migration?.failsBroadly && !migration.isDowngrade
    return isBroken || this.#indexes.statuses.some((index) => index.type === name && index.failsBroadly)
  }

  async #renew(info: TypeInfo, trial: MigrationTrial): Promise<void> {
    trial.isRunning = true
    try {
      const first = trial.hasPassed
        ? ''
        : await this.#judge(info, someStates(this.#parts, info.name, FIRST_STATES))
      trial.hasPassed = first === ''
      trial.why = first || (this.#failsInMesh(info) ? await this.#judgeFailed(info) : '')
    } catch {
      // A host has not answered. The next call of `verdicts` begins another trial.
    }
    trial.isRunning = false
    trial.at = this.#parts.clock.now()
  }

  /** Tries this host's class on the actors that fail in the mesh, because another release may be to blame for them. */
  async #judgeFailed(info: TypeInfo): Promise<string> {
    const { unfit = [] } = migrationOf(this.#parts.mesh.registry!, info.name) ?? {}
    const names = await this.#indexes.failedNames(info.name)
    const actors = new Set([
      ...unfit.map(({ actor }) => actor as ActorKey),
      ...names.map((name) => actorKey(info.name, name)),
    ])
    return this.#judge(
      info,
      statesOf(this.#parts, info.name, [...actors].slice(0, FIRST_STATES)),
      'of those that fail in the mesh',
    )
  }

  async #judge(
    info: TypeInfo,
    states: AsyncIterable<readonly [ActorKey, StateAndInit]>,
    which = 'that were tried',
  ): Promise<string> {
    const reasons: string[] = []
    let tried = 0
    for await (const [actor, stored] of states) {
      if (stored.version > info.version) continue // In a rollback, a downgrade converts the newer states.
      tried++
      const why = await this.#whyUnfit(info, actor, stored)
      if (why !== undefined) reasons.push(`${actor}: ${why}`)
    }
    if (!failsBroadly(reasons.length, tried)) return ''
    return `its class ${info.name} fails for ${reasons.length} of ${tried} stored states ${which}, such as ${reasons[0]}. "mesh check" names them all`
  }

  async #whyUnfit(info: TypeInfo, actor: ActorKey, stored: StateAndInit): Promise<string | undefined> {
    const { shapes } = this.#parts
    const present = shapes.fits(info, stored)
      ? stored
      : await shapes.preview(info, actor, stored).catch((error: Error) => error)
    if (present instanceof Error) return present.message
    return indexesOf(info)
      .map((index) => rowsOf(shapes, index, actor, present.state)[1])
      .find((rows) => typeof rows === 'string')
  }
}
