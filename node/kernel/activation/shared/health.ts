// When an actor is halted. Its log counts failed starts, kills, and crashes of its host while it was awake.

import type { SupervisionState } from '../../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import { commandLine } from '../../../api/command-line.ts'
import type { TypeInfo } from '../../type/type-info.ts'

/** A start counts as successful after this long: an actor that crashes its host usually does so at once. */
export const STEADY_MS = 5000

/** Counts a failure, and halts the actor if its `maxRestarts` are used up. `cause` is empty for a kill or a crash. */
export function afterFailure(
  health: SupervisionState,
  key: ActorKey,
  info: TypeInfo,
  cause: string,
): SupervisionState {
  const { maxRestarts } = info
  if (maxRestarts < 0) return health
  const failures = health.failures + 1
  if (failures <= maxRestarts) return { ...health, failures }
  const last = cause === '' ? 'It was killed, or its host was lost' : `The last start: ${cause}`
  const haltedBy = `it is halted, because its ${maxRestarts} restart(s) are used up. ${last}. ${adviceForHalted(key)}`
  return { ...health, failures, haltedBy }
}

export const adviceForHalted = (key: ActorKey): string =>
  `Its state is kept: "${commandLine('mesh actors restart', [key])}" or node.admin.actors.restart starts it again, and "${commandLine('mesh actors delete', [key])}" or node.deleteActor discards it`

export const adviceForUnfit = (key: ActorKey): string =>
  `Its state is kept. Deploy a class that can convert it, or repair it: "${commandLine('mesh export', [key])} > state.jsonl", edit that file, and "${commandLine('mesh import --replace', [typeOfActor(key), 'state.jsonl'])}"`

/** The most characters of a cause. Notices are in the registry, which every peer has in memory and on disk. */
const CAUSE_LENGTH = 1000

export const clipped = (cause: string): string =>
  cause.length <= CAUSE_LENGTH ? cause : `${cause.slice(0, CAUSE_LENGTH).toWellFormed()}…`

export const forgiven = (health: SupervisionState): SupervisionState => ({
  ...health,
  failures: 0,
  haltedBy: '',
})

/** What peers show of an actor that a bug of the runtime has halted [bug-halts-one-actor]. */
export const haltedByBug = (key: ActorKey, peer: string): string =>
  `it is halted by a bug in actor-mesh. Please report the error in the log of ${peer}. Its state is kept: "${commandLine('mesh actors restart', [key])}" tries again. If that does not help, restart that peer`
