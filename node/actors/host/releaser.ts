// Ends actors here that the registry wants elsewhere or nowhere: drain, release record, `released`, repeated to whoever
// is head until the registry shows it (guarantees R4).
//
// E1 an actor that has to move goes on here until the head answers. The order may have come over a path that carries
//    nothing back, and if the head does not hear of the release, it gives the actor no other home.

import type { ActorKey, BootId, LogKey } from '../../../mesh/ids.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import type { Clock } from '../../ports.ts'
import { Backoff, sleep } from '../../timing.ts'
import type { Activation } from '../activation/activation.ts'
import { Batches } from '../activation/command-batches.ts'
import type { HomeServices } from '../activation/services.ts'
import { olderAreClosed } from './history-carrier.ts'

/** An actor released at `index` of a journal; -1: no record was needed. */
interface Released {
  readonly actor: ActorKey
  readonly epoch: number
  readonly index: number
  readonly keepsHistory?: true
  readonly version?: number
}

export interface ReleaserInit extends HomeServices {
  readonly boot: BootId
  readonly clock: Clock
  readonly activationOf: (entry: ActorEntry) => Activation
}

export class Releaser {
  readonly #init: ReleaserInit
  readonly #releasing = new Set<string>()
  readonly #batches: Batches<LogKey, Released>
  /** The answer of the head that is waited for at present, by all that have to move. */
  #answered: Promise<void> | undefined
  #stopped = false

  constructor(init: ReleaserInit) {
    this.#init = init
    this.#batches = new Batches(init.clock, (journal, items) => this.#report(journal, items))
  }

  /** Idempotent per epoch of the actor. */
  add(entry: ActorEntry): void {
    const key = `${entry.epoch} ${entry.incarnation} ${entry.key}`
    if (this.#releasing.has(key) || this.#stopped) return
    this.#releasing.add(key)
    // Kept in the set when done: under this epoch the actor never serves here again.
    this.#release(entry).catch(() => this.#releasing.delete(key))
  }

  stop(): void {
    this.#stopped = true
    this.#batches.stop()
  }

  async #release(entry: ActorEntry): Promise<void> {
    const { activationOf, journals } = this.#init
    const { status } = entry
    if (status.kind === 'moving' && !status.killed) await this.#headAnswers() // E1
    if (this.#stopped || !this.#isPending(entry)) return
    const actor = activationOf(entry)
    const position = await actor.release(entry.status.kind !== 'stopping', this.#reason(entry))
    const journal = position?.journal ?? (await journals.current(entry.options.class)).key
    const backoff = new Backoff(100, 2000)
    const keepsHistory = actor.info?.history !== undefined
    while (!this.#stopped && this.#isPending(entry)) {
      try {
        if (!keepsHistory || olderAreClosed(entry, journal, this.#init.mesh.registry!))
          // history-carrier C1
          await this.#batches.add(journal, {
            actor: entry.key,
            epoch: entry.epoch,
            index: position?.index ?? -1,
            ...(keepsHistory && { keepsHistory }),
            ...(actor.log.now && { version: actor.log.now.version }),
          })
      } catch {
        // No head at present.
      }
      await sleep(this.#init.clock, backoff.next())
    }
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
