// The size of V8's young generation. In a busy peer it grows to more than 100 MiB, nearly all of it garbage. Only a flag
// at the start of a process can bound it.

import { totalmem } from 'node:os'

const SEMI_SPACE_FLAG = '--max-semi-space-size=8'

/** With this much memory or less, V8 chooses a small young generation by itself, which the flag would enlarge. */
const SMALL_MACHINE_BYTES = 2 ** 30

/** The size that NODE_OPTIONS or `execArgv` gives to a semi-space. The last flag counts, as in Node.js. */
export function givenSemiSpaceMiB(execArgv: readonly string[]): number | undefined {
  const flags = [process.env['NODE_OPTIONS'], ...execArgv].join(' ')
  const last = [...flags.matchAll(/--max[-_]semi[-_]space[-_]size=(\d+)/g)].at(-1)
  return last && Number(last[1])
}

/** For the Node.js of a peer that we start. Empty if the user has chosen a size. */
export function youngGenerationFlags(): readonly string[] {
  const isSmall = Math.min(process.constrainedMemory() || Infinity, totalmem()) <= SMALL_MACHINE_BYTES
  return isSmall || givenSemiSpaceMiB([]) !== undefined ? [] : [SEMI_SPACE_FLAG]
}
