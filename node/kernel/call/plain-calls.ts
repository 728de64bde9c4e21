// Checks the frames of a peer that has only the role `call`. Such a peer may make the *plain* calls of an app. Only actors, and
// the runtime of a host, may call in another's name, reach private methods, or read and replace a state.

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
  type ShapeReader,
  text,
  where,
} from '../../../checkpoint/shapes.ts'
import { GRANTS } from '../../../mesh/grants.ts'
import { type ActorKey, isBoot, type PeerId, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { isAmong } from '../../../mesh/registry/roles.ts'
import { singleActor } from '../../driver/registry-shapes.ts'
import type { CallFrame } from '../messages/frames.ts'
import { DEAD_LETTERS_TYPE, isReserved } from '../type/reserved.ts'

/** A year. With a longer pause before a dead letter's retry, the time of that retry might not fit into a record. */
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

/** Enough for the causes, codes and names that an honest peer gives. Longer ones would swell every list of dead letters. */
const short = text(2000)

/** Reads an object that has no other fields than `fields`. A dead letter is stored as it comes, with any field that it has. */
const only = (fields: Readonly<Record<string, (value: unknown) => unknown>>): ShapeReader<unknown> => {
  const read = object<object>(fields)
  const isKnown = (name: string): boolean => Object.hasOwn(fields, name)
  return where(
    (value) => read(value) && isPlain(value as object) && Object.keys(value as object).every(isKnown),
    'that of an app',
  )
}

/** The dead letter of an app's send. Its `origin` has to be empty, or its retry could reach private methods, like an alarm. */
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
  // An app makes one attempt. With each retry, a huge count would grow until no record could hold it.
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
