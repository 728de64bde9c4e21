// Answers other peers' questions about the journals in this store.

import { blocksUpTo, historyOf } from '../../../checkpoint/records/history.ts'
import type { JournalIndexes } from '../../../checkpoint/records/journal-index.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { LogKey } from '../../../mesh/ids.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import {
  type Found,
  RESTORE_SERVICE,
  RESTORED_SERVICE,
  type RestoreAnswer,
  type RestoreQuestion,
  readQuestion,
  type Wanted,
} from '../messages/journal-frames.ts'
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

export function serveRestores(mesh: MeshHandle, side: RestoreSide): void {
  mesh.onService(RESTORE_SERVICE, (from, _boot, body) => {
    const question = readQuestion(body)
    if (question === undefined) return
    answer(side, question)
      .catch((error: unknown): RestoreAnswer => ({ kind: 'no', id: question.id, why: String(error) }))
      .then((reply) => mesh.sendService(from, { service: RESTORED_SERVICE, body: reply }))
      .catch(() => {}) // the asker asks again
  })
}

function blocksFor(
  { store, indexes }: Pick<RestoreSide, 'store' | 'indexes'>,
  { journal, length }: Pick<RestoreQuestion & { readonly kind: 'find' }, 'journal' | 'length'>,
  wanted: Wanted,
): Promise<readonly number[] | undefined> {
  const { sequence, all } = wanted
  if (all) return indexes.ofEverything(journal).findAll(wanted, length)
  if (sequence !== undefined) return blocksUpTo(store, journal, wanted, { length, sequence })
  return indexes.of(journal).find(wanted, length)
}

async function answer(
  { store, indexes, acknowledged }: RestoreSide,
  question: RestoreQuestion,
): Promise<RestoreAnswer> {
  const { id, journal } = question
  const lacks = async (length: number): Promise<RestoreAnswer> => ({
    kind: 'no',
    id,
    why: `holds ${await store.length(journal)} of its ${length} blocks`,
  })
  if (question.kind === 'find') {
    const found: Found[] = []
    for (const wanted of question.wanted) {
      // An unreadable block concerns only those who need it.
      const blocks = await blocksFor({ store, indexes }, question, wanted).catch(String)
      if (blocks === undefined) return lacks(question.length)
      found.push(blocks)
    }
    return { kind: 'found', id, found }
  }
  if (question.kind === 'length') {
    const length = acknowledged(journal)
    return length === undefined
      ? { kind: 'no', id, why: 'does not write it' }
      : { kind: 'length', id, length }
  }
  if (question.kind === 'history') {
    const lines = await historyOf(store, journal, {
      ...question,
      limit: Math.min(question.limit, MAX_LINES),
    })
    return lines === undefined ? lacks(question.length) : { kind: 'history', id, lines }
  }
  const proofs: Uint8Array[] = []
  let bytes = 0
  for (const [from, to] of runsOf(question.indexes)) {
    const run = await store.prove(journal, from, to, ANSWER_BYTES - bytes)
    for (const proof of run) {
      proofs.push(proof)
      bytes += proof.length
    }
    if (run.length < to - from || bytes >= ANSWER_BYTES) break
  }
  return proofs.length > 0
    ? { kind: 'blocks', id, proofs }
    : { kind: 'no', id, why: 'does not hold these blocks' }
}
