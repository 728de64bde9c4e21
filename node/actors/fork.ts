// Makes a new actor with the state of another one. The actor is created first, which reserves the name. It answers
// nothing until its state comes with a call that takes effect once. So nobody ever sees it with another first state.

import type { Keyring } from '../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import type { ActorEntry } from '../../mesh/registry/types.ts'
import type { CallOptions } from '../api/call-options.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import type { ForkOptions } from '../api/history.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { sleep } from '../timing.ts'
import {
  decodeInit,
  encodeCopy,
  type SentState,
  toSend,
  unwrapped,
  wrapped,
} from './activation/system-calls.ts'
import { lacksKey } from './call/call-errors.ts'
import type { Client } from './call/client.ts'
import { currentScope } from './call/scope.ts'
import type { Target } from './call/target.ts'
import { makeTarget } from './call/target.ts'
import type { Directory } from './directory.ts'
import type { HistoryReader } from './journal/history-reader.ts'
import { BECOME, refuseReserved, STATE } from './type/reserved.ts'
import { shardOptionsOf } from './type/type-info.ts'

/** The default time-out of a call. */
const STATE_MS = 30_000
const AGAIN_MS = 200

export interface ForkParts {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly client: Client
  readonly history: HistoryReader
  readonly makeRef: MakeRef
  readonly directory: Directory
  readonly cipher: Keyring | undefined
}

export interface Fork {
  readonly origin: Target
  /** The original actor. */
  readonly entry: ActorEntry
  readonly name: string
  readonly from: ForkOptions
  /** For each call that the fork makes. */
  readonly options: CallOptions
}

export async function fork(
  parts: ForkParts,
  { origin, entry, name, from: { record }, options }: Fork,
): Promise<void> {
  const { mesh, client, clock } = parts
  refuseReserved(origin.type)
  if (entry.options.placement?.peer !== undefined)
    throw new BadInputError(`${origin.key} is a daemon and can't be forked: each peer has exactly one`)
  if (currentScope() !== undefined)
    throw new BadInputError(
      `${origin.key} can't be forked inside a method, because the method may run twice. Fork it from the app`,
    )
  const target = makeTarget(origin.type, name, origin.info, [])
  const isTaken = (): boolean => {
    const status = mesh.registry?.actors.get(target.key)?.status.kind
    return status !== undefined && status !== 'stopped' && status !== 'dead'
  }
  if (isTaken()) await mesh.catchUp() // it may have ended a moment ago
  if (isTaken()) throw new BadInputError(takenText(target))
  const until = clock.now() + (options.timeoutMs ?? STATE_MS)
  const first =
    record === undefined
      ? unwrapped(origin.key, await client.call(origin, STATE, [], options, 'system'), parts.cipher)
      : await stateAt(parts, entry, record, until)
  if (first === undefined) throw lacksKey(origin.key)
  const of = record === undefined ? origin.key : `${origin.key} at record ${record}`
  await makeWith(parts, { target, entry, of, first, options })
}

export interface Copy {
  readonly target: Target
  /** The actor whose options the copy gets. */
  readonly entry: ActorEntry
  /** Names the source of the state, for people. */
  readonly of: string
  readonly first: SentState
  /** It continues a deleted actor. */
  readonly isRestored?: true
  readonly options: CallOptions
}

/** Makes an actor that begins with that state. Rejects with BAD_INPUT if the name is taken. */
export async function makeWith(
  { mesh, client, directory, makeRef, cipher }: Omit<ForkParts, 'clock' | 'history'>,
  { target, entry, of, first, isRestored, options }: Copy,
): Promise<void> {
  const init = encodeCopy({
    copyOf: of,
    init: decodeInit(first.init ?? new Uint8Array(), makeRef).init,
    ...(isRestored && { isRestored }),
  })
  const { keyId: _, ...own } = entry.options
  const shardOptions = target.info && shardOptionsOf(target.info, own)
  const why = await directory.create(target.key, { options: own, init, shardOptions, isCopy: true })
  if (why !== '') throw new BadInputError(`${takenText(target)} (${why})`)
  await mesh.catchUp()
  await client.call(target, BECOME, [wrapped(target.key, first, cipher), of], options, 'system')
}

/** Retries, because an unreadable record may become readable when a lost host is recovered. */
async function stateAt(
  { history, clock, makeRef }: ForkParts,
  entry: ActorEntry,
  record: number,
  until: number,
): Promise<SentState> {
  for (;;) {
    try {
      return toSend(await history.stateAt(entry, record, makeRef))
    } catch (error) {
      if (!(error instanceof MeshUnavailableError) || clock.now() >= until) throw error
    }
    await sleep(clock, AGAIN_MS)
  }
}

const takenText = ({ key }: Target): string =>
  `${key} can't be made as a copy, because an actor has this name. Choose another name`
