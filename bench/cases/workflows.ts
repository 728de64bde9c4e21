// What a step costs. Each number is for a whole job, from its start until its caller knows of its end.

import type { Case, Row } from '../harness/case.ts'
import { compare, type Subject } from '../harness/compare.ts'
import { startMesh } from '../mesh/mesh.ts'
import { skipped } from '../peers/foreign.ts'
import { RESTATE_HOW, startRestate } from '../peers/restate.ts'

const STEPS = 100
const CALLS = 'durable calls in a row'

export const workflows: Case = {
  name: 'workflows',
  about: `workflows of ${STEPS} steps, beside as many durable calls and Restate's ctx.run`,
  async run(bench) {
    const restate = await startRestate(bench)
    const { client, all: watched } = await startMesh(bench, 3)
    const rows: Row[] = [restate ? { kind: 'note', text: restate.version } : skipped('Restate', RESTATE_HOW)]
    for (const inFlight of [1, 32]) {
      const plan = { inFlight, steps: STEPS, bytes: 0, forMs: bench.forMs * 4 }
      const rivals = restate ? [restate.calls('Counter', 'steps', plan, inFlight)] : []
      const besides = [CALLS, ...rivals.map(({ name }) => name)]
      const subjects: Subject[] = [
        { name: CALLS, measure: () => client.run('jobs', { ...plan, as: 'calls' }), watched },
        {
          name: 'workflow',
          measure: () => client.run('jobs', { ...plan, as: 'workflow' }),
          besides,
          watched,
        },
        ...rivals,
      ]
      const group = `jobs of ${STEPS} steps, ${inFlight} at a time`
      rows.push(...(await compare({ group, by: 'throughput', steady: true, subjects }, bench)))
    }
    return rows
  },
}
