// Calls that this peer, the *holder*, makes for a process that is attached to it (ADR 0078). Such a call keeps the ID that the
// process has given it. So to the actor, a repeat through the next holder is an ordinary retry [stable-call-id].

import { AsyncLocalStorage } from 'node:async_hooks'
import type { CallId, CallLowWaterMarks } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { TraceHeaders } from '../../ports/tracing.ts'

/** What stays with a call from one holder to the next. */
export interface HandedOnCall {
  readonly actor: ActorKey
  readonly id: CallId
  readonly lowWaterMarks: CallLowWaterMarks
  /** When the process made the call, in wall-clock milliseconds. */
  readonly at: number
  /** An earlier holder has had the call, so it may have run. */
  readonly isRepeat: boolean
  /** How many earlier holders have crashed, perhaps because of this call. */
  readonly lost: number
  readonly trace: TraceHeaders | undefined
}

interface ForwardedCallContext {
  call: HandedOnCall | undefined
  /** True once the process has ended, or has gone to another holder [lease-needs-a-waiter]. */
  readonly isDetached: () => boolean
}

const current = new AsyncLocalStorage<ForwardedCallContext>()

/** The first call that `work` makes to `call.actor` gets `call.id`, even after an `await`, as in a deletion. */
export function forwarding<Result>(
  call: HandedOnCall,
  isDetached: ForwardedCallContext['isDetached'],
  work: () => Promise<Result>,
): Promise<Result> {
  const slot: ForwardedCallContext = { call, isDetached }
  return current.run(slot, work).finally(() => {
    slot.call = undefined
  })
}

/** Whether a call that has failed because its holder closed is repeated through the next holder [planned-move-is-free]. */
export const goesToNextHolder = (maxRetries: number | undefined, error: unknown): boolean =>
  maxRetries !== 0 || (error instanceof MeshError && error.executed === 'no')

/** Whether the running code repeats what an earlier holder may have done. */
export const isForwardedAgain = (): boolean => current.getStore()?.call?.isRepeat === true

/** The fields of `OutgoingCallInit` for a call to `actor` that begins now. Undefined if the call is this peer's own. */
export function takeForwarded(actor: ActorKey) {
  const slot = current.getStore()
  if (slot?.call?.actor !== actor) return undefined
  const { id, lowWaterMarks, at, isRepeat, lost, trace } = slot.call
  slot.call = undefined
  const identity = { id, lowWaterMarks: () => lowWaterMarks }
  const forwarded = isRepeat ? 'again' : 'first'
  return { identity, seed: { id: '', at }, lost, trace, forwarded, isDetached: slot.isDetached } as const
}
