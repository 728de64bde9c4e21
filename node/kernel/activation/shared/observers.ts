// How a module hears what happens to actors at this host. An observer belongs to one actor's name, so it outlasts the actor's
// objects and its sleep, but not the boot. The watches of an actor are the example: they run their methods again after each change.
//
//     parts.observers.add(actorKey('Room', 'lobby'), { changed: () => runAgainSoon() })   // `parts` of `Module.host`
//
// The kernel calls an observer in the middle of its own work. So an observer only takes note, and never throws.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'

/** The times of an interval's runs: `at` on the monotonic clock, and every `everyMs` before and after it. */
export interface Beat {
  readonly at: number
  readonly everyMs: number
}

export interface ActorObserver {
  /** The next record applies these encoded patches to `state`. */
  patching?(state: object, patches: Bytes): void
  /** A record, maybe not yet durable, has changed the state, an alarm, or a section visibly. Or a `volatile` field may be new. */
  changed?(): void
  /** Any read may give another result now, whatever `patching` has said: after a start, a restore or an alarm, for example. */
  invalidated?(): void
  /** The actor was created or deleted, or this host may have stopped serving its shard. */
  hostingChanged?(): void
  /** The actor has left memory, so let go of its state. */
  passivated?(): void
  /** The interval with `pacesMessages` has chosen its next beat. */
  awaitsBeat?(beat: Beat): void
  /** True keeps the actor awake, however long it has been idle, unless memory is short. */
  readonly needsObject?: boolean
  /** Somebody follows the actor right now. That alone keeps no actor awake, but a companion that works for an audience may ask. */
  readonly isInUse?: boolean
  /** Defined while the observer still has to read a change. The actor stays awake, and an object that stops waits, unless it moves. */
  readonly catchingUp?: Promise<void> | undefined
}

/** Hears of the transactions of all actors at this host. Live queries do, so that they never show half of one. */
export interface CommitObserver {
  /** The transaction with this commit stamp is about to change the actor. `log`: only if an object has loaded the state. */
  committing(actor: ActorKey, stamp: number, log: ActorLog | undefined): void
  /** A primary has recorded a decision, and keeps its locks until `durable` settles [lock-orders-queries]. */
  deciding(durable: Promise<void>): void
}

const NONE: readonly ActorObserver[] = []

/** The observers of one boot. */
export class Observers {
  readonly ofCommits: CommitObserver[] = []
  /** The lists are replaced and never changed, because an observer may remove itself while it is told. */
  readonly #byActor = new Map<ActorKey, readonly ActorObserver[]>()

  add(actor: ActorKey, observer: ActorObserver): void {
    if (!this.of(actor).includes(observer)) this.#byActor.set(actor, [...this.of(actor), observer])
  }

  remove(actor: ActorKey, observer: ActorObserver): void {
    const others = this.of(actor).filter((other) => other !== observer)
    if (others.length > 0) this.#byActor.set(actor, others)
    else this.#byActor.delete(actor)
  }

  of(actor: ActorKey): readonly ActorObserver[] {
    return this.#byActor.get(actor) ?? NONE
  }

  tell(actor: ActorKey, event: 'changed' | 'invalidated' | 'hostingChanged' | 'passivated'): void {
    for (const observer of this.of(actor)) observer[event]?.()
  }

  /** A shard has begun to leave, or the boot is over. */
  hostingChanged(): void {
    for (const actor of [...this.#byActor.keys()]) this.tell(actor, 'hostingChanged')
  }
}
