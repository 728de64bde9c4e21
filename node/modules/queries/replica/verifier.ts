// Compares the rows of some index replicas with what the present code makes of the states, and replaces those that differ.
//
// A release can change the rows of an index without touching it, through a helper. Nothing but running the function shows that.
// So after each start, and whenever the type has other owners, all actors are looked at in the background. The old rows serve
// meanwhile. Those of an earlier definition come first, because unique values wait for them.
//
// While the states are in another version than the class, or are being converted, only actors without current rows are tried.
//
// - [rows-follow-code] Once the owners of a type have stayed the same for a whole round, each row is that of their code.
// - [stuck-rows-are-retried] An actor without current rows is tried again whenever a shard has another owner, or a
//   quarantine has ended.
// - [functions-before-rows] A unique index stores the texts of its owners' functions no later than their rows, and keeps them
//   until a round has ended. So a claim learns of rows from another text at once, also after a restart of all peers.

import type { BootId } from '../../../../mesh/ids.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import {
  agreedVersion,
  hasEnded,
  liveHostsOf,
  ownersOf,
  shardsOfType,
} from '../../../../mesh/registry/migrations.ts'
import { quarantinedStarts } from '../../../../mesh/registry/poison-checks.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { eraOf } from '../feed/cursor.ts'
import { FEW_ACTORS, type QueryParts } from '../parts.ts'
import type { ClaimRequest } from '../query-requests.ts'
import { definitionAt, textAt } from '../rows/index-hosts.ts'
import type { IndexInfo } from '../rows/indexes.ts'
import type { Doubt } from '../unique/arbiter.ts'
import {
  actorsIn,
  failedIn,
  type IndexTable,
  outdatedIn,
  type StoredIndex,
  shareOrder,
  unknownIn,
} from './index-table.ts'

/** Names in one step. */
const STEP_NAMES = 32
/** Entries that one step reads to find the outdated ones among them. */
const SCANNED_NAMES = 512
/** Reading an entry costs this share of indexing an actor. */
const SCAN_COST = 0.1
/** For this long after a host has started, a rollout may be under way, and owners may have different helpers. */
const ROLLOUT_MS = 15 * 60_000
/** In `StoredIndex.functions`, the text of a function that has made keys which a round has had to replace. */
const REPLACED = '?'

export interface Verified {
  readonly stored: StoredIndex
  readonly info: IndexInfo
  /** The boots of the owners whose code has made all rows of the replica. */
  verifiedBy?: string | undefined
  /** The tenures and the number of outdated actors after the last search for those. If either changes, search again. */
  searched?: string
  /** Like `searched`, for the last retry of the actors that have failed or are unknown. */
  retried?: string
}

export interface VerifierInit extends Pick<QueryParts, 'mesh' | 'clock'> {
  readonly table: IndexTable
  readonly type: TypeInfo
  readonly replicas: () => readonly Verified[]
  /** Resolves when the feed has written the rows that it has asked for so far. Undefined if none are on their way. */
  readonly written: () => Promise<unknown> | undefined
  /** Makes the rows of these actors again. */
  readonly remake: (names: readonly string[]) => Promise<void>
}

/** One scan through the entries of a replica. */
interface VerificationPass {
  readonly of: Verified
  /** The value of `#tenures` when the scan began. */
  readonly tenures: string
  after: string
}

/** The boots whose code makes the rows of the type. */
const makersOf = ({ mesh, type }: Pick<VerifierInit, 'mesh' | 'type'>): string =>
  mesh.registry ? `${ownersOf(mesh.registry, type.name).map(({ boot }) => boot)}` : ''

export class Verifier {
  readonly #init: VerifierInit
  /** A round goes once through all names, from where the last one has stopped. So even frequent deployments reach all names. */
  #round:
    | {
        readonly makers: string
        readonly placing: string
        readonly of: readonly Verified[]
        readonly end: string
        hasWrapped: boolean
      }
    | undefined
  /** While new replicas get their first rows: the value of `#placing` when that began. */
  #filling: string | undefined
  #search: VerificationPass | undefined
  #retry: VerificationPass | undefined
  /** The registry at the last `noteOwners`. */
  #noted: RegistryState | undefined
  /** The boots of the type's live hosts in that registry. */
  #hosts: ReadonlySet<BootId> = new Set()
  /** `ROLLOUT_MS` after the start of the last host that has come to a type with actors. */
  #rolloutEndsAt = Number.NEGATIVE_INFINITY

  constructor(init: VerifierInit) {
    this.#init = init
  }

  /** The replicas are new, so the present code makes all their rows. */
  beginsEmpty(): void {
    for (const replica of this.#init.replicas()) replica.verifiedBy = makersOf(this.#init)
    this.#filling = this.#placing
  }

  /** Call it when the new replicas have the rows of all actors. */
  filled(): void {
    this.#shareOrder(this.#init.replicas(), this.#filling)
  }

  /** Notes whose code makes the rows now. Call it at each change of the registry, and before rows are written. */
  noteOwners(): void {
    const { mesh, clock, type, replicas } = this.#init
    if (mesh.registry === undefined || mesh.registry === this.#noted) return
    this.#noted = mesh.registry
    const hosts = new Set(liveHostsOf(mesh.registry, type.name).map(({ boot }) => boot))
    if (!hosts.isSubsetOf(this.#hosts)) this.#rolloutEndsAt = clock.now() + ROLLOUT_MS
    this.#hosts = hosts
    const makers = makersOf(this.#init)
    if (this.#round?.makers !== makers) this.#round = undefined
    for (const replica of replicas()) {
      if (replica.verifiedBy !== makers) replica.verifiedBy = undefined
      addFunctions(replica, this.#ownersTexts(replica)) // [functions-before-rows]
    }
  }

  /** Call it when an actor has got other keys although its state is the same. The rest of a round will find more such actors. */
  replacesKeys(replica: Verified): void {
    if (this.#round !== undefined && replica.info.isUnique) addFunctions(replica, [REPLACED])
  }

  /** The reason to think that another function than that of the claim has made rows. Undefined if there is none. */
  doubtOf(replica: Verified, claim: ClaimRequest): Doubt | undefined {
    this.noteOwners()
    const { stored, verifiedBy } = replica
    if (
      stored.functions?.some(([definition, text]) => definition === claim.definition && text !== claim.text)
    )
      return 'other function'
    const actors = actorsIn(stored)
    // Any new host may have a changed helper. That is reason enough if the states are few.
    const isRollingOut = this.#hosts.size > 1 && this.#init.clock.now() < this.#rolloutEndsAt
    const areFew = actors > 0 && Math.max(actors, stored.rows) <= FEW_ACTORS
    return areFew && (verifiedBy === undefined || isRollingOut) ? 'new host' : undefined
  }

  /** The texts of the functions that make the rows of a unique index at present. */
  #ownersTexts({ info }: Verified): readonly string[] {
    const { mesh, type } = this.#init
    if (!info.isUnique || mesh.registry === undefined) return []
    return ownersOf(mesh.registry, type.name).flatMap((owner) =>
      definitionAt(owner, type.name, info.name) === info.definition
        ? (textAt(owner, type.name, info.name) ?? [])
        : info.text,
    )
  }

  /** The code of the present owners, whose boots are `makers`, has made all rows of the replica. */
  #markVerified(replica: Verified, makers: string): void {
    replica.verifiedBy = makers
    replica.stored.functions = undefined
    addFunctions(replica, this.#ownersTexts(replica))
  }

  /** The next step; undefined if there is nothing to do at present. A step that rejects can be asked for again. */
  next(): (() => Promise<void>) | undefined {
    const { mesh, type, replicas, written } = this.#init
    if (mesh.registry === undefined) return undefined
    const makers = makersOf(this.#init)
    this.noteOwners()
    for (const replica of replicas())
      if (actorsIn(replica.stored) === 0 && written() === undefined) {
        this.#markVerified(replica, makers)
        this.#rolloutEndsAt = Number.NEGATIVE_INFINITY
      } else if (replica.verifiedBy !== makers) replica.verifiedBy = undefined
    const tenures = this.#tenures
    const chance = `${tenures} ${[...quarantinedStarts(mesh.registry, type.name)]}` // [quarantine-only-delays]
    const stuck = replicas().find(
      ({ stored, retried }) =>
        failedIn(stored) + unknownIn(stored) > 0 && retried !== `${chance} ${unknownIn(stored)}`,
    )
    if (stuck !== undefined) return () => this.#retryOn(stuck, chance)
    if (!this.#isMigrated) return undefined
    const outdated = replicas().find(
      (each) => outdatedOf(each) > 0 && each.searched !== `${tenures} ${outdatedOf(each)}`,
    )
    if (outdated !== undefined) return () => this.#searchOn(outdated, tenures)
    return replicas().some(({ verifiedBy }) => verifiedBy === undefined)
      ? () => this.#goRound(makers)
      : undefined
  }

  /** Whether all owners have this class's version, so that verification only waits for their migration to end. */
  get awaitsMigration(): boolean {
    const { mesh, type, replicas } = this.#init
    const hasActors = replicas().some(
      ({ stored, verifiedBy }) => actorsIn(stored) > 0 && verifiedBy === undefined,
    )
    const isForward = mesh.registry!.shards.types.get(type.name)?.downgradeTo === undefined
    return hasActors && isForward && this.#isAgreed && !this.#isMigrated
  }

  /** A number that rises whenever a shard loses or gets an owner. Epochs alone would miss the arrival of an owner. */
  get #tenures(): string {
    const { mesh, type } = this.#init
    return `${shardsOfType(mesh.registry!, type.name).reduce((sum, { epoch, owner }) => sum + 2 * epoch + Number(owner !== null), 0)}`
  }

  /** Changes whenever a shard gets another owner, and so perhaps other code. */
  get #placing(): string {
    return `${makersOf(this.#init)} ${this.#tenures}`
  }

  /**
   * Replicas have the same keys if the same code has made each of their rows: all since the type had no actors, or all
   * under one placing. Only then can a page of one be continued at another [reordered-cursor-is-refused].
   */
  #shareOrder(replicas: readonly Verified[], placing: string | undefined): void {
    const { mesh, type } = this.#init
    for (const { stored, info } of replicas) {
      const share = (how: string) =>
        shareOrder(stored, hash53(`${eraOf(mesh.registry!, type.name)} ${info.definition} ${how}`))
      if (actorsIn(stored) === 0) share('empty')
      else if (placing === this.#placing) share(placing)
    }
  }

  get #isAgreed(): boolean {
    const { mesh, type } = this.#init
    return agreedVersion(ownersOf(mesh.registry!, type.name), type.name) === type.version
  }

  /** Whether all states have this class's version. Until then, verifying is wasted work: the feed brings each converted state. */
  get #isMigrated(): boolean {
    const { mesh, type } = this.#init
    const { migration, downgradeTo } = mesh.registry!.shards.types.get(type.name) ?? {}
    const isDone =
      downgradeTo === undefined
        ? hasEnded(migration) && migration.version === type.version
        : downgradeTo === type.version
    return this.#isAgreed && isDone
  }

  /** Makes the rows of the next few failed or unknown actors again [stuck-rows-are-retried]. */
  async #retryOn(replica: Verified, tenures: string): Promise<void> {
    if (this.#retry?.of !== replica) this.#retry = { of: replica, tenures, after: '' }
    const retry = this.#retry
    const found = await this.#init.table.stuck(replica.stored, retry.after, STEP_NAMES)
    await this.#init.remake(found.map(([name]) => name))
    retry.after = found.at(-1)?.[0] ?? ''
    if (found.length === STEP_NAMES) return
    replica.retried = `${retry.tenures} ${unknownIn(replica.stored)}`
    this.#retry = undefined
  }

  async #searchOn(replica: Verified, tenures: string): Promise<void> {
    const { table, remake, mesh } = this.#init
    if (this.#search?.of !== replica) this.#search = { of: replica, tenures, after: '' }
    const search = this.#search
    const found = await table.makers(replica.stored, search.after, SCANNED_NAMES)
    await mesh.background.spend('backfill', found.length * SCAN_COST)
    const names = found.flatMap(([name, maker]) =>
      maker === undefined || maker === replica.info.definition ? [] : [name],
    )
    for (let from = 0; from < names.length; from += STEP_NAMES)
      await remake(names.slice(from, from + STEP_NAMES))
    search.after = found.at(-1)?.[0] ?? ''
    if (found.length === SCANNED_NAMES) return
    replica.searched = `${search.tenures} ${outdatedOf(replica)}`
    this.#search = undefined
  }

  /** One step of a round: makes the rows of the next few actors again [rows-follow-code]. */
  async #goRound(makers: string): Promise<void> {
    const { table, remake, replicas, written } = this.#init
    const { stored } = replicas()[0]!
    const isNew = this.#round === undefined
    this.#round ??= {
      makers,
      placing: this.#placing,
      of: replicas(),
      end: stored.verified,
      hasWrapped: false,
    }
    const round = this.#round
    if (isNew) await written() // Rows of a former owner may be on their way, and would overwrite those of this round.
    const names = (await table.makers(stored, stored.verified, STEP_NAMES)).map(([name]) => name)
    await remake(names)
    const isAtEnd = names.length < STEP_NAMES
    const isOver = round.hasWrapped ? isAtEnd || names.at(-1)! >= round.end : isAtEnd && round.end === ''
    round.hasWrapped ||= isAtEnd
    stored.verified = isAtEnd || isOver ? '' : names.at(-1)!
    this.noteOwners()
    if (!isOver || round !== this.#round) return
    for (const replica of round.of) this.#markVerified(replica, makers)
    this.#shareOrder(round.of, round.placing)
    this.#round = undefined
  }
}

function addFunctions({ stored, info }: Verified, texts: readonly string[]): void {
  for (const added of texts) {
    const { functions = [] } = stored
    if (!functions.some(([definition, text]) => definition === info.definition && text === added))
      stored.functions = [...functions, [info.definition, added]]
  }
}

const outdatedOf = ({ stored, info }: Verified): number => outdatedIn(stored, info.definition)
