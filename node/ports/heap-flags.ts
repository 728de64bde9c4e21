// The two settings of V8's heap that suit a peer. Both affect the whole process, so they are for processes that are ours.
//
// The young generation of a busy peer grows to more than 100 MiB, nearly all of it garbage. Only a flag at the start can bound it.
// And V8 lets the old generation grow by 10 to 300 % between two full collections, which wastes either time or memory.
//
// - [own-flag-wins] A setting that the user has given to Node.js stays as it is. The other setting still applies.

import { totalmem } from 'node:os'
import { setFlagsFromString } from 'node:v8'

export const SEMI_SPACE_FLAG = '--max-semi-space-size=8'
/** About what V8 chooses by itself in a small container. */
export const GROWTH_FLAG = '--heap-growing-percent=70'

/** With this much memory or less, V8 chooses a small young generation by itself, which the flag would enlarge. */
const SMALL_MACHINE_BYTES = 2 ** 30

type SizeFlag = 'max-semi-space-size' | 'max-old-space-size' | 'max-heap-size'

/** The size that NODE_OPTIONS or `execArgv` gives with a flag of V8. The last flag counts, as in Node.js. */
export function givenHeapMiB(flag: SizeFlag, execArgv: readonly string[]): number | undefined {
  const flags = [process.env['NODE_OPTIONS'], ...execArgv].join(' ')
  const last = [...flags.replaceAll('_', '-').matchAll(new RegExp(`--${flag}="?(\\d+)`, 'g'))].at(-1)
  return last && Number(last[1])
}

/** What to add to `execArgv` for the Node.js of a peer that we start [own-flag-wins]. */
export function youngGenerationFlags(execArgv: readonly string[] = []): readonly string[] {
  const isSmall = Math.min(process.constrainedMemory() || Infinity, totalmem()) <= SMALL_MACHINE_BYTES
  return isSmall || givenHeapMiB('max-semi-space-size', execArgv) !== undefined ? [] : [SEMI_SPACE_FLAG]
}

/**
 * Gives this process the fixed growth [own-flag-wins]. Workers do not inherit it. Call it after the start if possible: once this
 * flag is set, V8 refuses the compiled code with which Node.js ships its own modules, and a start takes 80 ms longer.
 */
export function fixHeapGrowth(): void {
  // Node.js refuses this flag in NODE_OPTIONS.
  const isGiven = process.execArgv.some((flag) => /^--heap[-_]growing[-_]percent=/.test(flag))
  if (!isGiven) setFlagsFromString(GROWTH_FLAG)
}
