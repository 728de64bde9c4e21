// Lets one actor at most take a unique key (ADR 0061). A look at the index is not enough, because a row appears only after
// its change is committed, and two actors could both find none. So an owner first notes an *intent* in its memory, and then
// asks a replica of the index who has a row or an intent with that key (arbiter.ts).
//
// The users "ada" and "bob" take the same address at the same time. Both methods have returned, and nothing is recorded yet:
//
//     Ada's owner                                        Bob's owner
//     notes her intent, and asks                         notes his intent, and asks
//     hears of Bob, a higher name: keeps her intent      hears of Ada, a lower name: withdraws his intent
//     asks again, hears of nobody: `claim` resolves      asks again, hears of Ada, and waits
//     her record is acknowledged, so her intent ends
//                                                        asks again, hears of her row: TAKEN, and his change is dropped
//
// Each notes before it asks, so at least one of them sees the other. Had Ada's host died before it wrote her record, her intent
// would have gone with it. After the recovery Bob's owner would hear of nobody, note his intent again, ask once more, and get
// the address. Only states hold keys, so a crash leaves no reservation to clean up.
//
// - [intent-outlasts-write] An intent stays until its record is acknowledged, or its log has failed. A boot that is over
//   answers nothing, so rivals wait until its journals are sealed.
// - [lowest-name-goes-first] An actor that sees the intent of a lower name withdraws all of its own, until that one is gone.
//   Only a row makes a change fail, so a rival that gives up takes nothing from the others.

import { LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import { decodeUser } from '../../../../checkpoint/records/codec.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { type Able, versionAt } from '../../../../mesh/capabilities.ts'
import { type ActorKey, actorKey, nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import type { Ballot } from '../../../../mesh/log-types.ts'
import { compareBallots } from '../../../../mesh/logs/ballot.ts'
import { liveHostsOf } from '../../../../mesh/registry/migrations.ts'
import type { PeerEntry } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import type { Claimant, EndClaim } from '../../../kernel/activation/shared/guards.ts'
import { Backoff, sleep, within } from '../../../ports/timing.ts'
import { BUILDING_MS, QUERY_MS, type QueryParts, RETRY_MS } from '../parts.ts'
import {
  CLAIM,
  INTENTS,
  type Intents,
  type IntentsRequest,
  MOST_ROWS,
  OPINION,
  type Opinion,
  type OpinionRequest,
  type Ruling,
} from '../query-requests.ts'
import { compareUnique, definitionAt, replicasFor, textAt } from '../rows/index-hosts.ts'
import { type IndexInfo, indexesOf } from '../rows/indexes.ts'
import { placementOf } from './arbiter.ts'
import type { AddedKeys } from './index-guard.ts'
import { OwnKeys } from './own-keys.ts'

/** How soon a claim that waits for an answer notices that nobody wants it any more. */
const LOOK_MS = 250
/** A larger state is not sent to other hosts for their opinion, because each try of its claim would send it again. */
const OPINION_BYTES = 1024 * 1024

interface ValueIntent {
  readonly name: string
}

interface ClaimObstacle {
  readonly kind: 'lower rival' | 'higher rival' | 'not ready' | 'outage'
  readonly why: string
}

/** A claim after its ruling. `differs` is what the arbiter was told. `isOther` is false for the actor and its partners. */
interface RuledClaim {
  readonly differs: boolean
  readonly isInDoubt: boolean
  readonly isPrecaution: boolean
  readonly isOther: (name: string) => boolean
  readonly partners: readonly string[]
}

/** The open claims on one index. They are kept by its name and not its definition, so two releases see each other's intents. */
interface Claims {
  readonly intents: Map<string, Set<ValueIntent>>
  /** The highest ballot that an arbiter has shown. Each claim names it [arbiter-sees-all-claims]. */
  promised: Ballot | undefined
  /** Made at the first claim that the rows allow. */
  own?: OwnKeys
  /** The last result of `OwnKeys.differsFromOwners`. */
  differs?: boolean
}

const notInTime = (actor: ActorKey, last: ClaimObstacle | undefined): Error =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `${actor} could not find out in time whether a unique value is free${last ? `, because ${last.why}` : ''}. Nothing was changed: try it again`,
    { executed: 'no' },
  )

/** About the memory of a claimed key beside its text: its intent, and its place in requests and rulings. */
const KEY_BYTES = 512

const bytesOf = (added: readonly AddedKeys[]): number =>
  added.flatMap(({ keys }) => keys).reduce((sum, key) => sum + KEY_BYTES + 2 * key.length, 0)

const outage = ({ title }: IndexInfo, why: string): ClaimObstacle => ({
  kind: 'outage',
  why: `${title} cannot be read: ${why}`,
})

const taken = (actor: ActorKey, { title, name }: IndexInfo): Error =>
  new MeshError(
    'TAKEN',
    `another ${typeOfActor(actor)} has that value in ${title}, so ${actor} was not changed. Choose another value`,
    { index: name },
  )

const tooManyClaims = (actor: ActorKey): Error =>
  new MeshError(
    'OVERLOADED',
    `${actor} takes many unique values, and its host is checking too many others. Nothing was changed: make fewer such changes at a time`,
  )

export class UniqueValues {
  readonly #parts: QueryParts
  readonly #claims = new Map<string, Claims>()
  /** The memory of the claims that are being checked. */
  #bytes = 0

  constructor(parts: QueryParts) {
    this.#parts = parts
    parts.mesh.answer(INTENTS, (asked) => this.#intents(asked))
    parts.mesh.answer(OPINION, (asked) => this.#opinion(asked))
  }

  /** The hosts that can read this class's states, and may make other keys of them [each-function-has-a-say]. */
  hostsToConsult(type: string, { name, definition, text }: IndexInfo): readonly PeerEntry[] {
    const { mesh, types } = this.#parts
    const { differs } = this.#claimsOf(type, name)
    const others = (mesh.registry ? liveHostsOf(mesh.registry, type) : []).filter((host) => {
      const its = textAt(host, type, name)
      if (host.peer === mesh.self || its === undefined || (its === text && !differs)) return false
      return (
        definitionAt(host, type, name) === definition && versionAt(host, type) === types.find(type)?.version
      )
    })
    // One host stands for all with its text, unless a helper differs.
    return differs ? others : [...new Map(others.map((host) => [textAt(host, type, name), host])).values()]
  }

  /** Takes the keys. Rejects with TAKEN, INDEX_NOT_READY, OVERLOADED, or MESH_UNAVAILABLE once unwanted. */
  async claim(actor: ActorKey, added: readonly AddedKeys[], claimant: Claimant): Promise<EndClaim> {
    const { clock, logger, limits } = this.#parts
    const since = clock.now()
    let withdraw: (() => void) | undefined
    let obstacle: ClaimObstacle | undefined
    let hasWarned = false
    const bytes = bytesOf(added)
    while (bytes >= LARGE_PAYLOAD_BYTES && this.#bytes >= limits.pendingBytes / 2) {
      if (!claimant.isPatient) throw tooManyClaims(actor)
      await sleep(clock, LOOK_MS)
      if (!claimant.isWanted()) throw notInTime(actor, undefined)
    }
    this.#bytes += bytes
    try {
      for (const pause = new Backoff(...RETRY_MS); ; await sleep(clock, pause.next())) {
        if (obstacle === undefined || obstacle.kind === 'higher rival')
          withdraw ??= this.#noteIntent(actor, added)
        const looks = Promise.all(added.map((each) => this.#findObstacle(actor, each, claimant)))
        const found = await this.#whileWanted(looks, claimant, actor, obstacle)
        obstacle = found.find((each) => each && each.kind !== 'higher rival') ?? found.find(Boolean)
        const end = withdraw
        if (obstacle === undefined && end !== undefined)
          return (log) => (log ? log.onceDurable(log.sequence, end, end) : end()) // [intent-outlasts-write]
        if (obstacle === undefined) pause.reset()
        else if (obstacle.kind.endsWith('rival') && clock.now() - since > (claimant.rivalMs ?? Infinity))
          throw notInTime(actor, obstacle)
        if (obstacle === undefined || obstacle.kind === 'higher rival') continue
        withdraw?.() // [lowest-name-goes-first]
        withdraw = undefined
        if (obstacle.kind !== 'not ready' || hasWarned || clock.now() - since < BUILDING_MS) continue
        const text = `${actor} cannot take a unique value yet, because ${obstacle.why}`
        if (!claimant.isPatient) throw new MeshError('INDEX_NOT_READY', text)
        logger.warn({ actor }, text)
        hasWarned = true
      }
    } catch (error) {
      withdraw?.()
      throw error
    } finally {
      this.#bytes -= bytes
    }
  }

  async #whileWanted<Found>(
    work: Promise<Found>,
    { isWanted }: Claimant,
    actor: ActorKey,
    last: ClaimObstacle | undefined,
  ): Promise<Found> {
    for (;;) {
      const found = await within(this.#parts.clock, work, LOOK_MS, undefined)
      if (!isWanted()) throw notInTime(actor, last)
      if (found !== undefined) return found
    }
  }

  /** Notes the actor's intent to take the keys. Returns the function that withdraws the intent. */
  #noteIntent(actor: ActorKey, added: readonly AddedKeys[]): () => void {
    const intent = { name: nameOfActor(actor) }
    const places = added.flatMap(({ index, keys }) => {
      const { intents } = this.#claimsOf(typeOfActor(actor), index.name)
      return keys.map((key) => [intents, key] as const)
    })
    for (const [intents, key] of places) intents.set(key, (intents.get(key) ?? new Set()).add(intent))
    return () => {
      for (const [intents, key] of places) {
        const its = intents.get(key)
        if (its?.delete(intent) && its.size === 0) intents.delete(key)
      }
    }
  }

  #claimsOf(type: string, index: string): Claims {
    const title = `${type} ${index}`
    if (!this.#claims.has(title)) this.#claims.set(title, { intents: new Map(), promised: undefined })
    return this.#claims.get(title)!
  }

  #intents({ boot, type, index, ballot }: IntentsRequest): Intents {
    if (boot !== this.#parts.mesh.boot) throw new Error('has started anew') // [intent-outlasts-write]
    const claims = this.#claimsOf(type, index)
    if (claims.promised === undefined || compareBallots(ballot, claims.promised) > 0) claims.promised = ballot
    const lowest = (its: Set<ValueIntent>) =>
      [...new Set(Array.from(its, ({ name }) => name))].sort().slice(0, 2)
    return {
      promised: claims.promised,
      intents: Array.from(claims.intents, ([key, its]) => [key, lowest(its)]),
    }
  }

  /** Undefined if the keys were free at some moment after this call. Rejects with TAKEN. */
  async #findObstacle(
    actor: ActorKey,
    added: AddedKeys,
    claimant: Claimant,
  ): Promise<ClaimObstacle | undefined> {
    const { index, keys } = added
    const name = nameOfActor(actor)
    const claims = this.#claimsOf(typeOfActor(actor), index.name)
    const { differs = false } = claims
    const asked: Promise<Ruling>[] = []
    for (let from = 0; from < keys.length; from += MOST_ROWS)
      asked.push(this.#ask(actor, { ...added, keys: keys.slice(from, from + MOST_ROWS) }, claimant, differs))
    const rulings = await Promise.all(asked).catch(reasonOf)
    if (typeof rulings === 'string') return outage(index, rulings)
    // Ignore the actor's own rows and intents, which are from its earlier changes.
    const isOther = (other: string): boolean => other !== name && !claimant.partners?.includes(other)
    const others = (among: 'holders' | 'rivals'): readonly string[] =>
      rulings.flatMap((ruling) => ruling[among].flatMap(([, names]) => names)).filter(isOther)
    if (others('holders').length > 0) throw taken(actor, index)
    if (!claimant.isConversion && this.#hasLaterHost(actor)) {
      claimant.awaitMove?.()
      return {
        kind: 'not ready',
        why: 'its shard has yet to move to a host with the new version of a unique index',
      }
    }
    const why = rulings.find((ruling) => ruling.why !== '')?.why
    if (why !== undefined && !claimant.isConversion)
      return { kind: 'not ready', why: `${index.title} is not ready: ${why}` }
    const rivals = others('rivals')
    if (rivals.length > 0) {
      const kind = rivals.some((rival) => rival < name) ? 'lower rival' : 'higher rival'
      return { kind, why: 'another actor is about to take it' }
    }
    if (claimant.isConversion) return undefined
    const doubted = rulings.filter(({ isInDoubt }) => isInDoubt)
    return this.#checkOwnKeys(actor, added, {
      differs,
      isInDoubt: doubted.length > 0,
      isPrecaution: doubted.every(({ isPrecaution }) => isPrecaution),
      isOther,
      partners: claimant.partners ?? [],
    })
  }

  /** Like `#findObstacle`, for keys that have neither rows nor rivals [doubted-rows-prove-nothing]. */
  async #checkOwnKeys(
    actor: ActorKey,
    added: AddedKeys,
    { differs, isInDoubt, isPrecaution, isOther, partners }: RuledClaim,
  ): Promise<ClaimObstacle | undefined> {
    const { index, keys } = added
    const type = typeOfActor(actor)
    const claims = this.#claimsOf(type, index.name)
    const own = this.#ownKeysOf(type, index)
    let areHeld: boolean | string = false
    try {
      if (!isInDoubt && !differs) own.endDoubt()
      const differsNow = await own.differsFromOwners()
      claims.differs = differsNow
      // The arbiter has not looked for the rivals of a function that differs [other-function-is-rival].
      if (differsNow && !differs) return outage(index, 'its function differs between the hosts')
      const needsStates = differsNow || (isInDoubt && (!isPrecaution || (await own.areStatesSmall())))
      if (needsStates) areHeld = await own.areHeld(keys, (other) => isOther(nameOfActor(other)))
      areHeld ||= await this.#consult(actor, added, partners)
    } catch (error) {
      return outage(index, reasonOf(error))
    }
    if (areHeld === true) throw taken(actor, index)
    if (areHeld === false) return undefined
    return { kind: 'not ready', why: `another function may have made rows of ${index.title}, and ${areHeld}` }
  }

  #ownKeysOf(type: string, index: IndexInfo): OwnKeys {
    const claims = this.#claimsOf(type, index.name)
    claims.own ??= new OwnKeys(this.#parts, this.#parts.types.find(type)!, index)
    return claims.own
  }

  /** Like `OwnKeys.areHeld`, by the functions of other hosts [each-function-has-a-say]. */
  async #consult(
    actor: ActorKey,
    { index, state }: AddedKeys,
    partners: readonly string[],
  ): Promise<boolean | string> {
    if (state === undefined || state.length > OPINION_BYTES) return false
    const type = typeOfActor(actor)
    const asked = { type, index: index.name, name: nameOfActor(actor), state, partners }
    const opinions = await Promise.all(
      this.hostsToConsult(type, index).map(({ boot }) =>
        this.#parts.requests.ask(boot, OPINION, asked, QUERY_MS),
      ),
    )
    return opinions.some(({ isTaken }) => isTaken) || (opinions.find(({ why }) => why !== '')?.why ?? false)
  }

  async #opinion({ type, index, name, state, partners }: OpinionRequest): Promise<Opinion> {
    const { types, makeRef } = this.#parts
    const info = indexesOf(types.find(type)).find((each) => each.name === index)
    if (!info?.isUnique) throw new Error('has no such unique index')
    const actor = actorKey(type, name)
    const counts = (other: ActorKey): boolean => other !== actor && !partners.includes(nameOfActor(other))
    const next = decodeUser(state, makeRef) as object
    const areHeld = await this.#ownKeysOf(type, info).areGainedHeld(actor, next, counts)
    return { why: typeof areHeld === 'string' ? areHeld : '', isTaken: areHeld === true }
  }

  /** Whether the shard must move to a newer unique index, which may find the value taken [shards-follow-unique-index]. */
  #hasLaterHost(actor: ActorKey): boolean {
    const { mesh } = this.#parts
    const [registry, type] = [mesh.registry!, typeOfActor(actor)]
    const isLater = (host: Able): boolean =>
      compareUnique(host, registry.peers.get(mesh.self) ?? host, type) > 0
    if (!liveHostsOf(registry, type).some(isLater)) return false
    return (
      registry.shards.types.get(type)?.downgradeTo === undefined &&
      mesh.ownerWith(actor, isLater) !== undefined
    )
  }

  /** All owners try the replicas in the same order, so the first that is ready becomes the arbiter. */
  async #ask(
    actor: ActorKey,
    { index: { name: index, definition, text }, keys, isRepair }: AddedKeys,
    { isConversion }: Claimant,
    differs: boolean,
  ): Promise<Ruling> {
    const type = typeOfActor(actor)
    const { mesh, requests, checkOpen } = this.#parts
    const refusals: string[] = []
    let unready: Ruling | undefined
    checkOpen()
    for (const { boot } of replicasFor(mesh.registry!, type, index, definition))
      try {
        const { promised } = this.#claimsOf(type, index)
        const claim = {
          type,
          index,
          name: nameOfActor(actor),
          isRepair,
          ...(isConversion && { isConversion }),
          keys,
          definition,
          text,
          ...(differs && { differs }),
          promised,
          placement: placementOf(mesh.registry!, type),
        }
        const ruling = await requests.ask(boot, CLAIM, claim, QUERY_MS)
        if (ruling.why === '') return ruling
        unready ??= ruling
      } catch (error) {
        refusals.push(reasonOf(error))
      }
    // A conversion goes on without a ruling, but only if no replica could have given one.
    if (unready === undefined || (isConversion && refusals.length > 0))
      throw new Error(refusals.join('; ') || 'no host with that index is running')
    return unready
  }
}
