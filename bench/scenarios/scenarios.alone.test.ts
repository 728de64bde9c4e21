// A partly broken network of real processes: other peers notice nothing, and reachable actors are served.

import { expect, onTestFinished, test } from 'vitest'
import { runChaos } from '../../testnet/chaos/chaos.ts'
import { canLosePackets } from '../../testnet/packets/available.ts'
import { SCENARIOS, type ScenarioName } from './scenarios.ts'
import { stage } from './stage.ts'

/** `bench/trials.ts scenarios` runs the other scenarios, and the simulator all of them. */
const HERE: readonly ScenarioName[] = ['bridge']

test.skipIf(!canLosePackets()).each(HERE)(
  '%s: who was not hit is answered while it lasts, and holds nobody dead who was there',
  async (name) => {
    const { lastsMs } = SCENARIOS[name]
    const result = await runChaos({
      peers: 5,
      seconds: lastsMs / 1000 + 5,
      seed: 1,
      kinds: [],
      script: [(on) => stage(SCENARIOS[name], 1, on)],
      netns: true,
      workloads: ['counter'],
      clientsPerPeer: 2,
      paceMs: 100,
      gapMs: 1,
      teardown: onTestFinished,
    })
    expect([...result.problems, ...result.stuck]).toEqual([])
    const { isBusy, slowdown, falseLosses, hitMs, othersMs } = result.availability[0]!
    if (isBusy) {
      process.stderr.write(`${name} not judged: the peers took ${slowdown} times as long for everything\n`)
      return
    }
    expect(falseLosses).toBe(0)
    expect(Math.max(hitMs, othersMs)).toBeLessThan(lastsMs)
  },
  180_000,
)
