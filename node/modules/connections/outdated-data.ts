// What becomes of a connection whose `data` a new version of the class has not converted [ignored-value-is-not-converted].
//
// The record that migrates the state closes the connection, and marks its data with the old version. So the client connects anew,
// and only `onDisconnect` can still reach that data. If the hook reads it, the hook fails, and leaves a dead letter.
// The letter holds the whole entry. Its retry puts that back into the table, still closed, so the hook runs again.

import { encode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { SystemMethod } from '../../kernel/activation/run/actor-module.ts'
import { NO_ARGUMENTS } from '../../kernel/call/target.ts'
import { type ErrorFrame, plainError } from '../../kernel/messages/remote-error.ts'
import { causeOf, deadLetter } from '../../kernel/task-queue/failed-work.ts'
import type { SectionDraftInit } from '../../kernel/task-queue/services.ts'
import { REPEAT_DISCONNECT } from '../../kernel/type/reserved.ts'
import { valueFor, type WorkReader } from '../../kernel/type/stored-work.ts'
import { type ConnectionEntry, ConnectionsDraft, readEntry, SET_DATA } from './connection-table.ts'

export const repeatDisconnect: SystemMethod = ({ args: [stored], tasks }) => {
  const entry = readEntry(stored)
  const table = tasks.section(ConnectionsDraft)
  if (table.get(entry.id) !== undefined)
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `the connection ${entry.id} is open again. Retry the letter when it has closed, or drop the letter`,
    )
  table.put(entry)
  return { result: new Uint8Array(), label: REPEAT_DISCONNECT }
}

/** The entry for `onDisconnect`. Marked data is converted when the hook reads it, which throws UnfitWork if the class cannot. */
export function withCurrentData(
  entry: ConnectionEntry,
  reader: WorkReader,
  makeRef: MakeRef,
): ConnectionEntry {
  const { data: value, version } = entry
  if (value === undefined || version === undefined) return entry
  return {
    ...entry,
    get data() {
      return valueFor(reader, { method: SET_DATA, value, version }, makeRef)
    },
  }
}

/** Adds letters to the record of a running write. Use `TaskQueueDraft.section(DisconnectLetters)`. */
export class DisconnectLetters {
  readonly #init: SectionDraftInit

  constructor(init: SectionDraftInit) {
    this.#init = init
  }

  /** `error` is what the entry's `onDisconnect` has thrown. */
  add(target: ActorKey, entry: ConnectionEntry, error: ErrorFrame): void {
    const { changes, take } = this.#init
    const call = { target, method: REPEAT_DISCONNECT, args: encode([entry]), init: NO_ARGUMENTS }
    const cause = `${target}.onDisconnect failed for the connection ${entry.id}: ${causeOf(plainError(error)).cause}`
    changes.push(
      deadLetter(take(), {
        origin: { call: `disconnect ${target} ${entry.id}` },
        ...call,
        attempts: 1,
        cause,
        code: error.code,
      }),
    )
  }
}
