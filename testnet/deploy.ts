// A rolling deployment on a testnet. Each new process loads the code as it is on the disk then.
//
// - [deploy-waits-for-serving] A peer leaves only while all peers serve, as `/servingz` defines it. `/readyz` would
//   never pass with fewer than three peers, or while only the first new peer has a new class.
// - [deploy-drains-first] The clients in a peer's process finish before it leaves, as an app closes its server first.
//   A leaving node refuses the calls that its own process begins too late.
// - [deploy-stops-at-failure] Code that does not start costs one peer. The next deployment begins with that peer.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Peer } from './peer.ts'

/** Includes the time in which a peer fetches what it has missed. */
const READY_MS = 60_000
/** Each probe asks the head, and those of a new peer ask every replica. */
const PROBE_MS = 250

/** One peer that runs the new code. */
export interface DeployStep {
  readonly peer: number
  /** Milliseconds from the start of its hand-over until all peers served again. */
  readonly tookMs: number
  /** Whether its hand-over finished. Missing if it was not running. */
  readonly handedOver?: boolean
}

interface Net {
  readonly peers: readonly Peer[]
  start(number: number): Promise<unknown>
  kill(number: number): Promise<void>
}

export async function deploy(net: Net, onStep?: (step: DeployStep) => void): Promise<readonly DeployStep[]> {
  const steps: DeployStep[] = []
  const done = (step: DeployStep): void => {
    steps.push(step)
    onStep?.(step)
  }
  const stopped = net.peers.filter(({ state }) => state.kind === 'stopped')
  try {
    // They start together, because each may need the others for a majority.
    const tookMs = await startAndWait(net, stopped, performance.now())
    for (const { number } of stopped) done({ peer: number, tookMs })
    for (const peer of net.peers.filter((each) => !stopped.includes(each))) {
      await Promise.all([peer.requestAll('rest', undefined), peer.requestAll('unload', undefined)]) // [deploy-drains-first]
      const since = performance.now()
      const handedOver = (await peer.stop('leave'))?.handedOver === true
      done({ peer: peer.number, tookMs: await startAndWait(net, [peer], since), handedOver })
    }
    return steps
  } catch (cause) {
    throw new Error(
      `the deployment stopped after ${steps.length} of ${net.peers.length} peers. Deploy again when this is fixed: ${(cause as Error).message}`,
      { cause },
    )
  }
}

async function startAndWait(net: Net, peers: readonly Peer[], since: number): Promise<number> {
  const starts = peers.map(({ number }) =>
    net.start(number).catch(async (cause: Error) => {
      await net.kill(number) // it still runs if only its gateway has failed [deploy-stops-at-failure]
      throw new Error(`peer ${number} does not start with the new code: ${cause.message}`, { cause })
    }),
  )
  for (const start of await Promise.allSettled(starts)) if (start.status === 'rejected') throw start.reason
  for (const peer of new Set([...peers, ...net.peers])) await serving(peer) // [deploy-waits-for-serving]
  return Math.round(performance.now() - since)
}

async function serving(peer: Peer): Promise<void> {
  const deadline = performance.now() + READY_MS
  for (;;) {
    const why = await peer.request('whyNotServing', undefined)
    if (why === undefined) return
    if (performance.now() > deadline)
      throw new Error(`peer ${peer.number} is not ready after ${READY_MS / 1000} s: ${why}`)
    await sleep(PROBE_MS)
  }
}
