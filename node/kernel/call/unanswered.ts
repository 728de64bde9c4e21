// The calls of a run that have no answer yet, and what becomes of them when the run ends.
//
//     void audit.note('paid')      asked `note`, which may or may not have left
//     return 'done'                one record has the result, and a send that stands for `note`
//
// - [open-write-is-stored] A write that is under way when its method or step returns is stored with that result, and the outbox
//   finishes it like a send. The call in memory goes on too, so that its promise settles. Both have the ID that the write has in
//   the trail, so the target runs only one of them. If the write has not left yet, it waits for that record: after a crash, the
//   rerun could not otherwise know of it.
// - [open-write-goes-first] That send stands ahead of the run's own sends to the same actor. A write that returns in time takes effect
//   before those too, so the order does not depend on a delay or a crash.
// - [checkpoint-has-no-open-calls] A checkpoint with open calls is refused. The next host would go on from that checkpoint without
//   their promises, so their results would be lost.

import { kept } from '../../../checkpoint/records/kept.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { SendEntry } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import type { CallFrame } from '../messages/frames.ts'
import type { CallIdentity } from './call-numbers.ts'
import { type Target, versionOfSend } from './target.ts'

interface NestedWrite extends Pick<CallFrame, 'method' | 'args' | 'key' | 'system' | 'mustExist' | 'trace'> {
  readonly target: Target
  readonly seed?: Seed | undefined
  readonly signal: AbortSignal | undefined
}

export interface UnansweredCall {
  /** Such as `Stock/a.take`. */
  readonly title: string
  /** Set for a write that is in the trail. */
  readonly write?: NestedWrite | undefined
  /** The place of the write in its trail, unless an earlier run has stored its answer. */
  place?: number
  /** Set once a send stands for the write. `stored` resolves when that send is durable, and rejects if it never will be. */
  handedOver?: { readonly identity: CallIdentity; readonly stored: Promise<void> }
}

/** The open writes of a run that has returned, as sends. */
export interface OpenWrites {
  readonly sends: readonly Omit<SendEntry, 'n'>[]
  /** Resolves when `sends` are durable, and rejects if they never will be. */
  readonly stored: Promise<void>
  /** Call it with the durability of the record that has `sends`, or with nothing if there will be no such record. */
  readonly recorded: (durable?: Promise<void>) => void
}

type Identify = (write: NestedWrite, place: number) => CallIdentity | undefined

/** [open-write-is-stored]. Undefined if no write is open. A write that its caller has cancelled does not count. */
export function handOver(
  calls: Iterable<UnansweredCall>,
  from: ActorKey,
  registry: RegistryState | undefined,
  identify: Identify,
): OpenWrites | undefined {
  const sends: Omit<SendEntry, 'n'>[] = []
  const { promise: stored, resolve, reject } = Promise.withResolvers<void>()
  for (const call of calls) {
    const { write, place } = call
    if (write === undefined || place === undefined || write.system || write.signal?.aborted) continue
    const identity = identify(write, place)
    if (identity === undefined) continue
    call.handedOver = { identity, stored }
    const { target, method, args, seed, trace, key, mustExist } = write
    const { n, path } = identity.id
    sends.push({
      target: target.key,
      incarnation: 0,
      method,
      args: kept(args), // The call in memory may end before the send is recorded [call-holds-its-bytes].
      init: target.init,
      version: versionOfSend(target, args, registry),
      seed,
      nested: { n, path },
      ...(trace && { trace }),
      ...((key || mustExist) && { origin: { from, key, mustExist } }),
    })
  }
  if (sends.length === 0) return undefined
  stored.catch(() => {}) // Only the writes that have not left yet wait for `stored`.
  return { sends, stored, recorded: (durable) => (durable ? resolve(durable) : reject(notStored(from))) }
}

const notStored = (actor: ActorKey): MeshError =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `the method or step of ${actor} that made this call has failed, so the call is not made`,
    {
      executed: 'no',
    },
  )

/** [checkpoint-has-no-open-calls] */
export const checkpointWithOpenCall = (work: string, { title }: UnansweredCall): MeshError =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${work} has returned a checkpoint while its call of ${title} had no answer, so that checkpoint is not stored. After a crash, that answer would be lost. Await all calls first, such as with Promise.allSettled, or make them with ref.send`,
  )
