// Checks the frames of a peer that has only the role `call`. Such a peer may make the *plain* calls of an app. Only actors, and
// the runtime of a host, may call in another's name, reach private methods, or read and replace a state.

import { GRANTS } from '../../../mesh/grants.ts'
import { type ActorKey, isBoot, type PeerId, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { isAmong } from '../../../mesh/registry/roles.ts'
import type { CallFrame } from '../messages/frames.ts'
import { isReserved } from '../type/reserved.ts'

export const isCallOf = (peer: PeerId, { id: { caller } }: Pick<CallFrame, 'id'>): boolean =>
  isBoot(caller) && peerOfBoot(caller) === peer

export function isPlainCall(peer: PeerId, frame: CallFrame): boolean {
  const { system, alarm, resumes, chain, id, actor } = frame
  if (
    system ||
    alarm ||
    resumes ||
    frame.sender ||
    frame.transaction ||
    chain.length > 0 ||
    id.path !== '' ||
    !isCallOf(peer, frame)
  )
    return false
  if (frame.seed.id !== '' || (frame.seed.key ?? frame.seed.stem ?? frame.seed.isForced) !== undefined)
    return false
  return isForCallers(actor)
}

const BUILT_IN_GRANTS = new Map(Object.entries(GRANTS.builtIn))

export const isForCallers = (actor: ActorKey): boolean =>
  !isReserved(actor) || isAmong('call', BUILT_IN_GRANTS.get(typeOfActor(actor)) ?? [])
