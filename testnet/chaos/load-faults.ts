// Faults of a peer's surroundings. Nothing is broken, only slow, so no peer may stop because of them.

import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { Testnet } from '../testnet.ts'
import type { LOAD_FAULT_KINDS } from './plan.ts'
import { at, type Choose, running } from './target.ts'

/** `busy-cpu` runs this many endless loops for each processor. */
const LOOPS_PER_PROCESSOR = { least: 3, most: 10 }
/** `full-pool` keeps this many password hashes queued, of some 40 ms each. */
const QUEUED_HASHES = { least: 16, most: 512 }
/** `slow-archive` delays each request by up to this long. Leases last for some seconds, so the longest delays outlast them. */
const ARCHIVE_DELAY_MS = { least: 500, most: 15_000 }
/** On busy processors, a pool needs minutes to work off its hashes. */
const ANSWER_MS = 300_000

/** Draws the logarithm, because small amounts are as interesting as large ones. */
const between = ({ least, most }: { least: number; most: number }, draw: number): number =>
  Math.round(least * (most / least) ** draw)

/** Asks each process that still runs. One that another fault has ended meanwhile starts without the load. */
async function askRunning(
  net: Testnet,
  peers: readonly number[],
  kind: 'pool' | 'archive',
  amount: number,
): Promise<void> {
  await Promise.allSettled(
    peers.flatMap((peer) => net.peer(peer).processes.map((child) => child.request(kind, amount, ANSWER_MS))),
  )
}

/** These faults take no peer away, so they claim none, and other faults can hit any peer meanwhile. */
export const LOAD_FAULTS: Readonly<Record<(typeof LOAD_FAULT_KINDS)[number], Choose>> = {
  'busy-cpu': ({ kinds }, draws) => {
    if (kinds.has('busy-cpu')) return 'the CPUs are already busy'
    const loops: Worker[] = []
    // Half of these faults have the full load.
    const count = availableParallelism() * between(LOOPS_PER_PROCESSOR, Math.min(1, 2 * draws[0]!))
    return {
      peers: [],
      begin: () => {
        while (loops.length < count) loops.push(new Worker('for (;;);', { eval: true }))
        for (const loop of loops) loop.unref()
      },
      end: async () => void (await Promise.all(loops.map((loop) => loop.terminate()))),
    }
  },
  'full-pool': (target, draws) => {
    if (target.kinds.has('full-pool')) return 'a pool is full already'
    const peer = at(running(target), draws[0]!)
    if (peer === undefined) return 'no peer is running'
    return {
      peers: [],
      begin: (net) => askRunning(net, [peer], 'pool', between(QUEUED_HASHES, draws[1]!)),
      end: (net) => askRunning(net, [peer], 'pool', 0),
    }
  },
  'slow-archive': ({ kinds, net: { peers } }, draws) => {
    if (kinds.has('slow-archive')) return 'the archive is slow already'
    const all = peers.map(({ number }) => number)
    return {
      peers: [],
      begin: (net) => askRunning(net, all, 'archive', between(ARCHIVE_DELAY_MS, draws[0]!)),
      end: (net) => askRunning(net, all, 'archive', 0),
    }
  },
}
