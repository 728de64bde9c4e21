// Samples what the peers' processes use: growth over a long run is a leak.

import { readdirSync, readFileSync } from 'node:fs'
import { filesBelow } from '../disk/usage.ts'
import type { Peer } from '../peer.ts'
import type { PeerView } from '../view.ts'

export interface ResourceSample {
  readonly peer: number
  /** Milliseconds from the beginning of the run. */
  readonly at: number
  /** Which start of the peer the process belongs to. */
  readonly start: number
  /** Bytes. */
  readonly rss: number
  readonly heapUsed: number
  /** How long its main thread has run, and waited for a processor, in milliseconds. 0 if the system does not say. */
  readonly ranMs: number
  readonly waitedMs: number
  /** Open files and sockets; 0 if the system does not say. */
  readonly descriptors: number
  /** Size of its data directory in bytes. */
  readonly disk: number
}

/**
 * After an hour of faults, a directory has thousands of retained files. Counting them for each sample would keep this
 * process from serving the links between the peers. So the pauses grow with the run, up to this.
 */
const DISK_EVERY_MS = 20_000
const disks = new WeakMap<Peer, { readonly at: number; readonly bytes: Promise<number> }>()

function diskOf(peer: Peer, at: number): Promise<number> {
  const last = disks.get(peer)
  if (last !== undefined && at - last.at < Math.min(DISK_EVERY_MS, at / 20)) return last.bytes
  const bytes = filesBelow(peer.dir).then((files) => files.reduce((sum, file) => sum + file.bytes, 0))
  disks.set(peer, { at, bytes })
  return bytes
}

/** Leaves out peers that did not answer. */
export async function sample(
  peer: Peer,
  views: readonly PeerView[],
  at: number,
): Promise<readonly ResourceSample[]> {
  const seen = views.find(({ number }) => number === peer.number)?.seen
  if (seen === undefined || peer.pid === undefined) return []
  const { rss, heapUsed } = seen.status.memory
  const [descriptors, start] = [descriptorsOf(peer.pid), peer.starts]
  const disk = await diskOf(peer, at)
  return [{ peer: peer.number, at, start, rss, heapUsed, ...processorOf(peer.pid), descriptors, disk }]
}

function processorOf(pid: number): Pick<ResourceSample, 'ranMs' | 'waitedMs'> {
  try {
    const [ran, waited] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ').map(Number)
    return { ranMs: ran! / 1e6, waitedMs: waited! / 1e6 }
  } catch {
    return { ranMs: 0, waitedMs: 0 }
  }
}

/** Includes samples this long before and after: a short fault may have only one of its own. */
const AROUND_MS = 2000

/** By which factor the peers were slower between two moments of a run than with a processor of their own. */
export function slowdown(samples: readonly ResourceSample[], from: number, to: number): number {
  const within = samples.filter(({ at }) => at >= from - AROUND_MS && at <= to + AROUND_MS)
  let [ran, waited] = [0, 0]
  for (const process of Map.groupBy(within, ({ peer, start }) => `${peer}.${start}`).values()) {
    const [first, last] = [process[0]!, process.at(-1)!]
    ran += last.ranMs - first.ranMs
    waited += last.waitedMs - first.waitedMs
  }
  return ran > 0 ? Math.round((10 * (ran + waited)) / ran) / 10 : 1
}

function descriptorsOf(pid: number): number {
  try {
    return readdirSync(`/proc/${pid}/fd`).length
  } catch {
    return 0 // gone meanwhile, or not Linux
  }
}
