// Admits what this peer has asked for before it is decoded. A megabyte of empty rows takes sixty in memory, and the host that has
// sent it may have far more memory than its caller.

import { MOST_PER_BYTE, weightOfItems } from '../../../checkpoint/records/weight.ts'
import { type Executed, MeshError } from '../../api/errors.ts'
import { LEAST_STATE_BYTES, type RuntimeLimits } from '../../limits/runtime-limits.ts'

const MIB = 2 ** 20
/** More than one, so that a state which has outgrown its bound can still be read whole. */
const STATES_PER_ANSWER = 2
/** A shorter encoding is too heavy for no peer. */
export const LEAST_HEAVY_BYTES = (STATES_PER_ANSWER * LEAST_STATE_BYTES) / MOST_PER_BYTE

const lengthOf = (encoded: readonly Uint8Array[]): number =>
  encoded.reduce((sum, { length }) => sum + length, 0)

/** For a value that the heap has no room for at present [full-heap-admits-nothing-large]. */
export const heapFull = (what: string, executed: Executed): Error =>
  new MeshError(
    'OVERLOADED',
    `the memory of this peer is too full for ${what}. Try again after a pause. If it keeps happening, ask for less at a time, or give the peer more memory (memoryBytes or --memory, and --max-old-space-size)`,
    { executed },
  )

/** Whether the heap has room to decode these values. */
export function fitsIntoHeap(
  { hasHeapFor }: Pick<RuntimeLimits, 'hasHeapFor'>,
  encoded: readonly Uint8Array[],
): boolean {
  const length = lengthOf(encoded)
  if (length < LEAST_HEAVY_BYTES) return true
  const weigh = (): number => encoded.reduce((sum, bytes) => sum + weightOfItems(bytes, true), 0)
  return hasHeapFor(length * MOST_PER_BYTE, weigh)
}

/** The error for values that are too heavy together to be decoded here, now or ever. `what` names them. */
export function ifTooHeavy(
  limits: Pick<RuntimeLimits, 'stateBytes' | 'hasHeapFor'>,
  encoded: readonly Uint8Array[],
  what: () => string,
  executed: Executed = 'no',
): Error | undefined {
  const most = STATES_PER_ANSWER * limits.stateBytes
  const mayExceed = lengthOf(encoded) * MOST_PER_BYTE > most
  const weight = mayExceed ? encoded.reduce((sum, bytes) => sum + weightOfItems(bytes), 0) : 0
  if (weight <= most) return fitsIntoHeap(limits, encoded) ? undefined : heapFull(what(), executed)
  return new MeshError(
    'TOO_LARGE',
    `the items in ${what()} would take ${Math.ceil(weight / MIB)} MiB of memory, where this peer allows ${Math.floor(most / MIB)} MiB. Ask for fewer at a time, or give this peer more memory (memoryBytes or --memory, and --max-old-space-size)`,
    { executed },
  )
}
