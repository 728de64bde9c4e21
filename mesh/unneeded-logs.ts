// Retires the logs of this store that are no longer needed, according to the committed registry.
//
// - [retain-abandoned-copies] Copies that a rescue, or a recovery with loss, left out are not "unneeded": they are
//   retained for operators, without a time limit. These are registry logs of an earlier generation, journals that only a
//   lost registry knew, and copies that are longer than the end of their journal.

import { generationOf } from './generation.ts'
import type { StoreId } from './ids.ts'
import type { Pointer } from './log-types.ts'
import type { KeptLog, KeptLogs } from './logs/kept-logs.ts'
import { TERMS_KEPT } from './registry/erasure.ts'
import type { Follower } from './registry/follower.ts'
import type { RegistryState } from './registry/types.ts'

/** A journal that was opened before the newest one known here, but is not in the registry any more, was retired. */
export function retireUnneededLogs(
  logs: KeptLogs,
  follower: Follower,
  pointer: Pointer,
  store: StoreId,
): void {
  const { state, stateTerm } = follower
  if (!state) return
  for (const log of logs.held()) {
    const { key, class: logClass, ordinal, promised } = log.hardState
    if (logClass === 'registry') {
      const retained = generationOf(ordinal) < generationOf(pointer.term) // [retain-abandoned-copies]
      if (!retained && ordinal >= 0 && ordinal <= pointer.term - TERMS_KEPT) logs.retire(key)
      continue
    }
    const entry = state.journals.get(key)
    // A log known only from a seal has no ordinal. The registry has it, or else the ballot's term dates the log.
    if (entry && ordinal < 0 && promised) logs.hold(key, logClass, entry.ordinal)
    const known = ordinal > 0 ? ordinal < state.nextOrdinal : (promised?.n ?? Infinity) < stateTerm
    if (!entry && known && !isRetained(state, log, stateTerm)) logs.retire(key)
  }
  logs.forgetRetired(state.nextOrdinal, () => {
    const kept = [...state.journals.values()].filter(({ replicas }) =>
      replicas.some((replica) => replica.store === store),
    )
    return kept.map(({ key, ordinal }) => ({ key, class: 'journal', ordinal }))
  })
}

/** [retain-abandoned-copies]. */
function isRetained(
  { lostOrdinals, cutJournals }: RegistryState,
  { hardState, length }: KeptLog,
  term: number,
): boolean {
  const { key, ordinal, promised } = hardState
  const lost =
    ordinal > 0
      ? ordinal >= (lostOrdinals[generationOf(ordinal)] ?? Infinity)
      : generationOf(promised?.n ?? 0) < generationOf(term)
  return (lost && length > 0) || length > (cutJournals.get(key) ?? Infinity)
}
