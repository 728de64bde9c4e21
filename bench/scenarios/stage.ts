// One trial of a scenario: it begins on a healthy mesh, and ends when the mesh is healthy again.

import { SERVED_AGAIN_MS } from '../../testnet/bounds.ts'
import type { ChaosStage } from '../../testnet/chaos/chaos.ts'
import { drawsOf } from '../../testnet/chaos/plan.ts'
import { machineNow } from '../../testnet/chaos/workload.ts'
import { seededRandom } from '../../testnet/random.ts'
import { isAtRest, isWholeNow } from '../../testnet/view.ts'
import type { Scenario } from './scenarios.ts'

const WHOLE_MS = 60_000
/**
 * The peers are left alone for this long after the repair, because asking for their views twenty times a second would
 * slow down what is measured. A suspicion that begins when a peer returns has ended by then.
 */
const AFTERWARDS_MS = SERVED_AGAIN_MS

/** The seed decides who is hit. Rejects if the scenario cannot begin, or the mesh does not recover. */
export async function stage(
  scenario: Scenario,
  seed: number,
  { net, attacker, isAnswered }: ChaosStage,
): Promise<void> {
  const { kind, lastsMs, choose, prepare } = scenario
  const random = seededRandom(seed)
  random() // the first numbers of neighbouring seeds are similar
  const draws = drawsOf(random)
  await net.waitUntil('every actor has its copies', isWholeNow, WHOLE_MS)
  await prepare?.(net)
  await net.waitUntil(
    'every actor has its copies, and somebody can be hit',
    (views) =>
      isAtRest(views) &&
      typeof choose({ net, views, away: new Set(), kinds: new Set<never>(), isReplacing: false }, draws) !==
        'string',
    WHOLE_MS,
  )
  await attacker.attack({ kind, at: 0, lastsMs, draws }, choose)
  const { skipped } = attacker.records.at(-1)!
  if (skipped !== undefined) throw new Error(skipped)
  await attacker.ended()
  await new Promise((resolve) => setTimeout(resolve, AFTERWARDS_MS))
  const by = machineNow()
  await net.waitUntil(
    'every actor has its copies, and answers everybody',
    (views) => isWholeNow(views) && isAnswered(by),
    WHOLE_MS,
  )
}
