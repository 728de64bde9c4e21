// Names each awake actor with more than half of its bound, so that an operator hears of that before a call is refused.

import { STATE_ADVICE, textOfBound } from '../../kernel/activation/run/state-bound.ts'
import type { Runtime } from '../../runtime.ts'
import type { Warning } from './lasting-warnings.ts'

const WARNED_SHARE = 0.5

export function ofHeavyStates({ heavyActors }: Pick<Runtime['host'], 'heavyActors'>): readonly Warning[] {
  return heavyActors
    .filter(({ share }) => share > WARNED_SHARE)
    .map(({ actor, bound }) => ({
      key: `heavy ${actor}`,
      code: 'STATE_FILLS',
      text: `${actor} has more than half of what one actor may have: ${textOfBound(bound)}. Beyond that, calls that make it grow fail with STATE_FULL. ${STATE_ADVICE}`,
      actors: [actor],
      over: `${actor} has become smaller, or has gone to sleep`,
      afterMs: 0,
    }))
}
