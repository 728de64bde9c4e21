// Ctrl-C and SIGTERM while a command waits for the node. The work is the node's, and does not end with the command. So the command
// has to say what goes on, or an operator would take the work for stopped.

import { unlessAborted } from '../../node/kernel/call/cancellation.ts'
import type { NextStep } from './advice.ts'
import type { CommandRun } from './command.ts'
import { InterruptedError } from './errors.ts'
import { onStop } from './shutdown.ts'

/** Runs `work` with a signal that the first Ctrl-C aborts. A second Ctrl-C ends the process. */
export async function withInterrupt<T>(
  { io }: CommandRun,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const interrupt = new AbortController()
  const stopListening = onStop(io, () => interrupt.abort())
  try {
    return await work(interrupt.signal)
  } finally {
    stopListening()
  }
}

/** Settles like `work`, which Ctrl-C cannot cancel. `goesOn` is a sentence that says what happens without the command. */
export function waitFor<T>(
  run: CommandRun,
  work: Promise<T>,
  goesOn: string,
  ...nextSteps: NextStep[]
): Promise<T> {
  const interrupted = (): Error => new InterruptedError(`only the wait has ended. ${goesOn}`, nextSteps)
  return withInterrupt(run, (signal) => unlessAborted(signal, work, interrupted))
}
