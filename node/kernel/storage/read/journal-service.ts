// Answers other peers' requests about the journals in this store.

import type { LogStore } from '../../../../checkpoint/store/port.ts'
import type { LogKey } from '../../../../mesh/ids.ts'
import { lastSwitchIn } from '../../../../mesh/registry/rekeying.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Extent } from '../inventory/cold-segment-inventory.ts'
import type { Inventories } from '../inventory/inventories.ts'
import { BLOCKS, DUE, LENGTH, NAMES, PLACES, RANGE, SUMMARY, TRACES } from '../inventory/journal-requests.ts'
import { runsOf } from './runs.ts'

/** The limit on the proofs in one answer. A large restore then needs many answers, and other frames can pass between them. */
const ANSWER_BYTES = 4 * 1024 * 1024

/** The limit on the names in one answer. */
const MAX_LINES = 2000

export interface RestoreSide {
  readonly store: LogStore
  readonly inventories: Inventories
  /** The acknowledged length of a journal that this boot writes; undefined for any other journal. */
  readonly acknowledged: (journal: LogKey) => number | undefined
}

export function serveRestores(
  mesh: Pick<MeshHandle, 'answer' | 'registry'>,
  { store, inventories, acknowledged }: RestoreSide,
): void {
  const held = async <Answer>(
    { journal, length }: Extent,
    answer: Promise<Answer | undefined>,
  ): Promise<Answer> =>
    (await answer) ?? refuse(`holds ${await store.length(journal)} of its ${length} blocks`)
  const limited = <Asked extends { readonly limit: number }>(asked: Asked): Asked =>
    asked.limit <= MAX_LINES ? asked : refuse(`answers with ${MAX_LINES} lines at most`)

  mesh.answer(TRACES, (asked) => held(asked, inventories.find(asked, asked.actors)))
  mesh.answer(RANGE, (asked) =>
    held(asked, inventories.range(asked, limited(asked), acknowledged(asked.journal))),
  )
  mesh.answer(NAMES, (asked) => held(asked, inventories.names(asked, limited(asked))))
  mesh.answer(SUMMARY, (asked) =>
    // With an older placement key, the summary would leave out shards that have actors here, and they would drop the journal.
    (asked.lastSwitch ?? 0) > (mesh.registry ? lastSwitchIn(mesh.registry) : 0)
      ? refuse('has not heard of the newest placement key')
      : held(asked, inventories.summary(asked, true)),
  )
  mesh.answer(DUE, (asked) => held(asked, inventories.due(asked, asked.after, limited(asked).limit)))
  mesh.answer(PLACES, (asked) => held(asked, inventories.places(asked, limited(asked))))
  mesh.answer(LENGTH, (journal) => acknowledged(journal) ?? refuse('does not write it'))
  mesh.answer(BLOCKS, async ({ journal, blockNumbers: wanted }) => {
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
