// A process of the pool. It runs the seeds that it gets, one at a time.

import { MODES, type Mode } from '../modes.ts'

process.on('message', async (seed: number) => {
  process.send?.(await MODES[process.argv[2] as Mode](seed))
})

// Ctrl-C in a terminal interrupts all processes of the run, but the current seed should still be reported.
process.on('SIGINT', () => {})

// Nobody needs the results any more.
process.on('disconnect', () => process.exit())
