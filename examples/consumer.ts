// A consumer keeps a copy of all actors of one type in another system, such as a search engine. It is an actor whose state is
// a cursor of the change feed, and a job calls its `catchUp`. Copy this file into your app: docs/guide/consumers.md shows how
// to use it.

import { Actor, type Change, MeshError } from 'actor-mesh'

/** A crash or an error repeats at most this many changes. */
const CHANGES_PER_CHECKPOINT = 100

export abstract class Consumer<State> extends Actor {
  override state: { cursor: string | undefined } = { cursor: undefined }

  /** The feed after that cursor: `this.context.changes(Note, { after })`. */
  protected abstract _changes(after: string | undefined): AsyncIterable<Change<State>>
  /**
   * Stores one change in the copy. The change may come again, so overwrite, and do not append or count. Reach other actors
   * with `send`: the mesh cannot repeat a feed, so a crash after a call would fail this run of `catchUp`.
   */
  protected abstract _handle(change: Change<State>): unknown
  /** Empties the copy. */
  protected abstract _reset(): unknown

  async catchUp(): Promise<void> {
    if (this.state.cursor === undefined) await this._reset()
    try {
      let handled = 0
      for await (const change of this._changes(this.state.cursor)) {
        await this._handle(change)
        this.state.cursor = change.cursor
        if (++handled === CHANGES_PER_CHECKPOINT) return this.checkpoint()
      }
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'CURSOR_EXPIRED')) throw error
      // The copy may have actors whose deletion the mesh has forgotten, or states that a restore has taken back.
      this.beginAnew()
      return this.checkpoint() // Before the reset, or a crash could bring back the old cursor, although the copy is empty.
    }
  }

  /** The next `catchUp` empties the copy, and fills it again. */
  beginAnew(): void {
    this.state.cursor = undefined
  }
}
