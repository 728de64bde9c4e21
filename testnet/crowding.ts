// An idle peer takes about a thirtieth of a processor. Where one machine has too many, their ticks and probes alone would
// fill it, so the whole protocol runs slower.

import { availableParallelism } from 'node:os'
import { defaultMeshSettings } from '../mesh/settings.ts'

const MOST_AT_FULL_SPEED = 15 * Math.max(2, availableParallelism())
const SLOWER = 5

function slowed<Settings extends object>(settings: Settings): Settings {
  const times = Object.entries(settings).filter(([name]) => name.endsWith('Ms'))
  return { ...settings, ...Object.fromEntries(times.map(([name, ms]) => [name, ms * SLOWER])) }
}

/** The settings for so many peers, and what their user must know. Undefined if the usual ones will do. */
export function crowding(peers: number) {
  if (peers <= MOST_AT_FULL_SPEED) return undefined
  return {
    settings: { ...slowed(defaultMeshSettings), membership: slowed(defaultMeshSettings.membership) },
    warning: `this machine runs ${MOST_AT_FULL_SPEED} peers at full speed. With ${peers}, intervals and timeouts are ${SLOWER} times as long as in a real mesh`,
  }
}
