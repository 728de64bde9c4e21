// Answers other peers' questions about the journals in this store.

import { blocksUpTo, historyOf } from '../../../checkpoint/records/history.ts'
import type { JournalIndexes } from '../../../checkpoint/records/journal-index.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { LogKey } from '../../../mesh/ids.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { BLOCKS, FIND, type Found, HISTORY, LENGTH, type Wanted } from '../messages/journal-questions.ts'
import { runsOf } from './runs.ts'

/** Size of the proofs in one answer. A large restore needs many answers, and other frames can pass between them. */
const ANSWER_BYTES = 4 * 1024 * 1024

/** Records on one page of a history. */
const MAX_LINES = 1000

export interface RestoreSide {
  readonly store: LogStore
  readonly indexes: JournalIndexes
  /** The acknowledged length of a journal that this boot writes; undefined for any other journal. */
  readonly acknowledged: (journal: LogKey) => number | undefined
}

export function serveRestores(
  mesh: Pick<MeshHandle, 'answer'>,
  { store, indexes, acknowledged }: RestoreSide,
): void {
  const lacks = async (journal: LogKey, length: number): Promise<never> =>
    refuse(`holds ${await store.length(journal)} of its ${length} blocks`)

  const blocksFor = (
    journal: LogKey,
    length: number,
    wanted: Wanted,
  ): Promise<readonly number[] | undefined> => {
    const { sequence, all } = wanted
    if (all) return indexes.ofEverything(journal).findAll(wanted, length)
    if (sequence !== undefined) return blocksUpTo(store, journal, wanted, { length, sequence })
    return indexes.of(journal).find(wanted, length)
  }

  mesh.answer(FIND, async ({ journal, length, wanted: actors }) => {
    const found: Found[] = []
    for (const wanted of actors) {
      // An unreadable block concerns only those who need it.
      const blocks = await blocksFor(journal, length, wanted).catch(String)
      found.push(blocks ?? (await lacks(journal, length)))
    }
    return found
  })

  mesh.answer(LENGTH, (journal) => acknowledged(journal) ?? refuse('does not write it'))

  mesh.answer(HISTORY, async ({ journal, ...question }) => {
    const lines = await historyOf(store, journal, { ...question, limit: Math.min(question.limit, MAX_LINES) })
    return lines ?? lacks(journal, question.length)
  })

  mesh.answer(BLOCKS, async ({ journal, indexes: wanted }) => {
    const proofs: Uint8Array[] = []
    let bytes = 0
    for (const [from, to] of runsOf(wanted)) {
      const run = await store.prove(journal, from, to, ANSWER_BYTES - bytes)
      for (const proof of run) {
        proofs.push(proof)
        bytes += proof.length
      }
      if (run.length < to - from || bytes >= ANSWER_BYTES) break
    }
    return proofs.length > 0 ? proofs : refuse('does not hold these blocks')
  })
}

function refuse(why: string): never {
  throw new Error(why)
}
