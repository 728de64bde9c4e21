// One trial of a scenario: it begins on a healthy mesh, and ends when the mesh is healthy again.

import { SERVED_AGAIN_MS } from '../bounds.ts'
import { seededRandom } from '../random.ts'
import type { Testnet } from '../testnet.ts'
import { aliveIn, answering, isWholeNow, type PeerView } from '../view.ts'
import type { Attacker } from './attack.ts'
import { drawsOf } from './plan.ts'
import type { Scenario } from './scenarios.ts'
import { machineNow } from './workload.ts'

export interface ChaosStage {
  readonly net: Testnet
  readonly attacker: Attacker
  readonly seed: number
  /** Whether every call that clients made before that moment was answered. */
  readonly isAnswered: (since: number) => boolean
}

const WHOLE_MS = 60_000
/**
 * The peers are left alone for this long after the repair, because asking for their views twenty times a second would
 * slow down what is measured. A suspicion that begins when a peer returns has ended by then.
 */
const AFTERWARDS_MS = SERVED_AGAIN_MS

/** Rejects if the scenario cannot begin, or the mesh does not recover. */
export async function stage(
  scenario: Scenario,
  { net, attacker, seed, isAnswered }: ChaosStage,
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
      typeof choose({ net, views, away: new Set(), isReplacing: false }, draws) !== 'string',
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

/** The lowest peer is the head already: otherwise it may be about to take over. */
const isAtRest = (views: readonly PeerView[]): boolean =>
  isWholeNow(views) &&
  answering(views).every(({ seen }) => seen.status.head?.peerId === [...aliveIn(seen)].sort()[0])
