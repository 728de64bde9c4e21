// Actors that are idle when their host is killed.

import { Actor } from 'actor-mesh'

/** The facts about an object of {@link Sleeper}. */
export interface Slept {
  readonly notes: ReadonlyMap<string, Date>
  readonly peer: string
  readonly restored: boolean
}

export class Sleeper extends Actor<{ notes: Map<string, Date> }> {
  static readonly options = { idleMs: 300, methods: { look: { read: true } } }
  override state = { notes: new Map<string, Date>() }
  /** Has its own record, so that earlier notes are written first. */
  note(text: string, at: number, hasRecord = false): void {
    if (!hasRecord) return this.checkpoint(text, at, true)
    this.state.notes.set(text, new Date(at))
  }
  look(): Slept {
    const { peer, restored } = this.context
    return { notes: this.state.notes, peer, restored }
  }
}
