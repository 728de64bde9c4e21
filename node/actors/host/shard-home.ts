// What the home of a shard does besides serving calls. It answers for the names in the shard, writes the tombstones of
// deleted actors, takes back actors that need no entry any more, and follows the options of its class.

import { optionsAt, versionAt } from '../../../mesh/abilities.ts'
import { type ActorKey, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { classKey } from '../../../mesh/registry/class.ts'
import { calledEpoch } from '../../../mesh/registry/life-numbers.ts'
import { digestOfOptions, fitsShard, shardToRejoin } from '../../../mesh/registry/shards.ts'
import type { ActorEntry, CommandResult, GroupOptions, ShardMember } from '../../../mesh/registry/types.ts'
import { Debounce, NO_LIMIT_MS, within } from '../../timing.ts'
import { asMember } from '../activation/shard-members.ts'
import { Recent } from '../call/cancellation.ts'
import type { Made } from '../messages/encryption.ts'
import type { Claim, Claimed, Name } from '../messages/member-questions.ts'
import { isSharded } from '../type/type-info.ts'
import type { Copier } from './copier.ts'
import type { HostParts, Resident } from './residents.ts'

/** Chores are gathered for this long. */
const CHORES_MS = 1000
/** An actor keeps its entry for this long. Whoever has detached it sends the next command meanwhile. */
const LINGER_MS = 10_000
/** Names in one command. */
const AT_A_TIME = 500
/** If a new actor has no record by then, an entry says that it exists. */
const FIRST_START_MS = 1000
/** A claim is repeated within seconds. */
const MAX_CLAIMS = 10_000

export interface ShardHomeInit extends HostParts {
  readonly copier: Copier
  /** False once its release has begun. */
  readonly isOpen: (group: ActorEntry) => boolean
  readonly buried: () => void
}

/** The options of the class here, if the shard has others, and no peer's class has any but these. */
export function newOptionsFor({ mesh, types }: HostParts, shard: ActorEntry): GroupOptions | undefined {
  const info = types.find(typeOfActor(shard.key))
  if (shard.census === undefined || info === undefined || !isSharded(info) || fitsShard(info.options, shard))
    return undefined
  const { peers, boots } = mesh.registry!
  const own = digestOfOptions(info.options)
  const hosts = [...peers.values()].filter(
    ({ canHost, boot }) => canHost && boots.get(boot)?.status === 'live',
  )
  return hosts.every((peer) => (optionsAt(peer, info.name) ?? own) === own) ? info.options : undefined
}

export class ShardHome {
  readonly #init: ShardHomeInit
  readonly #claims = new Recent<Promise<Claimed>>(MAX_CLAIMS)
  readonly #chores: Debounce
  /** Since when each actor here has needed no entry. */
  #ordinarySince = new Map<ActorKey, number>()
  #isWorking = false
  #stopped = false

  constructor(init: ShardHomeInit) {
    this.#init = init
    this.#chores = new Debounce(init.clock, CHORES_MS, () => void this.#work())
  }

  /** The registry has changed, or an actor with an entry has fallen asleep. */
  look(): void {
    if (!this.#stopped) this.#chores.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#chores.stop()
  }

  member(name: Name): Promise<ShardMember | null> {
    const { mesh, journals } = this.#init
    return this.#with(name, async ({ group, entry, activation }) => {
      // The version of an older state may be outdated by the time that the asker uses it.
      const details = activation?.log.details
      if (entry !== undefined) return asMember(mesh.registry!, entry, details?.init && details)
      await journals.confirm(group.options.class) // no other home can have it
      return null
    })
  }

  async claim(claim: Claim): Promise<Claimed> {
    const before = this.#claims.get(claim.token)
    return (
      before ??
      this.#with(
        claim,
        (resident) =>
          this.#claims.get(claim.token) ?? this.#claims.add(claim.token, this.#claim(resident, claim)),
      )
    )
  }

  /**
   * Gives a free name an entry of its own (shards S2). It stays held until the head has answered, or this boot is over.
   */
  createAlone({ key: actor, group }: Resident, { options, init }: Made): Promise<CommandResult> {
    const { mesh, residents } = this.#init
    const command = {
      kind: 'create',
      again: false,
      actor,
      options,
      init,
      home: null,
      shardEpoch: group.epoch,
    } as const
    return residents.hold(actor, mesh.command(command, NO_LIMIT_MS))
  }

  #with<Result>({ actor, shardEpoch }: Name, work: (resident: Resident) => Promise<Result>): Promise<Result> {
    return this.#init.residents.with(actor, (resident) => {
      const { group } = resident
      if (group.key !== actor && group.epoch === shardEpoch && this.#init.isOpen(group)) return work(resident)
      throw new Error('does not have its shard at present')
    })
  }

  async #claim(resident: Resident, claim: Claim): Promise<Claimed> {
    const { mesh, residents, members, journals, clock } = this.#init
    if (claim.options.keyId !== mesh.registry!.keyId) return 'wrong-key'
    if (resident.entry !== undefined)
      return journals.confirm(resident.group.options.class).then(() => 'name-taken')
    if (claim.isCopy || !fitsShard(claim.options, resident.group)) {
      const result = await this.createAlone(resident, claim)
      if (result.ok) return 'created'
      if (result.why === 'name-taken' || result.why === 'wrong-key') return result.why
      throw new Error(result.detail)
    }
    const activation = residents.bear(resident, claim.init)
    const { entry, log } = activation
    await within(clock, activation.wake(), FIRST_START_MS, undefined)
    if (log.now !== undefined) await log.now.whenDurable(1)
    else await members.detach(entry, log.details)
    if (log.now === undefined && !mesh.registry!.actors.has(entry.key))
      throw new Error('has lost its shard meanwhile')
    return 'created'
  }

  async #work(): Promise<void> {
    if (this.#isWorking) return this.look()
    this.#isWorking = true
    const outcomes = await Promise.allSettled([this.#bury(), this.#takeBack(), this.#followOptions()])
    this.#isWorking = false
    if (outcomes.some(({ status }) => status === 'rejected')) this.look()
  }

  async #bury(): Promise<void> {
    const { mesh, copier, residents, buried } = this.#init
    const { actors, forgotten } = mesh.registry!
    const deleted = [...forgotten.unburied].flatMap((actor) => {
      const shard = residents.groupOf(actors.shardOf(actor))
      if (shard?.status.kind !== 'running') return []
      return {
        actor,
        incarnation: forgotten.names.get(actor)!.incarnation,
        epoch: shard.epoch,
        options: shard.options,
      }
    })
    for (const some of inBatches(deleted)) {
      // An entry of the name's next life hides the old records, wherever that lives (shards S1).
      const members = some.filter(({ actor }) => !mesh.registry!.actors.has(actor))
      const { failed } = await copier.bury(
        some[0]!.options.class,
        new Map(members.map(({ actor, incarnation }) => [actor, incarnation])),
      )
      const done = some.flatMap(({ options: _, ...each }) => (failed.has(each.actor) ? [] : each))
      if (failed.size > 0) this.look()
      if (done.length === 0) continue
      buried()
      await mesh.command({ kind: 'buried', actors: done })
    }
  }

  async #takeBack(): Promise<void> {
    const { mesh, copier, residents, journals, clock, boot } = this.#init
    const now = clock.now()
    const ordinary = residents
      .running()
      .filter((actor) => shardToRejoin(mesh.registry!, actor) && this.#isUndisturbed(actor))
    this.#ordinarySince = new Map(ordinary.map(({ key }) => [key, this.#ordinarySince.get(key) ?? now]))
    const due = ordinary.filter(({ key }) => now - this.#ordinarySince.get(key)! >= LINGER_MS)
    if (ordinary.length > 0) this.look()
    const beside: ActorEntry[] = []
    for (const entry of due) {
      const { key: actor, epoch } = entry
      const shard = shardToRejoin(mesh.registry!, entry)!
      this.#ordinarySince.delete(actor)
      if (shard.home === boot && epoch >= shard.epoch) beside.push(entry)
      else mesh.command({ kind: 'move', actor, epoch, to: peerOfBoot(shard.home!) }).catch(() => {}) // it is asked for again
    }
    for (const some of inBatches(beside)) {
      const wanted = some[0]!.options.class
      const present = await journals.current(wanted)
      if (!journals.olderAreClosed(present.key)) continue // their history would stay behind
      const { journal, failed } = await copier.copy(
        wanted,
        some.map(({ key }) => key),
        undefined,
      )
      const isThere = (key: ActorKey): boolean =>
        (residents.awake.get(key)?.log.position ?? residents.passive.get(key))?.journal === journal
      const actors = some.flatMap(({ key: actor, epoch }) =>
        failed.has(actor) || !isThere(actor) ? [] : { actor, epoch },
      )
      if (journal === present.key && actors.length > 0)
        // That journal is still open, so it becomes a source of the shard (shards S4).
        await mesh.command({ kind: 'attach', journal, actors })
    }
  }

  /**
   * It has a state, and its callers would not notice its return: it sleeps, or keeps its home and the epoch in their
   * calls.
   */
  #isUndisturbed(actor: ActorEntry): boolean {
    const { mesh, residents, boot } = this.#init
    const { key, sources, version = 0 } = actor
    const shard = shardToRejoin(mesh.registry!, actor)!
    const there = mesh.registry!.peers.get(peerOfBoot(shard.home!))
    const activation = residents.awake.get(key)
    if (activation !== undefined)
      return activation.live?.isBusy === false && shard.home === boot && calledEpoch(actor) === shard.epoch
    return (sources.length > 0 || residents.has(key)) && versionAt(there ?? {}, typeOfActor(key)) >= version
  }

  /** The release brings the registry the new options. */
  async #followOptions(): Promise<void> {
    const { mesh, residents } = this.#init
    const outdated = residents.running().filter((group) => newOptionsFor(this.#init, group) !== undefined)
    await Promise.all(
      outdated.map(({ key: actor, epoch }) => mesh.command({ kind: 'move', actor, epoch, to: mesh.self })),
    )
  }
}

/** Each batch is for one journal and one command. */
function* inBatches<Item extends Pick<ActorEntry, 'options'>>(
  items: readonly Item[],
): Iterable<readonly Item[]> {
  for (const alike of Map.groupBy(items, ({ options }) => classKey(options.class)).values())
    for (let from = 0; from < alike.length; from += AT_A_TIME) yield alike.slice(from, from + AT_A_TIME)
}
