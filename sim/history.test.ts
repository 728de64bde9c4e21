// The checker excuses a quarantined alarm only if the simulator's own faults explain it.

import { expect, test } from 'vitest'
import { encode } from '../checkpoint/records/codec.ts'
import type { DeadLetter } from '../node/api/dead-letters.ts'
import { LedgerHistory } from './history.ts'

test.each([
  { lostWith: ['own', 'own', 'own'], hasLetter: true, violations: 0 },
  { lostWith: ['own', 'own', 'other'], hasLetter: true, violations: 1 },
  { lostWith: ['own', 'own', 'own'], hasLetter: false, violations: 1 },
])(
  'only three lost threads and a dead letter account for an alarm: %j',
  ({ lostWith, hasLetter, violations }) => {
    const history = new LedgerHistory()
    history.owes({ kind: 'alarm', needs: [], by: 'Ledger/a', to: 'Ledger/a', what: 'own' })
    for (const token of lostWith) history.lostThread(encode([token]))
    const letter: Partial<DeadLetter> = { method: 'add', args: ['own'], code: 'QUARANTINED', runs: 1 }
    history.checkOwed(new Map(), 'alarm', hasLetter ? [letter as DeadLetter] : [])
    expect(history.wrong).toHaveLength(violations)
  },
)
