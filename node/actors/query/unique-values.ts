// Lets one actor at most take a unique key (ADR 0062). Only states hold keys. While a change is on its way into a state, its
// owner has an *intent* in memory, which ends with the process.
//
// - [intents-before-rows] An owner notes its intent, learns the present owners from the head, reads their intents, and only
//   then the index. So the later of two rivals sees the intent or the row of the earlier.
// - [intent-outlasts-write] An intent stays until its record is acknowledged, or its log has failed. A boot that is over
//   answers nothing, so rivals wait until its journals are sealed.
// - [lowest-name-goes-first] An actor that sees the intent of a lower name withdraws all of its own, until that one is gone.
//   Only a row makes a change fail, so a rival that gives up takes nothing from the others.

import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { SharedRun } from '../../../checkpoint/store/shared-run.ts'
import type { Able } from '../../../mesh/capabilities.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { liveHostsOf, ownersOf, shardsOfType } from '../../../mesh/registry/migrations.ts'
import { IndexNotReadyError, MeshUnavailableError, TakenError } from '../../api/errors.ts'
import { Backoff, sleep, within } from '../../ports/timing.ts'
import type { AddedKeys, Claimant, EndClaim } from '../activation/services.ts'
import { INTENTS, type IntentsRequest, MOST_ROWS, type NamesByKey } from '../messages/query-requests.ts'
import { type IndexInfo, rankOf } from '../type/indexes.ts'
import { BUILDING_MS, type IndexClient } from './index-client.ts'
import { compareUnique, definitionAt } from './index-hosts.ts'
import { ANSWER_MS, type QueryParts, RETRY_MS } from './parts.ts'

/** How soon a claim that waits for an answer notices that nobody wants it any more. */
const LOOK_MS = 250

interface Intent {
  readonly name: string
}

/** What one round has found out about some keys of an index. */
interface Round {
  readonly rivals: ReadonlyMap<string, readonly string[]>
  /** Undefined while the index is being built. */
  readonly holders: ReadonlyMap<string, readonly string[]> | undefined
  /** Why the index is not ready; otherwise empty. */
  readonly why: string
}

/** The claims that come during a round share the next one. */
interface Rounds {
  readonly keys: Set<string>
  readonly next: SharedRun<Round>
}

interface Obstacle {
  readonly kind: 'lower rival' | 'higher rival' | 'not ready' | 'outage'
  readonly why: string
}

/** By the index's name and not its definition, so that two releases see each other's intents. */
const placeOf = (title: string, key: string): string => `${title} ${key}`

const notInTime = (actor: ActorKey, last: Obstacle | undefined): Error =>
  new MeshUnavailableError(
    `${actor} could not find out in time whether a unique value is free${last ? `, because ${last.why}` : ''}. Nothing was changed: try it again`,
    { executed: 'no' },
  )

export class UniqueValues {
  readonly #parts: QueryParts
  readonly #clientOf: (type: string, index: string) => IndexClient
  readonly #intents = new Map<string, Set<Intent>>()
  readonly #rounds = new Map<IndexInfo, Rounds>()

  constructor(parts: QueryParts, clientOf: (type: string, index: string) => IndexClient) {
    this.#parts = parts
    this.#clientOf = clientOf
    parts.mesh.answer(INTENTS, (asked) => this.#intentsOn(asked))
  }

  /** Rejects with TakenError, IndexNotReadyError, or with MeshUnavailableError once it is not wanted any more. */
  async claim(actor: ActorKey, added: readonly AddedKeys[], claimant: Claimant): Promise<EndClaim> {
    const { clock, logger } = this.#parts
    const since = clock.now()
    let withdraw: (() => void) | undefined
    let obstacle: Obstacle | undefined
    let hasWarned = false
    try {
      for (const pause = new Backoff(...RETRY_MS); ; await sleep(clock, pause.next())) {
        if (obstacle === undefined || obstacle.kind === 'higher rival') withdraw ??= this.#note(actor, added)
        const looks = Promise.all(added.map((each) => this.#look(actor, each, claimant)))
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
        if (!claimant.isPatient) throw new IndexNotReadyError(text)
        logger.warn({ actor }, text)
        hasWarned = true
      }
    } catch (error) {
      withdraw?.()
      throw error
    }
  }

  async #whileWanted<Found>(
    work: Promise<Found>,
    { isWanted }: Claimant,
    actor: ActorKey,
    last: Obstacle | undefined,
  ): Promise<Found> {
    for (;;) {
      const found = await within(this.#parts.clock, work, LOOK_MS, undefined)
      if (!isWanted()) throw notInTime(actor, last)
      if (found !== undefined) return found
    }
  }

  /** Returns the function that withdraws the intent. */
  #note(actor: ActorKey, added: readonly AddedKeys[]): () => void {
    const intent = { name: nameOfActor(actor) }
    const places = added.flatMap(({ index, keys }) => keys.map((key) => placeOf(index.title, key)))
    for (const place of places) this.#intents.set(place, (this.#intents.get(place) ?? new Set()).add(intent))
    return () => {
      for (const place of places) {
        const intents = this.#intents.get(place)
        if (intents?.delete(intent) && intents.size === 0) this.#intents.delete(place)
      }
    }
  }

  #intentsOn({ boot, title, keys }: IntentsRequest): NamesByKey {
    if (boot !== this.#parts.mesh.boot) throw new Error('has started anew') // [intent-outlasts-write]
    return keys.flatMap((key) => {
      const names = new Set(Array.from(this.#intents.get(placeOf(title, key)) ?? [], ({ name }) => name))
      return names.size === 0 ? [] : [[key, [...names].sort().slice(0, 2)] as const]
    })
  }

  /** Undefined if the keys were free in a round that began after this call. Rejects with TakenError. */
  async #look(
    actor: ActorKey,
    { index, keys }: AddedKeys,
    claimant: Claimant,
  ): Promise<Obstacle | undefined> {
    const name = nameOfActor(actor)
    const rounds = this.#roundsOf(typeOfActor(actor), index)
    for (const key of keys) rounds.keys.add(key)
    const round = await rounds.next.request().catch(reasonOf)
    if (typeof round === 'string') return { kind: 'outage', why: `${index.title} cannot be read: ${round}` }
    // The actor's own rows and intents are from its earlier changes.
    const others = (names: Round['holders']): readonly string[] =>
      keys
        .flatMap((key) => names?.get(key) ?? [])
        .filter((other) => other !== name && !claimant.partners?.includes(other))
    if (others(round.holders).length > 0)
      throw new TakenError(
        `another ${typeOfActor(actor)} has that value in ${index.title}, so ${actor} was not changed. Choose another value`,
        index.name,
      )
    if (this.#hasLaterHost(actor)) {
      claimant.awaitMove?.()
      return {
        kind: 'not ready',
        why: 'its shard has yet to move to a host with the new version of a unique index',
      }
    }
    if (round.holders === undefined)
      return { kind: 'not ready', why: `${index.title} is not ready: ${round.why}` }
    const rivals = others(round.rivals)
    if (rivals.length === 0) return undefined
    const kind = rivals.some((rival) => rival < name) ? 'lower rival' : 'higher rival'
    return { kind, why: 'another actor is about to take it' }
  }

  /** [shards-follow-unique-index]. That host's function may find the value taken. */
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

  #roundsOf(type: string, index: IndexInfo): Rounds {
    const keys = new Set<string>()
    const begin = (): Promise<Round> => {
      const asked = [...keys]
      keys.clear()
      return this.#round(type, index, asked)
    }
    if (!this.#rounds.has(index)) this.#rounds.set(index, { keys, next: new SharedRun(begin) })
    return this.#rounds.get(index)!
  }

  /** [intents-before-rows] */
  async #round(type: string, { name, title, definition }: IndexInfo, all: string[]): Promise<Round> {
    const { mesh, requests } = this.#parts
    await mesh.catchUp(ANSWER_MS)
    const owners = new Set(shardsOfType(mesh.registry!, type).flatMap(({ owner }) => owner ?? []))
    const [rivals, holders] = [new Map<string, readonly string[]>(), new Map<string, readonly string[]>()]
    // [one-function-per-claim]. Such an owner would not see that its key is the same as this one.
    const isEarlier = (host: Able): boolean =>
      rankOf(definitionAt(host, type, name) ?? definition) < rankOf(definition)
    if (ownersOf(mesh.registry!, type).some(isEarlier))
      return {
        rivals,
        holders: undefined,
        why: 'a host with an earlier version of it still has actors of the type',
      }
    while (all.length > 0) {
      const keys = all.splice(0, MOST_ROWS)
      const asked = [...owners].map((boot) => requests.ask(boot, INTENTS, { boot, title, keys }, ANSWER_MS))
      for (const [key, names] of (await Promise.all(asked)).flat())
        rivals.set(key, names.concat(rivals.get(key) ?? []))
      const answer = await this.#clientOf(type, name).holdersOf(keys, definition)
      if (answer.holders === undefined) return { rivals, holders: undefined, why: answer.why }
      for (const [key, names] of answer.holders) holders.set(key, names)
    }
    return { rivals, holders, why: '' }
  }
}
