// Inspects one actor without running any of its code.

import type { MakeRef } from '../../checkpoint/records/reference.ts'
import type { ActorKey } from '../../mesh/ids.ts'
import type { Saved } from './activation/activation-log.ts'
import type { ActivityDetails } from './activation/activity.ts'
import type { Directory } from './directory.ts'
import type { Hosting } from './host/hosting.ts'
import type { HistoryReader, RecordedState } from './journal/history-reader.ts'

/** A state, and why there may be a newer one. */
export interface SeenState extends RecordedState {
  readonly doubts: readonly string[]
}

export interface InspectionInit {
  readonly history: HistoryReader
  readonly directory: Directory
  readonly makeRef: MakeRef
  /** The host and journals of the current boot. */
  readonly hosting: () => Hosting
}

export class Inspection {
  readonly #init: InspectionInit

  constructor(init: InspectionInit) {
    this.#init = init
  }

  /** What an actor of this host is doing; undefined if it is not in memory. */
  look(actor: ActorKey): ActivityDetails | undefined {
    return this.#init.hosting().host.look(actor)
  }

  /** Writes what an actor of this host has deferred. Resolves within a second. Undefined if it is not in memory. */
  save(actor: ActorKey): Promise<Saved | undefined> {
    return this.#init.hosting().host.save(actor)
  }

  /** Reads a state from the log: as of a record, or the newest one. Rejects like {@link HistoryReader.stateAt}. */
  async state(actor: ActorKey, record: number | undefined): Promise<SeenState> {
    const { history, makeRef } = this.#init
    const entry = await this.#init.directory.entryOf(actor)
    if (record === undefined) return history.newestState(entry, makeRef)
    return { ...(await history.stateAt(entry, record, makeRef)), doubts: [] }
  }
}
