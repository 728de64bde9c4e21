// Six weeks of virtual time (month-days.ts), in a thread whose code has small bounds (month-bounds.ts).
// A restart hides what a peer leaks, so `calm-month` is the same trial without the faults and deployments.

import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Days } from './month-days.ts'
import type { Outcome, Trial } from './trial.ts'

async function run({ times, first, only, say }: Trial, hasFaults: boolean): Promise<Outcome> {
  const workerData: Days = { times, first, only, hasFaults }
  const thread = new Worker(new URL('./month-bounds.ts', import.meta.url), { workerData })
  let outcome: Outcome = { ok: false }
  thread.on('message', (message: string | Outcome) => {
    if (typeof message === 'string') say(message)
    else outcome = message
  })
  await once(thread, 'exit')
  return outcome
}

export const month = (trial: Trial): Promise<Outcome> => run(trial, true)
export const calmMonth = (trial: Trial): Promise<Outcome> => run(trial, false)
