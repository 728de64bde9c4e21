// Indexes, change feeds and migrations on one peer (ADRs 0061 and 0070).

import type { SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import { type PeerId, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorClass } from '../../api/actor.ts'
import { BadInputError } from '../../api/errors.ts'
import type { Change, ChangesOptions, QueryOptions, StatesOf } from '../../api/indexes.ts'
import { outside } from '../../api/running-call.ts'
import type { WatchState } from '../../api/watch.ts'
import type { Way } from '../../driver/mesh-handle.ts'
import { pollUntil, within } from '../../ports/timing.ts'
import { Elsewhere } from '../activation/elsewhere.ts'
import type { Indexing } from '../activation/services.ts'
import { ActorTurns } from '../activation/turns.ts'
import { queriedIndex, queriedType } from '../call/index-ref.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { FollowedInput, Relay } from '../watch/reader.ts'
import { BootRequests } from './boot-requests.ts'
import { type ChangeReader, changesOf, type Followed, type RelayedPass, readerOf } from './changes.ts'
import { cursorOf } from './cursor.ts'
import { FeedService } from './feed-service.ts'
import { IndexClient } from './index-client.ts'
import { isLive } from './index-hosts.ts'
import { IndexService } from './index-service.ts'
import { Migrator } from './migrator.ts'
import type { QueryParts } from './parts.ts'
import { RangeCache } from './range-cache.ts'
import { RangeReads } from './range-reads.ts'
import { Readers } from './readers.ts'
import { movesFrom } from './row-moves.ts'
import { readStates } from './state-reads.ts'
import { followState, type WatchedState } from './state-watch.ts'
import { Trials } from './trials.ts'
import { UniqueValues } from './unique-values.ts'

/** Enough for some thousand states. */
const FINISH_MS = 1500

/** An older reader gets what an older peer would: downgraded states, to which the index functions here do not apply. */
function inVersion<Named extends Pick<Followed, 'info'>>(named: Named, version: number | undefined): Named {
  const { info } = named
  if (info === undefined || version === undefined || version === info.version) return named
  if (version < info.version) return { ...named, info: { ...info, version, indexes: [] } }
  throw new BadInputError(
    `this process has version ${version} of ${info.name}, but the one that runs the actors has version ${info.version}. Deploy this release first, or read the states by a method`,
  )
}

export class Queries {
  readonly replicas: IndexService
  readonly indexing: Indexing
  readonly ranges: RangeReads
  readonly migrator: Migrator
  readonly trials: Trials
  readonly #parts: QueryParts
  #watches = 0

  constructor(init: Omit<QueryParts, 'requests' | 'readers' | 'turns' | 'elsewhere'>, table: SortedTable) {
    const parts = {
      ...init,
      elsewhere: new Elsewhere(init),
      readers: new Readers(),
      turns: new ActorTurns(init.clock, init.pause),
      requests: new BootRequests(init.mesh, init.clock),
    }
    this.#parts = parts
    this.replicas = new IndexService(parts, new RangeCache(table, init.limits.cacheBytes / 2))
    new FeedService(parts)
    this.migrator = new Migrator(parts)
    this.trials = new Trials(parts, this.replicas)
    const unique = new UniqueValues(parts)
    this.ranges = new RangeReads(parts)
    this.indexing = {
      ranges: this.ranges,
      moves: (actor, before, after) => movesFrom(parts, actor, before)(after),
      claim: (...claim) => outside(() => unique.claim(...claim)),
    }
  }

  /** Throws BadInputError. Here and below, `version` is that of the reader's class, if that is in an attached process. */
  index(given: string | ActorClass, index: string, version?: number): IndexClient {
    const nextId = (): string => `${this.#parts.mesh.boot} ${this.#watches++}`
    return new IndexClient(
      { ...this.#parts, ranges: this.ranges },
      inVersion(queriedIndex(this.#parts.types, given, index), version),
      nextId,
    )
  }

  /** Throws BadInputError. */
  changes(
    given: string | ActorClass,
    options: ChangesOptions = {},
    version?: number,
    relayed?: RelayedPass,
  ): AsyncIterable<Change> {
    return changesOf(this.#parts, inVersion(this.#followed(given), version), options, relayed)
  }

  async readStates(
    given: string | ActorClass,
    names: Iterable<string>,
    options: QueryOptions = {},
    version?: number,
  ) {
    return readStates(this.#parts, inVersion(this.#followed(given), version), names, options)
  }

  readonly states = ((given: string | ActorClass, names: Iterable<string>, options?: QueryOptions) =>
    this.readStates(given, names, options)) as StatesOf

  /** For an input of live queries. */
  followState(
    of: Omit<WatchedState, 'followed'> & Pick<Followed, 'info'>,
    listener: (state: WatchState<unknown>) => void,
    relay: Relay,
  ): FollowedInput {
    const { type, info = of.info } = this.#followed(typeOfActor(of.actor))
    const followed = { type, info, isUntyped: of.info === undefined }
    return followState(this.#parts, { ...of, followed }, listener, relay)
  }

  #followed(given: string | ActorClass): Followed {
    return { ...queriedType(this.#parts.types, given), isUntyped: typeof given === 'string' }
  }

  /** For a declared consumer. */
  reader(info: TypeInfo, after: string | undefined): ChangeReader {
    const start = after === undefined ? undefined : cursorOf(after)
    return readerOf(this.#parts, { type: info.name, info, isUntyped: false }, start)
  }

  /** Whether a watch or a feed may lack a change, although no message is on its way. */
  get isBehind(): boolean {
    return this.#parts.readers.behind > 0 || this.replicas.isBehind
  }

  /** Whether states are being converted, or rows built or verified, and that waits for no peer. */
  get isUpgrading(): boolean {
    return this.migrator.isBusy || this.replicas.isBusy
  }

  /**
   * Before a planned stop. The next release may be unable to make the rows of a state. And on the only host, it may raise a
   * version before the last one has given its fields to all states.
   */
  async finish(): Promise<void> {
    const { mesh, clock, closed } = this.#parts
    const hosts = [...(mesh.registry?.peers.values() ?? [])].filter(
      (peer) => peer.canHost && isLive(mesh.registry!, peer),
    )
    if (hosts.length !== 1) return
    await pollUntil(clock, () => !this.migrator.isBusy, FINISH_MS, closed)
    await within(clock, this.replicas.catchUp(), FINISH_MS, undefined)
  }

  registryChanged(): void {
    this.#parts.requests.registryChanged()
    this.replicas.registryChanged()
    this.migrator.registryChanged()
  }

  wayChanged(peer: PeerId, way: Way): void {
    this.#parts.requests.wayChanged(peer, way)
  }

  stop(): void {
    this.replicas.stop()
    this.migrator.stop()
    this.#parts.requests.stop()
  }
}
