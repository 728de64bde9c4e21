// Offers a mesh twice the load that it can serve, from callers that do not wait for answers. No peer may be lost, memory
// must stay bounded, calls must be normal soon afterwards, and no answer may be wrong.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from '../harness/worker.ts'
import { KIND_NAMES, type Kind } from './overload-peer.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

type Jobs = typeof import('./overload-peer.ts')

const CAPACITY_MS = 3000
const SAMPLES = 12
/** The queues of a peer are full long before this. */
const MOST_RSS_MB = 2048
/** Half of a call's time: by then the mesh must have caught up, not its callers given up. */
const MOST_RECOVERY_MS = 15_000

export async function overload(trial: Trial): Promise<Outcome> {
  const kinds = KIND_NAMES.filter((kind) => new RegExp(trial.only).test(kind))
  if (kinds.length === 0) throw new Error(`--only matches none of ${KIND_NAMES.join(', ')}`)
  const metrics: Record<string, unknown> = {}
  let ok = true
  for (const kind of kinds) {
    const directory = mkdtempSync(join(tmpdir(), 'mesh-overload-'))
    const peers: Worker<Jobs>[] = []
    try {
      await startPeers(peers, trial.peers, directory)
      const outcome = await offerTwice(kind, peers, trial)
      ok &&= outcome.ok
      for (const [metric, value] of Object.entries(outcome)) metrics[`${kind} ${metric}`] = value
    } finally {
      await Promise.all(peers.map((peer) => peer.kill()))
      rmSync(directory, { recursive: true, force: true })
    }
  }
  return { ok, ...metrics }
}

/** Adds the hosts to `peers`, and the caller as the last. */
async function startPeers(peers: Worker<Jobs>[], hosts: number, directory: string): Promise<void> {
  for (let n = 0; n <= hosts; n++) {
    const invite = await peers[0]?.run('invite')
    const peer = await Worker.start<Jobs>(new URL('./overload-peer.ts', import.meta.url))
    peers.push(peer)
    const name = n < hosts ? `host-${n}` : 'caller'
    const role = { host: n < hosts, keep: n < hosts }
    await peer.run('start', { name, dataDir: join(directory, name), ...role, ...(invite && { invite }) })
  }
  await Promise.all(peers.map((peer) => peer.run('settled', peers.length)))
}

async function offerTwice(kind: Kind, peers: readonly Worker<Jobs>[], trial: Trial): Promise<Outcome> {
  const { seconds, say } = trial
  const caller = peers.at(-1)!
  const sample = () => Promise.all(peers.map((peer) => peer.run('sample')))
  const answered = async (): Promise<number> => (await caller.run('sample')).outcomes['answered'] ?? 0
  const capacity = await caller.run('capacity', { kind, forMs: CAPACITY_MS })
  say(`${kind}: the mesh serves ${round(capacity)} calls/s`)
  const before = await answered()
  await Promise.all(peers.map((peer) => peer.stalls()))

  const since = performance.now()
  const offering = caller.run('offer', { kind, perSecond: 2 * capacity, forMs: seconds * 1000 })
  const rssMb: number[][] = []
  const watch = async (): Promise<void> => {
    for (let n = 1; n <= SAMPLES; n++) {
      await sleep(Math.max(0, (seconds * 1000 * n) / SAMPLES - (performance.now() - since)))
      const all = await sample()
      const [atS, { open, outcomes }] = [round((performance.now() - since) / 1000), all.at(-1)!]
      rssMb.push(all.map((peer) => round(peer.rssMb)))
      say(`${atS} s: RSS ${rssMb.at(-1)!.join(' ')} MB, ${open} open, ${JSON.stringify(outcomes)}`)
    }
  }
  const [offered] = await Promise.all([offering, watch()])
  const goodput = ((await answered()) - before) / seconds
  const normalAfterMs = await caller.run('recovery', { kind, mostMs: 4 * MOST_RECOVERY_MS })
  const stalls = await Promise.all(peers.map((peer) => peer.stalls()))

  const counted = await caller.run('counted', kind)
  const last = await sample()
  const { outcomes } = last.at(-1)!
  const unknown = Object.entries(outcomes).reduce((sum, [code, n]) => sum + (code.endsWith('?') ? n : 0), 0)
  const surplus = counted - (outcomes['answered'] ?? 0)
  const losses = last.flatMap((peer) => peer.losses)
  const failures = [
    losses.length > 0 && 'peers were lost',
    Math.max(...rssMb.flat()) > MOST_RSS_MB && `a peer took more than ${MOST_RSS_MB} MB`,
    normalAfterMs > MOST_RECOVERY_MS && `calls were not normal within ${MOST_RECOVERY_MS} ms`,
    (surplus < 0 || surplus > unknown) && 'the counts do not match the answers',
  ].filter((failure) => failure !== false)
  return {
    ok: failures.length === 0,
    failures,
    losses,
    perSecond: { capacity: round(capacity), offered: round(offered / seconds), goodput: round(goodput) },
    outcomes,
    counted,
    normalAfterMs: round(normalAfterMs),
    stallMs: stalls.map(({ stallMs }) => round(stallMs)),
    ownWorkMs: stalls.map(({ workMs }) => round(workMs)),
    rssMb,
  }
}
