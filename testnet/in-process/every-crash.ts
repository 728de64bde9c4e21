// Runs a scenario with a crash at each moment that can make a difference. A host leaves nothing behind but records, so
// these moments are just before a record is written, and just after it is durable.

import { typeOfActor } from '../../mesh/ids.ts'
import { textOf } from '../../node/actors/messages/remote-error.ts'
import { isReserved } from '../../node/actors/type/reserved.ts'
import { BadInputError } from '../../node/api/errors.ts'
import type { TestMesh, TestMeshOptions } from './api.ts'
import { startTestMesh } from './create.ts'
import { shown } from './options.ts'

/** A moment in a scenario. The records of all actors are counted together, from 1. */
export type Crash = `${'before' | 'after'} ${number}`

/** Options of `everyCrash`. Its `log` is silent by default, and a failure has the lines of its run. */
export interface EveryCrashOptions extends TestMeshOptions {
  /** Makes only the run with this crash, as a failure names it. */
  readonly only?: Crash
}

/** Gets a new mesh each time, and has to begin afresh with all that it keeps outside. `crash` is undefined in the first run. */
export type Scenario = (mesh: TestMesh, crash: Crash | undefined) => unknown

/**
 * Runs a scenario once without a fault. Then runs it twice for each record that its actors have written: their host
 * crashes before that record leaves it, and after it is durable but before anybody has heard of that. The others take
 * over, and the peer returns. Resolves with a description of each crash.
 *
 * Rejects at the first run that throws. The error names the crash, and has that of the scenario as its `cause`.
 */
export async function everyCrash(options: EveryCrashOptions, scenario: Scenario): Promise<readonly string[]> {
  if (typeof scenario !== 'function')
    throw new BadInputError(
      'everyCrash needs options and a scenario: everyCrash({ actors }, async (mesh) => { … })',
    )
  const { only, ...rest } = { now: Date.now(), ...options }
  if (only !== undefined && !/^(before|after) [1-9]\d*$/.test(only))
    throw new BadInputError(`only is ${shown(only)}: give a crash as a failure names it, such as 'after 3'`)
  const records = only === undefined ? (await run(rest, scenario, undefined)).records : 0
  const all = Array.from({ length: records }, (_, n): Crash[] => [`before ${n + 1}`, `after ${n + 1}`]).flat()
  const crashes: string[] = []
  for (const crash of only === undefined ? all : [only]) {
    // Updates that follow real time can make fewer records than in the first run.
    const { happened } = await run(rest, scenario, crash)
    if (happened !== undefined) crashes.push(happened)
  }
  if (crashes.length > 0) return crashes
  throw new BadInputError(
    only === undefined
      ? 'the scenario has changed no actor, so nothing could crash. Use the mesh that it gets, and await its calls'
      : `the scenario has too few records for the crash '${only}'. Leave out only, to try all crashes`,
  )
}

async function run(options: TestMeshOptions, scenario: Scenario, crash: Crash | undefined) {
  const lines: string[] = []
  let records = 0
  let happened: string | undefined
  const mesh = await startTestMesh(
    { log: (line) => lines.push(line), ...options },
    (kill) => (actor, method, onceDurable) => {
      if (isReserved(typeOfActor(actor))) return
      const n = ++records
      const strike = (when: string) => (): void => {
        happened = `the host of ${actor} crashed ${when} record ${n} (${method.replace(/^#/, '') || 'its agenda'})`
        kill()
      }
      if (crash === `before ${n}`) queueMicrotask(strike('before'))
      if (crash === `after ${n}`) onceDurable(strike('after'))
    },
  )
  try {
    await scenario(mesh, crash)
    return { records, happened }
  } catch (cause) {
    const what =
      happened !== undefined
        ? `The scenario failed when ${happened}. To run only this crash, add only: '${crash}' to the options`
        : crash === undefined
          ? 'The scenario failed without any crash'
          : 'The scenario passed at first, and then failed without any crash. Let it reset what it keeps outside the mesh'
    throw new Error([`${what}.`, textOf(cause), ...lines].join('\n'), { cause })
  } finally {
    await mesh.close()
  }
}
