// The companion of one object whose class takes connections. It tells the actor's `ConnectedActor`, which outlasts the object,
// what happens to the object and to the table.

import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { ConnectedActor, ObjectOfActor } from './connected-actor.ts'
import { CONNECTION_SECTION, type ConnectionChange, connectionsIn } from './connection-table.ts'
import type { HeldOutput } from './held-output.ts'
import type { HostedConnections } from './hosted-connections.ts'

export class ConnectedObject implements Companion, ObjectOfActor {
  readonly parts: CompanionParts
  /** The fields may show a change that is lost, so the timers of this object must not be heard. */
  isSpoiled = false
  readonly #hosted: HostedConnections
  #isShedding = false

  constructor(parts: CompanionParts, hosted: HostedConnections) {
    this.parts = parts
    this.#hosted = hosted
    hosted.objects.set(parts.pending, this)
    if (parts.cameWithObject) this.renewed()
  }

  get #actor(): ConnectedActor | undefined {
    return this.#hosted.find(this.parts.entry)
  }

  /** Undefined once the object has a successor, whose running write a late event of this object knows nothing of. */
  get #held(): HeldOutput | undefined {
    return this.#hosted.objects.get(this.parts.pending) === this ? this.#actor?.held : undefined
  }

  get #hasConnections(): boolean {
    return connectionsIn(this.parts.log.taskQueue).size > 0
  }

  /** Sleep would close connections that cannot be resumed. */
  get isBusy(): boolean {
    return !this.#isShedding && !this.parts.info.hooks.has('onResume') && this.#hasConnections
  }

  shed(): void {
    if (!this.isBusy) return
    this.#isShedding = true
    this.#actor?.passivate()
    this.#isShedding = false
  }

  spoiled(): void {
    this.isSpoiled = true
    this.#held?.discard()
    if (this.parts.taskQueue.isStopped) return // A turn would start a new object in an actor that is leaving.
    // The object is replaced only before its next turn, and until then its connections would not hear of their gap.
    if (this.#hasConnections) this.parts.takeTurn(async () => {})
  }

  renewed(): void {
    this.isSpoiled = false
    const actor = this.#hasConnections ? this.#hosted.actorOf(this.parts.entry) : this.#actor
    actor?.started()
  }

  stop(): void {
    this.#actor?.stopping()
  }

  beforeTurn(): undefined {
    if (!this.parts.isWriting()) this.#held?.sweep() // `onActivate` and `onDeactivate` run beside the turns.
  }

  settled(): void {
    this.#held?.sweep()
  }

  stateChanged(): void {
    this.#held?.recorded()
  }

  tasksChanged(changes: readonly TaskQueueChange[]): void {
    for (const [kind, section, stored] of changes) {
      if (kind !== 'section' || section !== CONNECTION_SECTION.name) continue
      const change = stored as ConnectionChange
      const actor = change.kind === 'put' ? this.#hosted.actorOf(this.parts.entry) : this.#actor
      if (change.kind === 'clear') actor?.invalidated()
      else actor?.entryChanged(change.kind === 'put' ? change.entry.id : change.id)
    }
  }
}
