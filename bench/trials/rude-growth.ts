// A rude user grows all that he can reach through the gateways of three peers of different sizes, while others use the tracker.
// Halfway, the peer that hosts most of his weight is killed. No other peer may end or get far over its memory budget, and no call
// of the others may fail. The gateways have default budgets, and the peers the settings of docs/operating/production.md.
//
// A peer's budget is its `memoryBytes`. That is compared with the peak resident memory of its whole process, as the system has
// recorded it. Calls time out on a machine that is too busy, and `starvedShare` shows that: it is the part of the attack in which
// each surviving peer's main thread has waited for a processor.

import { Worker } from '../harness/worker.ts'
import { MOST_MEMORY, type Peer, startPeers, usersAt } from './rude-user.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

type Attacker = typeof import('./rude-growth-attacks.ts')

const MEMORY_MB = [512, 768, 1024]
/** Of a peer's budget: 320 MiB for 512. */
const HEAP_SHARE = 5 / 8
/** Shows how fast the machine is without the rude user. */
const CALM_MS = 10_000
/** The default of a call in the mesh. */
const TIMEOUT_MS = 30_000
const REPORT_MS = 10_000

export async function rudeGrowth(trial: Trial): Promise<Outcome> {
  const attacker = await Worker.start<Attacker>(new URL('./rude-growth-attacks.ts', import.meta.url))
  trial.teardown(() => attacker.kill())
  process.env['MALLOC_MMAP_THRESHOLD_'] = '131072' // The peers inherit it.
  const peers = await startPeers(trial, MEMORY_MB, (mb) => [`--max-old-space-size=${mb * HEAP_SHARE}`])
  const urls = await Promise.all(peers.map((peer) => peer.run('serve')))
  const signUp = () => peers[0]!.run('signUp')
  const cookies = await Promise.all(
    Array.from({ length: trial.clients }, async () => (await signUp()).cookie),
  )
  const accounts = await Promise.all(Array.from({ length: trial.actors }, signUp))
  const work = await usersAt(urls, accounts, trial, TIMEOUT_MS)

  const peakMb = MEMORY_MB.map(() => 0)
  const ended = new Set<number>()
  const measure = async (): Promise<void> => {
    const texts = peers.map(async (peer, n) => {
      const memory = await peer.run('memory').catch(() => void ended.add(n))
      if (memory === undefined) return 'ended'
      peakMb[n] = round(memory.peakMb)
      return `${round(memory.nowMb)} (heap ${round(memory.heapMb)}, buffers ${round(memory.buffersMb)}, peak ${peakMb[n]})`
    })
    trial.say(`MiB: ${(await Promise.all(texts)).join(', ')}`)
  }
  const killHeaviest = async (): Promise<number> => {
    const n = await heaviest(peers, await attacker.run('weights'))
    await measure()
    await peers[n]!.kill()
    await attacker.run('avoid', urls[n]!)
    trial.say(`peer-${n} is killed`)
    return n
  }

  const forMs = trial.minutes * 60_000
  const calm = await work(CALM_MS)
  await measure()
  const starved = () => Promise.all(peers.map((peer) => peer.run('starvedMs').catch(() => Number.NaN)))
  const starvedBefore = await starved()
  const since = performance.now()
  await attacker.run('attack', { urls, cookies, only: trial.only })
  const reports = setInterval(measure, REPORT_MS)
  const [others, killed] = await Promise.all([work(forMs), sleep(forMs / 2).then(killHeaviest)]).finally(() =>
    clearInterval(reports),
  )
  await measure()
  const starvedShare = (await starved()).map((ms, n) =>
    round((ms - starvedBefore[n]!) / (performance.now() - since), 2),
  )
  const answers = await attacker.run('answers')
  const hasReachedBound = Object.values(answers).some((counts) => '507 STATE_FULL' in counts)
  const failures = [
    !hasReachedBound && 'no state has reached its bound, so the trial shows nothing',
    others.failed > 0 && 'calls of other users have failed',
    peakMb.some((mb, n) => mb > MOST_MEMORY * MEMORY_MB[n]!) && 'a peer is far over its memory budget',
    [...ended].some((n) => n !== killed) && 'another peer has ended',
  ].filter((failure) => failure !== false)
  return {
    ok: failures.length === 0,
    failures,
    calm,
    others,
    killed: `peer-${killed}`,
    budgetMb: MEMORY_MB,
    peakMb,
    starvedShare,
    ...answers,
  }
}

/** The number of the peer whose boards weigh most. */
async function heaviest(
  peers: readonly Worker<Peer>[],
  weights: ReadonlyMap<string, number>,
): Promise<number> {
  const hosted = await Promise.all(peers.map((peer) => peer.run('hostedBoards').catch(() => [])))
  const sums = hosted.map((names) => names.reduce((sum, name) => sum + (weights.get(name) ?? 0), 0))
  return sums.indexOf(Math.max(...sums))
}
