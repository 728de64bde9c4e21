// The arbiter of a unique index is the replica that owners ask whether a key is free (ADR 0061).
//
// Ada's owner has noted its intent to take ada@example.com, and asks. To be sure, the arbiter makes a *round*: it reads the
// intents of all owners, and then lets its rows catch up. That takes three round trips, and messages to all hosts.
// A moment later, Bob's owner asks for bob@example.com. The arbiter still knows all keys of that round, and every claim since then
// has come through it. So if it has not heard of the key, and has no row with it, it answers at once.
//
// Nothing elects an arbiter, and owners with different registries may ask different replicas. So a round has a ballot, as in Paxos.
// An owner promises to use no lower one, and names its promise in each claim. That is how the former arbiter learns that claims
// have gone past it.
//
// - [intents-before-rows] A round learns the present owners, reads their intents, and only then the rows. So the later of two
//   rivals sees the intent or the row of the earlier.
// - [arbiter-sees-all-claims] A claim needs no round if its owner has promised the ballot of the last one, the shards have had the
//   same owners since, all with the same index, and neither that round nor a later claim has had the key.
// - [other-function-is-rival] An owner with another function may take the same value under another key. So each of its intents is
//   a rival of each claim, and so is each prepared actor.

import { hash } from 'node:crypto'
import { SharedRun } from '../../../../checkpoint/store/shared-run.ts'
import type { Able } from '../../../../mesh/capabilities.ts'
import { type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import type { Ballot } from '../../../../mesh/log-types.ts'
import { compareBallots } from '../../../../mesh/logs/ballot.ts'
import { ownersOf, shardsOfType } from '../../../../mesh/registry/migrations.ts'
import type { PeerEntry, RegistryState } from '../../../../mesh/registry/types.ts'
import { ANSWER_MS, type QueryParts } from '../parts.ts'
import { type ClaimRequest, INTENTS, type NamesByKey, type Ruling } from '../query-requests.ts'
import { definitionAt, textAt } from '../rows/index-hosts.ts'
import { rankOf } from '../rows/indexes.ts'

/** After so many claimed keys, which take about a megabyte, a round is made. It forgets the keys that have rows by then. */
const KEYS_PER_ROUND = 10_000

const placements = new WeakMap<RegistryState, Map<string, string>>()

/** A digest of the owners of a type's shards, and their epochs. */
export function placementOf(registry: RegistryState, type: string): string {
  const known = placements.get(registry) ?? new Map<string, string>()
  if (!known.has(type)) {
    const shards = shardsOfType(registry, type).map(({ key, epoch, owner }) => `${key} ${epoch} ${owner}`)
    placements.set(registry, known.set(type, hash('sha256', shards.sort().join(), 'base64url')))
  }
  return known.get(type)!
}

/** Why another function than that of a claim may have made rows. A new host is only a chance of one. */
export type Doubt = 'other function' | 'new host'

/** What an arbiter needs of its replica. */
export interface ArbitratedRows {
  /** Resolves when the rows have every call that was answered before. */
  catchUp(): Promise<void>
  /** The actors whose open commits take or give up that key. */
  prepared(key: string): readonly string[]
  /** The actors whose open commits move any rows. */
  allPrepared(): readonly string[]
  /** See `Ruling.isInDoubt`. */
  doubtOf(claim: ClaimRequest): Doubt | undefined
  /** The actors whose present rows have the keys, or why the rows cannot tell whether a key of that definition is free. */
  holders(claim: ClaimRequest): Promise<NamesByKey | string>
}

interface ArbiterRound {
  readonly ballot: Ballot
  readonly placement: string
  readonly owners: readonly PeerEntry[]
  readonly intents: ReadonlyMap<string, readonly string[]>
  /** The same intents, by their owners. */
  readonly intentsAt: ReadonlyMap<PeerId, NamesByKey>
}

const withNames = (all: NamesByKey): NamesByKey => all.filter(([, names]) => names.length > 0)

export class Arbiter {
  readonly #parts: QueryParts
  readonly #type: string
  readonly #index: string
  readonly #rows: ArbitratedRows
  readonly #rounds = new SharedRun(() => this.#round())
  /** The keys that may have been taken without a row here yet, each with the value of `#begun` when it was claimed. */
  readonly #recentKeys = new Map<string, number>()
  #begun = 0
  /** The number of keys that were claimed since the last round began. */
  #claimed = 0
  /** The highest ballot of which this arbiter knows. */
  #ballot: Ballot | undefined
  #last: ArbiterRound | undefined

  constructor(parts: QueryParts, type: string, index: string, rows: ArbitratedRows) {
    this.#parts = parts
    this.#type = type
    this.#index = index
    this.#rows = rows
  }

  /** Rejects if an owner or the registry cannot be reached. */
  async rule(claim: ClaimRequest): Promise<Ruling> {
    const { keys, promised } = claim
    if (promised) this.#note(promised)
    const last =
      this.#isCurrent(claim) && !keys.some((key) => this.#recentKeys.has(key)) ? this.#last : undefined
    for (const key of keys) this.#recentKeys.set(key, this.#begun)
    this.#claimed += keys.length
    const quick = last && (await this.#ruling(last, claim))
    if (quick?.why === '' && quick.holders.length === 0 && this.#claimed <= KEYS_PER_ROUND) return quick
    // Make a round even if the rows show a holder, because that actor may have given the key up by now.
    return this.#ruling(await this.#rounds.request(), claim)
  }

  /** Whether no claim can have gone to another arbiter since the last round [arbiter-sees-all-claims]. */
  #isCurrent(claim: ClaimRequest): boolean {
    const { promised, placement, definition } = claim
    const last = this.#last
    if (last === undefined || promised === undefined || compareBallots(promised, last.ballot) !== 0)
      return false
    // During a deployment, a host without the unique index gives its actors keys without a claim. Only their rows show that.
    if (last.owners.some((host) => definitionAt(host, this.#type, this.#index) !== definition)) return false
    if (this.#withOtherFunction(last, claim).length > 0) return false
    return placement === last.placement && placement === placementOf(this.#parts.mesh.registry!, this.#type)
  }

  /** The owners that have the definition of the claim, but perhaps another function. */
  #withOtherFunction({ owners }: ArbiterRound, claim: ClaimRequest): readonly PeerEntry[] {
    const { type, index, definition, text, differs, isConversion } = claim
    if (text === undefined || isConversion) return []
    return owners.filter(
      (host) =>
        definitionAt(host, type, index) === definition &&
        (differs || (textAt(host, type, index) ?? text) !== text),
    )
  }

  #note(ballot: Ballot): void {
    if (this.#ballot === undefined || compareBallots(ballot, this.#ballot) > 0) this.#ballot = ballot
  }

  async #ruling(round: ArbiterRound, claim: ClaimRequest): Promise<Ruling> {
    const { owners, intents, intentsAt } = round
    const { keys, definition } = claim
    // An owner with an earlier definition could take the same value under another key [one-function-per-claim].
    const isEarlier = (host: Able): boolean =>
      rankOf(definitionAt(host, this.#type, this.#index) ?? definition) < rankOf(definition)
    // Until its outcome is known, a prepared actor counts as a rival, and not as a holder [prepared-keys-hold-index].
    const prepared = new Map(keys.map((key) => [key, this.#rows.prepared(key)]))
    const others = this.#withOtherFunction(round, claim)
    // [other-function-is-rival]
    const strangers = others.flatMap(({ peer }) => intentsAt.get(peer) ?? []).flatMap(([, names]) => names)
    const anyRivals = others.length === 0 ? [] : [...new Set([...strangers, ...this.#rows.allPrepared()])]
    const doubtBefore = others.length > 0 ? 'other function' : this.#rows.doubtOf(claim)
    const holders =
      !claim.isConversion && owners.some(isEarlier)
        ? 'a host with an earlier version of it still has actors of the type'
        : await this.#rows.holders(claim)
    if (typeof holders === 'string') return { why: holders, holders: [], rivals: [] }
    const doubts = [doubtBefore, this.#rows.doubtOf(claim)].filter((doubt) => doubt !== undefined)
    return {
      why: '',
      holders: withNames(
        holders.map(([key, names]) => [key, names.filter((name) => !prepared.get(key)!.includes(name))]),
      ),
      rivals: withNames(
        keys.map((key, n) => [
          key,
          [...(intents.get(key) ?? []), ...prepared.get(key)!, ...(n === 0 ? anyRivals : [])],
        ]),
      ),
      ...(doubts.length > 0 && { isInDoubt: true, isPrecaution: !doubts.includes('other function') }),
    }
  }

  /** Reads the intents of all owners under a ballot, and only then lets the rows catch up [intents-before-rows]. */
  async #round(): Promise<ArbiterRound> {
    const { mesh, requests } = this.#parts
    const number = ++this.#begun
    this.#claimed = 0
    await mesh.catchUp(ANSWER_MS)
    const [registry, type, index] = [mesh.registry!, this.#type, this.#index]
    const known = this.#ballot
    const ballot = known?.boot === mesh.boot ? known : { n: (known?.n ?? 0) + 1, boot: mesh.boot }
    this.#note(ballot)
    const boots = new Set(shardsOfType(registry, type).flatMap(({ owner }) => owner ?? []))
    const answers = await Promise.all(
      Array.from(boots, (boot) => requests.ask(boot, INTENTS, { boot, type, index, ballot }, ANSWER_MS)),
    )
    for (const { promised } of answers) this.#note(promised)
    if (answers.some(({ promised }) => compareBallots(promised, ballot) !== 0))
      throw new Error('another replica has been asked about unique values at the same time')
    const intents = new Map<string, readonly string[]>()
    for (const [key, names] of answers.flatMap((answer) => answer.intents))
      intents.set(key, names.concat(intents.get(key) ?? []))
    await this.#rows.catchUp()
    // An earlier claim is among the intents, has its row by now, or was given up.
    for (const [key, begun] of this.#recentKeys) if (begun < number) this.#recentKeys.delete(key)
    for (const key of intents.keys()) this.#recentKeys.set(key, this.#begun)
    const intentsAt = new Map(Array.from(boots, (boot, n) => [peerOfBoot(boot), answers[n]!.intents]))
    const owners = ownersOf(registry, type)
    this.#last = { ballot, placement: placementOf(registry, type), owners, intents, intentsAt }
    return this.#last
  }
}
