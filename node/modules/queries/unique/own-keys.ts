// The keys that this host's own function of a unique index makes of all states. A claim needs them while the rows cannot prove
// that its key is free, because another function may have made some of them.
//
// Say that a release adds `toLowerCase()`, and keeps the index's version. Ada sleeps at a host of the old release, so her row
// says "Ada". A new host claims "ada" for Bob, and no row has that key. But the arbiter knows that the function has two texts, and
// says so. The new host then reads all states, finds that its function makes "ada" of Ada's, and refuses Bob.
//
// Nothing can show that two functions are equal, and reading all states at each start would stop the claims of a large type for
// minutes. So a host reads them when it has a reason: see `Ruling.isInDoubt`, and `differsFromOwners` for a changed helper.
// A false alarm, as after a bundler has renamed a parameter, costs only that time.
//
// - [doubted-rows-prove-nothing] While another function may have made rows, a key is free only if the claiming host's function
//   makes it of no other state. The states are read after the ruling, so they have the change of each intent that has ended.
//   A state that this class cannot read counts with its rows, as it does for any other claim.
// - [precaution-is-cheap] A new host alone is a reason to read all states only if they are few and small. Otherwise each restart
//   would stop the claims of an unchanged function until every host has read them.
// - [each-function-has-a-say] An owner also shows the new state to the hosts with another function. Otherwise an old host would
//   give "ADA" to Bob, and the release would begin with a duplicate.

import { decodeUser } from '../../../../checkpoint/records/codec.ts'
import { SharedRun } from '../../../../checkpoint/store/shared-run.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import { agreedVersion, hasEnded, ownersOf } from '../../../../mesh/registry/migrations.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { hasCode } from '../../../api/errors.ts'
import type { IndexKey } from '../../../api/indexes.ts'
import { UnfitState } from '../../../kernel/execute/migration.ts'
import { QUARANTINED } from '../../../kernel/execute/shapes.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { within } from '../../../ports/timing.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { decodeState } from '../feed/feed-service.ts'
import type { Content } from '../feed/states-answer.ts'
import { FEW_ACTORS, type QueryParts } from '../parts.ts'
import { storedEntries } from '../rows/index-entries.ts'
import { sortable } from '../rows/index-keys.ts'
import type { IndexInfo } from '../rows/indexes.ts'

/** About the memory of one noted key, with its actor's name. */
const KEY_BYTES = 200
/** The noted keys of an index may take this share of the memory for actors. */
const MEMORY_SHARE = 1 / 4
/** How long a claim keeps its intent while the states are read for the first time. */
const FIRST_PASS_MS = 1000
/** The most bytes of states that a host reads without a sign of another function, because a claim waits for them. */
const COMPARED_BYTES = 4 * 1024 * 1024
/** No index has this definition. An owner that is asked for its rows therefore adds the state from which it has made them. */
const NO_DEFINITION = 'none'

const STORED = { kind: 'stored' } as const

/** One reading of all states, which later passes keep current. */
interface KeyReading {
  readonly feed: ChangeFeed
  /** By the hash of a sortable key, the actors that have had such a key since the reading began. */
  readonly suspects: Map<number, ActorKey[]>
  bytes: number
}

export class OwnKeys {
  readonly #parts: QueryParts
  readonly #type: TypeInfo
  readonly #index: IndexInfo
  readonly #passes = new SharedRun(() => this.#pass())
  #reading: KeyReading | undefined
  /** The comparison with the owners that have these boots. */
  #comparison: { readonly owners: string; readonly differs: Promise<boolean> } | undefined
  /** The registry for which `#comparison` is known to be that of the owners. */
  #comparedIn: RegistryState | undefined
  /** The result of `areStatesSmall` since the rows have come into doubt. */
  #areSmall: Promise<boolean> | undefined

  constructor(parts: QueryParts, type: TypeInfo, index: IndexInfo) {
    this.#parts = parts
    this.#type = type
    this.#index = index
  }

  /**
   * Whether another owner is seen to make other keys of one of the type's first states, as after a change of a helper. False
   * proves nothing. Rejects if an owner does not answer.
   */
  async differsFromOwners(): Promise<boolean> {
    const { mesh } = this.#parts
    const registry = mesh.registry!
    if (registry === this.#comparedIn && this.#comparison) return this.#comparison.differs
    const { name, version } = this.#type
    const hosts = ownersOf(registry, name)
    const { migration } = registry.shards.types.get(name) ?? {}
    // An owner converts a state before it makes rows, and sleeping actors must stay as they are until the rollout has ended.
    const isMigrated = agreedVersion(hosts, name) === version && hasEnded(migration)
    if (!isMigrated || hosts.every(({ boot }) => boot === mesh.boot)) return false
    const owners = `${hosts.map(({ boot }) => boot)}`
    if (this.#comparison?.owners !== owners) {
      const differs = this.#compare()
      differs.catch(() => {
        if (this.#comparison?.differs === differs) this.#comparison = undefined
      })
      this.#comparison = { owners, differs }
    }
    this.#comparedIn = registry
    return this.#comparison.differs
  }

  /** Whether the states of a type with few actors can be read while a claim waits [precaution-is-cheap]. */
  areStatesSmall(): Promise<boolean> {
    this.#areSmall ??= this.#weigh().catch((error: unknown) => {
      this.#areSmall = undefined
      throw error
    })
    return this.#areSmall
  }

  /**
   * Whether an actor that `counts` has one of the sortable `keys`, after all calls that were answered before. Resolves with a
   * reason if that is not known yet, and rejects if an owner does not answer.
   */
  async areHeld(keys: readonly string[], counts: (actor: ActorKey) => boolean): Promise<boolean | string> {
    const pass = this.#passes.request()
    pass.catch(() => {}) // The first pass goes on without this claim.
    const reading = await (this.#reading?.feed.hasAllStates
      ? pass
      : within(this.#parts.clock, pass, FIRST_PASS_MS, undefined))
    if (reading === undefined) return 'a host is still reading all states to check the value'
    if (!reading.feed.hasAllStates)
      return 'a host has too little memory to check the value against all states. Deploy one build on all hosts, and try again when the rows have been verified'
    const suspects = [...new Set(keys.flatMap((key) => reading.suspects.get(hash53(key)) ?? []))].filter(
      counts,
    )
    const wanted = new Set(keys)
    let at = 0
    for await (const found of this.#newFeed().latest(suspects, { want: STORED, isBackground: false }))
      for (const latest of found)
        if (!wanted.isDisjointFrom(await this.#keysOf(suspects[at++]!, latest?.[2]))) return true
    return false
  }

  /** Like `areHeld`, for the keys that `actor` would gain with `state`, which is in the version of this class. */
  async areGainedHeld(
    actor: ActorKey,
    state: object,
    counts: (actor: ActorKey) => boolean,
  ): Promise<boolean | string> {
    const entries = storedEntries(this.#parts.shapes, this.#index, actor, state)
    if (entries instanceof Error) return false
    const how = { want: STORED, isBackground: false }
    const [latest] = (await Array.fromAsync(this.#newFeed().latest([actor], how))).flat()
    const had = await this.#keysOf(actor, latest?.[2])
    const gained = [...entries.keys()].filter((key) => !had.has(key))
    return gained.length > 0 && this.areHeld(gained, counts)
  }

  /** Call it when the rows are beyond doubt. Frees the keys, and compares again, because states have changed since. */
  endDoubt(): void {
    if (this.#reading !== undefined) this.#comparison = undefined
    this.#reading = undefined
    this.#areSmall = undefined
  }

  #newFeed(): ChangeFeed {
    return new ChangeFeed(this.#parts, this.#type.name, undefined)
  }

  /** Notes the keys of all changes up to now. The feed of the result lacks states if their keys do not fit into memory. */
  async #pass(): Promise<KeyReading> {
    const mostBytes = this.#parts.limits.actorBytes * MEMORY_SHARE
    // Changes only add keys. A new reading leaves out those that were given up since.
    if (this.#reading?.feed.hasAllStates && this.#reading.bytes > mostBytes) this.#reading = undefined
    this.#reading ??= { feed: this.#newFeed(), suspects: new Map(), bytes: 0 }
    const reading = this.#reading
    const { feed, suspects } = reading
    const isTooLarge = (): boolean => !feed.hasAllStates && reading.bytes > mostBytes
    if (isTooLarge()) return reading
    try {
      const how = { want: STORED, flush: true, asksAllWriters: true, isAwaited: true }
      for await (const { items } of feed.pass(how)) {
        this.#parts.checkOpen()
        for (const { actor, latest } of items)
          for (const key of await this.#keysOf(actor, latest[2])) {
            const actors = suspects.getOrInsert(hash53(key), [])
            if (actors.at(-1) === actor) continue
            actors.push(actor)
            reading.bytes += KEY_BYTES
          }
        if (!isTooLarge()) continue
        suspects.clear()
        break
      }
    } catch (error) {
      if (hasCode(error, 'CURSOR_EXPIRED')) this.#reading = undefined
      throw error
    }
    return reading
  }

  async #weigh(): Promise<boolean> {
    const actors = await this.#parts.firstActors(this.#type.name, FEW_ACTORS)
    let bytes = 0
    for await (const found of this.#newFeed().latest(actors, { want: STORED, isBackground: false })) {
      for (const latest of found) bytes += latest?.[2]?.state?.[0].length ?? 0
      if (bytes > COMPARED_BYTES) return false
    }
    return true
  }

  async #compare(): Promise<boolean> {
    const { firstActors, makeRef } = this.#parts
    const { name: type, version } = this.#type
    const { name, definition } = this.#index
    const actors = await firstActors(type, FEW_ACTORS)
    const want = { kind: 'rows', version, indexes: [[name, NO_DEFINITION]] } as const
    let at = 0
    let bytes = 0
    for await (const found of this.#newFeed().latest(actors, { want, isBackground: false })) {
      for (const latest of found) {
        const actor = actors[at++]!
        const content = latest?.[2]
        const [maker, entries = QUARANTINED] = content?.rows?.[0] ?? []
        bytes += content?.state?.[0].length ?? 0
        if (maker !== definition || entries === QUARANTINED) continue
        const rows = typeof entries === 'string' ? [] : (decodeUser(entries, makeRef) as [IndexKey][])
        const given = new Set(rows.map(([key]) => sortable(key, 'a key')))
        if (!given.isSupersetOf(await this.#keysOf(actor, content))) return true
      }
      if (bytes > COMPARED_BYTES) break
    }
    return false
  }

  /** The sortable keys of a state. Empty if the actor does not exist, this class cannot read its state, or the function fails. */
  async #keysOf(actor: ActorKey, content: Content | undefined): Promise<ReadonlySet<string>> {
    const { shapes } = this.#parts
    if (!content?.state?.[0].length || content.version > this.#type.version) return new Set()
    const stored = decodeState(this.#parts, actor, content)
    try {
      const { state } = shapes.fits(this.#type, stored)
        ? stored
        : await shapes.preview(this.#type, actor, stored)
      const entries = storedEntries(shapes, this.#index, actor, state)
      return new Set(entries instanceof Error ? [] : entries.keys())
    } catch (error) {
      if (error instanceof UnfitState) return new Set()
      throw error
    }
  }
}
