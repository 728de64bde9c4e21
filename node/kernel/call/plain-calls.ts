// The calls that the role `call` allows: those that an app makes. Only actors and the runtime
// of a host call in another's name, reach private methods, or read and replace a state.

import { decodeArguments } from '../../../checkpoint/records/codec.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import {
  amount,
  anything,
  bytes,
  count,
  list,
  object,
  optional,
  type Reader,
  text,
  where,
} from '../../../checkpoint/shapes.ts'
import { GRANTS } from '../../../mesh/grants.ts'
import { type ActorKey, isBoot, type PeerId, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { isAmong } from '../../../mesh/registry/roles.ts'
import { singleActor } from '../../driver/registry-shapes.ts'
import type { CallFrame } from '../messages/frames.ts'
import { DEAD_LETTERS_TYPE, isReserved } from '../type/reserved.ts'

/** A year. The time of the retry must be one that a record can hold. */
const MAX_PAUSE_MS = 365 * 24 * 3600_000

export const isCallOf = (peer: PeerId, { id: { caller } }: Pick<CallFrame, 'id'>): boolean =>
  isBoot(caller) && peerOfBoot(caller) === peer

export function isPlainCall(peer: PeerId, frame: CallFrame): boolean {
  const { system, alarm, resumes, chain, id, actor } = frame
  if (
    system ||
    alarm ||
    resumes ||
    frame.transaction ||
    chain.length > 0 ||
    id.path !== '' ||
    !isCallOf(peer, frame)
  )
    return false
  if (frame.seed.id !== '' || frame.seed.key !== undefined) return false
  return isForCallers(actor) || (typeOfActor(actor) === DEAD_LETTERS_TYPE && isFailedSend(frame))
}

const BUILT_IN_GRANTS = new Map(Object.entries(GRANTS.builtIn))

export const isForCallers = (actor: ActorKey): boolean =>
  !isReserved(actor) || isAmong('call', BUILT_IN_GRANTS.get(typeOfActor(actor)) ?? [])

/** Longer than the causes, codes and names that an honest peer gives. Every list of the letters shows them. */
const short = text(2000)

/** A letter is stored as it comes, so it may have no other fields. */
const only = (fields: Readonly<Record<string, (value: unknown) => unknown>>): Reader<unknown> => {
  const read = object<object>(fields)
  const isKnown = (name: string): boolean => Object.hasOwn(fields, name)
  return where(
    (value) => read(value) && isPlain(value as object) && Object.keys(value as object).every(isKnown),
    'that of an app',
  )
}

/** Its origin is empty. With more, it would be retried as an alarm. */
const failedSend = only({
  origin: only({}),
  seed: optional(
    only({
      id: text(64),
      at: count,
      throws: where((value) => value === 1, '1'),
    }),
  ),
  target: where(
    (value) => !isReserved(singleActor(value)) && (value as string).isWellFormed(),
    'an actor of an app',
  ),
  incarnation: where((value) => value === undefined, 'left out'),
  method: short,
  args: bytes,
  init: bytes,
  version: optional(count),
  // An app makes one attempt. A huge count would grow into one that no record can hold.
  attempts: where((value) => value === 1, '1'),
  cause: short,
  code: optional(short),
})

/** A caller may store its own failed send as a dead letter. It may not read letters, which show others' arguments. */
function isFailedSend({ method, args }: CallFrame): boolean {
  if (method !== 'keep' && method !== 'adopt') return false
  try {
    const [work, pauseMs] = list(anything, 2)(decodeArguments(args, undefined))
    failedSend(work)
    if (method === 'adopt') amount(MAX_PAUSE_MS)(pauseMs)
    return true
  } catch {
    return false
  }
}
