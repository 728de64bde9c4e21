// The day of another checkout. That runs its own bench, so its hosts have its flags, and the caller is of its release too.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { metric, type Row, type Tools } from '../harness/case.ts'
import type { DayPlan } from './phases.ts'

const BESIDE = 'beside'

/** Its tables, and the ratios of `ours` to them. */
export async function besideRows(
  bench: Tools,
  checkout: string,
  { size, rate, seconds, phases }: DayPlan,
  ours: readonly Row[],
): Promise<readonly Row[]> {
  const plan = { size, rate, seconds, phases: phases.join(), systems: 'mesh' }
  const args = Object.entries(plan).map(([name, value]) => `--${name}=${value}`)
  bench.say(`the mesh of ${checkout}`)
  const running = promisify(execFile)(process.execPath, ['bench/main.ts', 'day', '--json', ...args], {
    cwd: checkout,
  })
  bench.teardown(() => running.child.kill())
  const { results } = JSON.parse((await running).stdout) as { results: [{ rows: readonly Row[] }] }
  return results[0].rows.flatMap((theirs): Row[] => {
    if (theirs.kind === 'note') return [{ ...theirs, text: theirs.text.replace('| mesh  ', `| ${BESIDE}`) }]
    if (theirs.kind !== 'metric') return []
    const { name, unit, value } = theirs
    return ours.flatMap((row) =>
      row.kind === 'metric' && row.name === name
        ? metric(`the mesh and ${checkout}`, name, unit, row.value.median, [BESIDE, value.median])
        : [],
    )
  })
}
