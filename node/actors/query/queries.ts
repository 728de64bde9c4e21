// Indexes and change feeds on one peer (ADR 0061).

import { EncryptedTable } from '../../../checkpoint/records/encrypted-table.ts'
import type { SortedTable } from '../../../checkpoint/store/sorted-table.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import type { ActorClass } from '../../api/actor.ts'
import type { Change, ChangesOptions } from '../../api/indexes.ts'
import { outside } from '../../api/running-call.ts'
import type { Way } from '../../driver/mesh-handle.ts'
import type { Indexing } from '../activation/services.ts'
import { queriedIndex, queriedType } from '../call/index-ref.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { BootRequests } from './boot-requests.ts'
import { type ChangeReader, changesOf, readerOf } from './changes.ts'
import { cursorOf } from './cursor.ts'
import { FeedService } from './feed-service.ts'
import { IndexClient } from './index-client.ts'
import { IndexService } from './index-service.ts'
import type { QueryParts } from './parts.ts'
import { PresentClasses } from './present-classes.ts'
import { Readers } from './readers.ts'
import { UniqueValues } from './unique-values.ts'

/** Encrypting a partition again costs as much as indexing this many actors. */
const PARTITION_COST = 5

export class Queries {
  readonly replicas: IndexService
  readonly indexing: Indexing
  readonly #parts: QueryParts
  readonly #classes: PresentClasses
  #watches = 0

  constructor(init: Omit<QueryParts, 'requests' | 'readers'>, table: SortedTable) {
    const parts = { ...init, readers: new Readers(), requests: new BootRequests(init.mesh, init.clock) }
    this.#parts = parts
    this.#classes = new PresentClasses(parts)
    const rest = (partitions: number) => init.mesh.background.spend('backfill', partitions * PARTITION_COST)
    const rows = init.cipher ? new EncryptedTable(table, init.cipher, rest) : table
    this.replicas = new IndexService(parts, this.#classes, rows)
    new FeedService(parts, this.#classes)
    const unique = new UniqueValues(parts, (type, index) => this.index(type, index))
    this.indexing = {
      claim: (...claim) => outside(() => unique.claim(...claim)),
      stateOf: (...stored) => this.#classes.stateOf(...stored),
    }
  }

  /** Throws BadInputError. */
  index(given: string | ActorClass, index: string): IndexClient {
    const nextId = (): string => `${this.#parts.mesh.boot} ${this.#watches++}`
    return new IndexClient(this.#parts, queriedIndex(this.#parts.types, given, index), nextId)
  }

  /** Throws BadInputError. */
  changes(given: string | ActorClass, options: ChangesOptions = {}): AsyncIterable<Change> {
    const followed = { ...queriedType(this.#parts.types, given), isUntyped: typeof given === 'string' }
    return changesOf(this.#parts, this.#classes, followed, options)
  }

  /** For a declared consumer. */
  reader(info: TypeInfo, after: string | undefined): ChangeReader {
    const start = after === undefined ? undefined : cursorOf(after)
    return readerOf(this.#parts, this.#classes, { type: info.name, info, isUntyped: false }, start)
  }

  /** Whether a watch or a feed may lack a change, although no message is on its way. */
  get isBehind(): boolean {
    return this.#parts.readers.behind > 0 || this.replicas.isBehind
  }

  registryChanged(): void {
    this.#parts.requests.registryChanged()
    this.replicas.registryChanged()
  }

  wayChanged(peer: PeerId, way: Way): void {
    this.#parts.requests.wayChanged(peer, way)
  }

  stop(): void {
    this.replicas.stop()
    this.#parts.requests.stop()
  }
}
