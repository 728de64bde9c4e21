// Admits what this peer has asked for before it is decoded. A megabyte of empty rows takes sixty in memory, and the host that has
// sent it may have far more memory than its caller.

import { MOST_PER_BYTE, weightOfItems } from '../../checkpoint/records/weight.ts'
import { type Executed, MeshError } from '../api/errors.ts'
import { LEAST_STATE_BYTES, type RuntimeLimits } from './runtime-limits.ts'

const MIB = 2 ** 20
/** More than one, so that a state which has outgrown its bound can still be read whole. */
const STATES_PER_ANSWER = 2
/** A shorter encoding is too heavy for no peer. */
export const LEAST_HEAVY_BYTES = (STATES_PER_ANSWER * LEAST_STATE_BYTES) / MOST_PER_BYTE

/** The error for values that are too heavy together to be decoded here. `what` names them. */
export function ifTooHeavy(
  { stateBytes }: Pick<RuntimeLimits, 'stateBytes'>,
  encoded: readonly Uint8Array[],
  what: () => string,
  executed: Executed = 'no',
): Error | undefined {
  const most = STATES_PER_ANSWER * stateBytes
  if (encoded.reduce((sum, { length }) => sum + length, 0) * MOST_PER_BYTE <= most) return undefined
  const weight = encoded.reduce((sum, bytes) => sum + weightOfItems(bytes), 0)
  if (weight <= most) return undefined
  return new MeshError(
    'TOO_LARGE',
    `the items in ${what()} would take ${Math.ceil(weight / MIB)} MiB of memory, where this peer allows ${Math.floor(most / MIB)} MiB. Ask for fewer at a time, or give this peer more memory (memoryBytes, and --max-old-space-size)`,
    { executed },
  )
}
