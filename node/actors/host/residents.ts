// What a host has in memory of its actors: an activation for each that is awake, and a position for each that fell asleep
// in a recent journal. Any other name is looked up in the sources of its group.
//
//  E1 Whoever needs a name while it is being looked up or held waits, and all go on in their order. So an actor is never
//     born twice, nor beside a record that nobody has seen yet.
//  E2 Memory has every actor that has written into a journal of this boot during its group's present stay, until that
//     journal is retired or in the index on disk. Such a source is not read to find a name.

import { NEVER } from '../../../checkpoint/records/records.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type ActorKey, type BootId, isShard, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { isOver } from '../../../mesh/registry/actor-table.ts'
import { isReplaced, nextLife } from '../../../mesh/registry/life-numbers.ts'
import { groupAt, livingMember, memberEntry } from '../../../mesh/registry/shards.ts'
import type { ActorEntry, LifeNumbers, Source } from '../../../mesh/registry/types.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { Activation } from '../activation/activation.ts'
import type { HomeServices } from '../activation/services.ts'
import type { WakeUps } from '../agenda/alarm-clock.ts'
import { diedError } from '../call/call-errors.ts'
import { SourceUnreachable } from '../journal/journal-reader.ts'
import type { Passive } from '../journal/passive.ts'
import { type Newest, newestOf } from '../journal/restore.ts'
import { type Answer, errorAnswer } from '../messages/frames.ts'
import type { ActorTypes } from '../type/known-types.ts'

export interface HostInit extends HomeServices {
  readonly boot: BootId
  readonly types: ActorTypes
  readonly wakeUps: WakeUps
  /** Whether the index on disk has that archive. */
  readonly isOnDisk: (journal: LogKey) => boolean
  /** The share of the heap that is in use, from 0 to 1. */
  readonly heapUsed: (stateBytes: number) => number
}

/** For the parts of a host that work in the background. */
export interface HostParts extends HostInit {
  readonly residents: Residents
}

/** What is known of a name at this moment. It counts only until the next `await`. */
export interface Resident {
  readonly key: ActorKey
  readonly group: ActorEntry
  /** Undefined if no actor has the name. */
  readonly entry: ActorEntry | undefined
  /**
   * At most one of these three is defined. The last two may be a tombstone, and the last the record of a deleted actor.
   */
  readonly activation?: Activation
  readonly passive?: Passive
  readonly newest?: Newest | undefined
}

/** Called when it is worth asking for the name again, or with the reason why it cannot be looked up. */
export type Waiter = (why?: string) => void

export interface ResidentsOwner {
  woken(): void
  asleep(actor: ActorKey): void
}

interface Line {
  readonly waiters: Waiter[]
  /** The actor has come into memory meanwhile, so what is found may be outdated. */
  isStale: boolean
}

const isSameLife = (a: LifeNumbers, b: LifeNumbers): boolean =>
  a.epoch === b.epoch && a.incarnation === b.incarnation

export const moved = ({ incarnation, epoch }: ActorEntry): Answer => ({ kind: 'moved', incarnation, epoch })

export class Residents {
  readonly #init: HostInit
  readonly #owner: ResidentsOwner
  readonly #awake = new Map<ActorKey, Activation>()
  readonly #passive = new Map<ActorKey, Passive>()
  readonly #lines = new Map<ActorKey, Line>()
  /** The result of a lookup, while its line goes on. */
  #found: { readonly key: ActorKey; readonly newest: Newest | undefined } | undefined
  /** The journals of this boot, and whether memory still has their actors (E2). */
  readonly #journals = new Map<LogKey, boolean>()
  /** The groups of which memory has or had something, with the epoch of the oldest such thing. */
  readonly #groups = new Map<ActorKey, number>()
  /** By group: why the last lookup failed. */
  readonly #problems = new Map<ActorKey, string>()
  #stopped = false

  constructor(init: HostInit, owner: ResidentsOwner) {
    this.#init = init
    this.#owner = owner
  }

  get awake(): ReadonlyMap<ActorKey, Activation> {
    return this.#awake
  }

  get passive(): ReadonlyMap<ActorKey, Passive> {
    return this.#passive
  }

  /** The group of the name, if it is at home here. */
  groupOf(key: ActorKey): ActorEntry | undefined {
    const group = this.#init.mesh.registry?.actors.groupOf(key)
    return group?.home === this.#init.boot && !this.#stopped ? group : undefined
  }

  /** The groups that are at home here, and stay. */
  running(): readonly ActorEntry[] {
    const all = [...(this.#init.mesh.registry?.actors.values() ?? [])]
    return all.filter(
      ({ home, status }) => home === this.#init.boot && status.kind === 'running' && !this.#stopped,
    )
  }

  /** The actors of that group that are awake. */
  awakeIn({ key, census }: ActorEntry): readonly Activation[] {
    const { actors } = this.#init.mesh.registry!
    const keys =
      census === undefined
        ? [key]
        : [...this.#awake.keys()].filter((each) => actors.groupOf(each)?.key === key)
    return keys.flatMap((each) => this.#present(each)?.activation ?? [])
  }

  /** Whether memory has a living actor of that name. */
  has(key: ActorKey): boolean {
    const present = this.#present(key)
    return present !== undefined && present.passive?.isTombstone !== true
  }

  isBusy(key: ActorKey): boolean {
    return this.#lines.has(key)
  }

  problemOf(key: ActorKey): string {
    return this.#awake.get(key)?.jobs.problem ?? this.#problems.get(this.groupOf(key)?.key ?? key) ?? ''
  }

  /** E2 */
  isInMemory({ journal, epoch }: Source, group: ActorEntry): boolean {
    const writer = this.#init.mesh.registry?.journals.get(journal)?.boot
    return writer === this.#init.boot && epoch === group.epoch && this.#journals.get(journal) !== false
  }

  /**
   * What is known of a name whose group is here. Undefined if it has to be looked up first: then `later` is called. An
   * actor with an entry of its own is known without that, unless somebody `needsRecords`.
   */
  find(key: ActorKey, group: ActorEntry, later: () => Waiter, needsRecords = false): Resident | undefined {
    const line = this.#lines.get(key)
    if (line !== undefined) return void line.waiters.push(later()) // E1
    const { activation, passive } = this.#present(key, group) ?? {}
    if (activation !== undefined) return { key, group, entry: activation.entry, activation }
    if (passive !== undefined) return { key, group, entry: this.#entryOf(key, group, passive), passive }
    const found = this.#found?.key === key ? this.#found : undefined
    if (
      found !== undefined ||
      (group.key === key && !needsRecords) ||
      group.sources.every((each) => this.isInMemory(each, group))
    )
      return { key, group, entry: this.#entryOf(key, group, found?.newest), newest: found?.newest }
    void this.#lookUp(key, group, later())
    return undefined
  }

  /** Runs `work` as soon as the name is known, with its records. Rejects if it cannot be looked up, or is not here. */
  with<Result>(key: ActorKey, work: (resident: Resident) => Result | Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const look: Waiter = (why) => {
        const group = this.groupOf(key)
        if (why !== undefined || group === undefined)
          return reject(new MeshUnavailableError(why ?? `${key} is not at home here`))
        const resident = this.find(key, group, () => look, true)
        if (resident !== undefined) resolve((async () => work(resident))())
      }
      look()
    })
  }

  /** Keeps everybody else away from a name that was just found, until `work` has ended (E1). */
  hold<Result>(key: ActorKey, work: Promise<Result>): Promise<Result> {
    const line: Line = { waiters: [], isStale: true }
    this.#lines.set(key, line)
    return work.finally(() => this.#goOn(key, line, undefined))
  }

  /** For a life that is here. `newest` saves it a lookup. */
  activationOf(entry: ActorEntry, newest?: Newest): Activation {
    const known = this.#awake.get(entry.key)
    this.#remember(entry.key) // it may have been detached
    if (known !== undefined && isSameLife(known.entry, entry)) return known
    const hints = newest ? [newest] : []
    // If somebody has accepted a loss meanwhile, its sources are shorter, or gone.
    return this.#add(
      entry,
      async () => hints.pop() ?? this.#newest(entry.key, groupAt(this.#init.mesh.registry, entry) ?? entry),
    )
  }

  /** Makes a member of a shard under a name that is free. `init` is encrypted as in the registry. */
  bear({ key, group, newest, passive }: Resident, init: Uint8Array): Activation {
    invariant(!this.#awake.has(key), 'an actor is born only under a free name', this.#init.mesh)
    // Higher numbers than any deleted actor of this name had (apply A7).
    const next = nextLife(this.#init.mesh.registry!, key)
    // A rescued registry may not have heard of the last deletion.
    const incarnation = Math.max(next.incarnation, ((passive ?? newest)?.incarnation ?? 0) + 1)
    const entry = memberEntry(group, {
      actor: key,
      incarnation,
      epoch: Math.max(next.epoch, group.epoch),
      init,
    })
    const activation = this.#add(entry, undefined)
    this.#init.watches.of(key)?.check() // those of its stand-in
    return activation
  }

  /** A tombstone of the name is acknowledged at that place. */
  entombed(key: ActorKey, tombstone: Passive): void {
    this.#remember(key)
    this.#passive.set(key, tombstone)
  }

  /** Drops what the registry has taken away, and what the index on disk has by now. */
  follow(): void {
    const { mesh, boot, isOnDisk, wakeUps } = this.#init
    const { actors, journals } = mesh.registry!
    const changed = [...this.#groups].filter(
      ([key, epoch]) => actors.get(key)?.home !== boot || actors.get(key)!.epoch !== epoch,
    )
    for (const [key] of changed) for (const each of [this.#groups, this.#problems]) each.delete(key)
    const suspects = changed.some(([key]) => isShard(key))
      ? [...this.#awake.keys(), ...this.#passive.keys()]
      : changed.map(([key]) => key)
    for (const key of suspects) if (this.#present(key) !== undefined) this.#remember(key)

    for (const { key, boot: writer } of journals.values())
      if (writer === boot && !this.#journals.has(key)) this.#journals.set(key, true)
    for (const [journal, isInMemory] of this.#journals) {
      if (!journals.has(journal)) this.#journals.delete(journal)
      else if (isInMemory && isOnDisk(journal)) this.#journals.set(journal, false)
      else continue
      for (const [key, passive] of this.#passive)
        if (passive.journal === journal && this.#passive.delete(key)) wakeUps.set(key, undefined) // the waker takes over
    }
  }

  stop(answer: Answer, error: unknown): void {
    this.#stopped = true
    for (const actor of this.#awake.values()) actor.end(answer, error)
    this.#awake.clear()
    this.#passive.clear()
    for (const [key, line] of this.#lines) this.#goOn(key, line, undefined)
  }

  /** Drops what memory has of a life that is not here any more (passive P3). */
  #present(key: ActorKey, group = this.groupOf(key)): Pick<Resident, 'activation' | 'passive'> | undefined {
    const activation = this.#awake.get(key)
    if (activation !== undefined && this.#isHere(key, activation.entry, group)) return { activation }
    const passive = this.#passive.get(key)
    if (passive !== undefined && this.#isHere(key, passive, group)) return { passive }
    this.#drop(key)
    return undefined
  }

  #isHere(
    key: ActorKey,
    life: LifeNumbers & Pick<Passive, 'isTombstone'>,
    group: ActorEntry | undefined,
  ): boolean {
    if (group?.census === undefined) return group !== undefined && isSameLife(group, life)
    return (
      group.epoch <= life.epoch &&
      (life.isTombstone || !isReplaced(this.#init.mesh.registry!, key, life.incarnation))
    )
  }

  #drop(key: ActorKey): void {
    const [activation, passive] = [this.#awake.get(key), this.#passive.get(key)]
    const life = activation?.entry ?? passive
    if (life === undefined) return
    const { mesh, wakeUps, events } = this.#init
    this.#awake.delete(key)
    this.#passive.delete(key)
    wakeUps.set(key, undefined)
    if (passive?.isTombstone) return
    const now = isReplaced(mesh.registry!, key, life.incarnation)
      ? undefined
      : mesh.registry!.actors.groupOf(key)
    const kind = now?.status.kind ?? 'stopped'
    events.stopped?.({
      actor: key,
      epoch: life.epoch,
      reason: kind === 'dead' || kind === 'stopped' ? kind : 'moved',
    })
    activation?.end(
      now && isOver(now) ? errorAnswer(diedError(now)) : moved(now ?? activation.entry),
      new MeshUnavailableError(`${key} is not at home here any more`),
    )
  }

  #add(entry: ActorEntry, find: (() => Promise<Newest | undefined>) | undefined): Activation {
    const { key } = entry
    const passive = this.#passive.get(key)
    const isItsOwn = passive !== undefined && isSameLife(passive, entry) && this.#passive.delete(key)
    this.#drop(key)
    const activation = new Activation(entry, {
      info: this.#init.types.find(typeOfActor(key)),
      services: this.#init,
      passive: isItsOwn ? passive : undefined,
      find,
      rested: this.#rested,
    })
    this.#awake.set(key, activation)
    this.#remember(key)
    const line = this.#lines.get(key)
    if (line !== undefined) line.isStale = true
    this.#owner.woken()
    return activation
  }

  /** Notes the group, so that {@link follow} sees when it leaves. */
  #remember(key: ActorKey): void {
    const group = this.groupOf(key)
    if (group !== undefined && !this.#groups.has(group.key)) this.#groups.set(group.key, group.epoch)
  }

  readonly #rested = (activation: Activation, passive: Passive): void => {
    const { key } = activation.entry
    if (this.#awake.get(key) !== activation) return
    this.#awake.delete(key)
    this.#passive.set(key, passive)
    const { wakeAt } = activation.log.now!
    this.#init.wakeUps.set(key, wakeAt === NEVER ? undefined : wakeAt)
    this.#init.watches.of(key)?.passivated()
    this.#owner.asleep(key)
    if (activation.hasServed) this.#init.events.passivated?.({ actor: key, epoch: passive.epoch })
  }

  #entryOf(key: ActorKey, group: ActorEntry, record: Passive | Newest | undefined): ActorEntry | undefined {
    if (group.key === key) return group
    const entry = livingMember(this.#init.mesh.registry!, group, key, record)
    return entry && group.failures ? { ...entry, failures: group.failures } : entry
  }

  #newest(key: ActorKey, group: ActorEntry): Promise<Newest | undefined> {
    return newestOf(
      this.#init.reader,
      key,
      group.sources.filter((source) => !this.isInMemory(source, group)),
    )
  }

  async #lookUp(key: ActorKey, group: ActorEntry, first: Waiter): Promise<void> {
    const line: Line = { waiters: [first], isStale: false }
    this.#lines.set(key, line)
    this.#init.journals.prepare(group.options.class)
    let newest: Newest | undefined
    let why: string | undefined
    try {
      newest = await this.#newest(key, group)
      this.#problems.delete(group.key)
    } catch (error) {
      // A source that was dropped meanwhile may be gone, and is not needed.
      line.isStale ||= this.groupOf(key)?.sources !== group.sources
      if (!line.isStale) why = this.#failed(group, error)
    }
    const now = this.groupOf(key)
    line.isStale ||= now?.key !== group.key || now.epoch !== group.epoch || now.losses !== group.losses
    this.#goOn(key, line, newest, why)
  }

  /** An absent peer can return, but an unreadable block does not repair itself. */
  #failed(group: ActorEntry, error: unknown): string {
    const why = reasonOf(error)
    if (!(error instanceof SourceUnreachable) && this.#problems.get(group.key) !== why)
      this.#init.warn(group, 'reading back an actor failed; it waits', error)
    this.#problems.set(group.key, why)
    return why
  }

  #goOn(key: ActorKey, line: Line, newest: Newest | undefined, why?: string): void {
    this.#lines.delete(key)
    this.#found = line.isStale || why !== undefined ? undefined : { key, newest }
    for (const waiter of line.waiters.splice(0)) waiter(why)
    this.#found = undefined
  }
}
