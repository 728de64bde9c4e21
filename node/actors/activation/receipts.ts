// Where an actor's record is stored, and how durably: for calls that ask for more than their type does.

import type { ActorLog, Position } from '../../../checkpoint/records/actor-log.ts'
import type { Receipt } from '../../api/call-options.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import type { JournalSide } from '../journal/journal-writer.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'
import type { ActorParts } from './live-actor-init.ts'

/** Whether the call's result needs a sync or a receipt. Errors have no receipt. */
export const wantsReceipt = ({ durability, receipt }: CallFrame, kind: Answer['kind']): boolean =>
  durability === 'synced' || (receipt === true && kind === 'result')

/**
 * Resolves when the record is as durable as the call asks for, with the receipt if it wants one. Rejects if the actor
 * has ended here.
 */
export async function receiptFor(
  { log, journal, entry }: ActorParts,
  record: number,
  { durability, receipt }: CallFrame,
): Promise<Receipt | undefined> {
  const { level } = entry.options.class
  if (durability === undefined && log.durable < record)
    return { record, journal: '', block: -1, keepers: [], durability: 'unsaved' }
  const isSynced = level === 'synced' || durability === 'synced'
  const position = await reach(log, journal, record, isSynced && level !== 'synced')
  if (receipt !== true) return undefined
  const keepers = journal.holders(position) ?? []
  const { journal: key, index: block } = position
  return { record, journal: key, block, keepers, durability: isSynced ? 'synced' : 'replicated' }
}

/**
 * Waits until the record is in a journal that this boot still writes, and writes a snapshot there if necessary: older
 * journals report no keepers.
 */
async function reach(log: ActorLog, journal: JournalSide, record: number, sync: boolean): Promise<Position> {
  for (;;) {
    await log.whenDurable(record)
    const { position } = log
    const isHere = position !== undefined && journal.holders(position) !== undefined
    if (isHere && (!sync || (await journal.sync(position)))) return position
    if (log.position !== position) continue
    await log.writeSnapshot()
    if (log.position === position)
      throw new MeshUnavailableError('the actor moved, and its next host knows where the change is kept')
  }
}
