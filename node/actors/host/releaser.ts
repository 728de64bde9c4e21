// Ends groups here that the registry wants elsewhere or nowhere: drain, release record, `released`, repeated to whoever
// is head until the registry shows it (guarantees R4).
//
// E1 an actor that has to move goes on here until the head answers. The order may have come over a path that carries
//    nothing back, and if the head does not hear of the release, it gives the actor no other home.
// E2 a shard is released when each of its members that is awake is released, or has an entry of its own. One that is slow
//    gets that, so the others do not wait for it. Those that sleep stay where they are, in the shard's sources.

import { type ActorKey, actorKey, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import type { ActorEntry, GroupOptions } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { Batches } from '../../command-batches.ts'
import { Backoff, sleep, within } from '../../timing.ts'
import type { Activation } from '../activation/activation.ts'
import { pagesOfNames } from './cleaner.ts'
import type { HostParts } from './residents.ts'
import { newOptionsFor } from './shard-home.ts'

/** The members of a shard wait this long for each other (E2). */
const TOGETHER_MS = 250
/** A release fails if it has to convert sleepers whose source is out of reach. Its shard waits until it works. */
const AGAIN_MS = 1000
/** Calls wait while a release waits for a journal to close, so it looks often. */
const CLOSED_LOOK_MS = 20

/** A group released at `index` of a journal; -1: no record was needed. */
interface Released {
  readonly actor: ActorKey
  readonly epoch: number
  readonly index: number
  readonly keepsSources?: true
  readonly options?: GroupOptions
  readonly version?: number
}

export class Releaser {
  readonly #init: HostParts
  readonly #releasing = new Set<string>()
  /** The last epoch in which each shard here has stopped to take calls. */
  readonly #shut = new Map<ActorKey, number>()
  readonly #batches: Batches<LogKey, Released>
  /** The answer of the head that is waited for at present, by all that have to move. */
  #answered: Promise<void> | undefined
  #stopped = false

  constructor(init: HostParts) {
    this.#init = init
    this.#batches = new Batches(init.clock, (journal, items) => this.#report(journal, items))
  }

  /** Idempotent per epoch of the actor. */
  add(entry: ActorEntry): void {
    const key = `${entry.epoch} ${entry.incarnation} ${entry.key}`
    if (this.#releasing.has(key) || this.#stopped) return
    this.#releasing.add(key)
    void this.#release(entry)
      .catch(() => (this.#stopped ? undefined : sleep(this.#init.clock, AGAIN_MS)))
      .then(() => {
        this.#releasing.delete(key)
        if (this.#isPending(entry)) this.add(this.#init.mesh.registry!.actors.get(entry.key)!)
      })
  }

  isShut({ key, epoch }: ActorEntry): boolean {
    return this.#shut.get(key) === epoch
  }

  stop(): void {
    this.#stopped = true
    this.#batches.stop()
  }

  async #release(entry: ActorEntry): Promise<void> {
    const { residents, journals, types } = this.#init
    const { status } = entry
    if (status.kind === 'moving' && !status.killed) await this.#headAnswers() // E1
    if (this.#stopped || !this.#isPending(entry)) return
    const actor = entry.census === undefined ? residents.activationOf(entry) : undefined
    const position = await actor?.release(status.kind !== 'stopping', this.#reason(entry))
    const version = actor ? actor.log.now?.version : await this.#releaseMembers(entry)
    const keepsSources = actor === undefined || types.find(typeOfActor(entry.key))?.history !== undefined
    const options = newOptionsFor(this.#init, entry)
    const backoff = new Backoff(100, 2000)
    while (!this.#stopped && this.#isPending(entry)) {
      try {
        const journal = position?.journal ?? (await journals.current(entry.options.class)).key
        const index = position?.index ?? (actor ? 0 : journals.acknowledged(journal)!) - 1
        // They become sources only then (history-carrier C1).
        if (keepsSources && !journals.olderAreClosed(journal)) {
          await sleep(this.#init.clock, CLOSED_LOOK_MS)
          continue
        }
        await this.#batches.add(journal, {
          actor: entry.key,
          epoch: entry.epoch,
          index,
          ...(keepsSources && { keepsSources }),
          ...(options && { options }),
          ...(version !== undefined && { version }),
        })
      } catch {
        // No head at present.
      }
      await sleep(this.#init.clock, backoff.next())
    }
  }

  /** E2. Resolves with the version that the shard's states have from now on, if that is an older one. */
  async #releaseMembers(shard: ActorEntry): Promise<number | undefined> {
    const { residents, watches, types, mesh, reader } = this.#init
    this.#shut.set(shard.key, shard.epoch)
    watches.check()
    const type = typeOfActor(shard.key)
    const older = types.find(type)?.type.downgrade && mesh.olderHome(shard.key)
    await Promise.all(residents.awakeIn(shard).map((member) => this.#releaseMember(shard, member, older)))
    if (older === undefined) return undefined

    // Only this class can convert the states of those that sleep.
    const convert = (names: Iterable<ActorKey>): Promise<unknown> =>
      Promise.all(
        [...names]
          .filter((name) => residents.groupOf(name)?.key === shard.key)
          .map((name) =>
            residents.with(
              name,
              ({ entry, newest }) =>
                entry && this.#releaseMember(shard, residents.activationOf(entry, newest), older),
            ),
          ),
      )
    await convert(residents.passive.keys())
    for (const source of residents.groupOf(shard.key)?.sources ?? [])
      for await (const names of pagesOfNames(reader, source, actorKey(type, ''))) await convert(names)
    return older
  }

  async #releaseMember(shard: ActorEntry, member: Activation, older: number | undefined): Promise<void> {
    const { members, clock } = this.#init
    const { entry, log } = member
    const patienceMs = member.live?.isBusy ? 0 : TOGETHER_MS
    const released = member.release(true, this.#reason(shard)).then(
      () => true,
      () => false,
    )
    const isInTime = await within(clock, released, patienceMs, false)
    // If only a small record is missing, it is not this member that is slow, but the journal.
    const isNearlyDone = log.now?.isReleased === true && log.now.bytes < this.#init.limits.largeBytes
    const isDone = isInTime || (isNearlyDone && (await released))
    if (isDone && (log.now?.version ?? 0) <= (older ?? Number.POSITIVE_INFINITY)) return
    while (!this.#stopped && members.shardOf(entry)) await members.detach(entry, log.details).catch(() => {})
  }

  #headAnswers(): Promise<void> {
    this.#answered ??= this.#init.mesh.catchUp().finally(() => {
      this.#answered = undefined
    })
    return this.#answered
  }

  /** Undefined: it was killed, and is told nothing. */
  #reason({ status }: ActorEntry): DeactivateReason | undefined {
    if ((status.kind === 'stopping' || status.kind === 'moving') && status.killed) return undefined
    if (status.kind === 'stopping') return 'stopping'
    const { registry, self } = this.#init.mesh
    return registry?.peers.get(self)?.leaving === true ? 'leaving' : 'moving'
  }

  async #report(journal: LogKey, items: readonly Released[]): Promise<void> {
    const length = Math.max(...items.map((item) => item.index)) + 1
    const actors = items.map(({ index: _index, ...item }) => ({ ...item, home: null }))
    await this.#init.mesh.command({ kind: 'released', boot: this.#init.boot, journal, length, actors })
  }

  #isPending(entry: ActorEntry): boolean {
    const now = this.#init.mesh.registry?.actors.get(entry.key)
    return now?.epoch === entry.epoch && now.incarnation === entry.incarnation && now.home === this.#init.boot
  }
}
