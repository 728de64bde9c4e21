// Somebody attacks the tracker's gateway, which has default options, while 200 others work through it. None of their calls
// may fail, and no peer may be lost. With `--actors 1` there is one other user, so the processor time is the attacker's.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { youngGenerationFlags } from '../../node/ports/heap-flags.ts'
import { createClient } from '../../node/web/client/index.ts'
import { quantile } from '../harness/statistics.ts'
import { Worker } from '../harness/worker.ts'
import type { Account } from './rude-user-peer.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

export type Peer = typeof import('./rude-user-peer.ts')
type Attacker = typeof import('./rude-user-attacks.ts')

/** The mean time between two changes by a user. */
const PAUSE_MS = 5000
/** Until the code is compiled, and the heaps have their size. */
const WARM_UP_MS = 30_000
const MEMORY_MB = 512
/** In multiples of the memory budget. */
export const MOST_MEMORY = 1.25

/** Starts one peer for each budget, in MiB. `flagsFor`: further flags of Node.js. */
export async function startPeers(
  trial: Trial,
  budgets: readonly number[],
  flagsFor: (memoryMb: number) => readonly string[] = () => [],
): Promise<readonly Worker<Peer>[]> {
  const directory = mkdtempSync(join(tmpdir(), 'mesh-rude-user-'))
  const authSecret = randomBytes(32).toString('hex')
  const peers: Worker<Peer>[] = []
  trial.teardown(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    rmSync(directory, { recursive: true, force: true })
  })
  for (const [n, memoryMb] of budgets.entries()) {
    const invite = await peers[0]?.run('invite')
    const flags = ['--expose-gc', ...youngGenerationFlags(), ...flagsFor(memoryMb)]
    peers.push(await Worker.start<Peer>(new URL('./rude-user-peer.ts', import.meta.url), flags))
    await peers[n]!.run('start', {
      name: `peer-${n}`,
      dataDir: join(directory, `${n}`),
      memoryBytes: memoryMb * 2 ** 20,
      authSecret,
      ...(invite && { invite }),
    })
  }
  return peers
}

export async function rudeUser(trial: Trial): Promise<Outcome> {
  const attacker = await Worker.start<Attacker>(new URL('./rude-user-attacks.ts', import.meta.url))
  trial.teardown(() => attacker.kill())
  const peers = await startPeers(trial, Array<number>(trial.peers).fill(MEMORY_MB))
  const url = await peers[0]!.run('serve')
  await peers[0]!.run('fillRoom')
  const signUp = () => peers[0]!.run('signUp')
  const accounts = { floods: await signUp(), rows: await signUp(), workflows: await signUp() }
  const work = await usersAt(url, await Promise.all(Array.from({ length: trial.actors }, signUp)), trial)
  const phase = async (name: string, forMs: number) => {
    const latency = await work(forMs)
    trial.say(`${name}: ${JSON.stringify(latency)}`)
    return { latency, samples: await Promise.all(peers.map((peer) => peer.run('sample'))) }
  }
  await phase('warm-up', WARM_UP_MS)
  const calm = await phase('calm', trial.minutes * 60_000)
  await attacker.run('attack', { url, accounts, only: trial.only })
  const attacked = await phase('attacked', trial.minutes * 60_000)
  const peakMb = attacked.samples.map((sample) => round(sample.peakMb))
  const losses = attacked.samples.flatMap((sample) => sample.losses)
  const failures = [
    attacked.latency.failed > 0 && 'calls of other users have failed',
    Math.max(...peakMb) > MOST_MEMORY * MEMORY_MB && 'a peer is far over its memory budget',
    losses.length > 0 && 'peers were lost',
  ].filter((failure) => failure !== false)
  return {
    ok: failures.length === 0,
    failures,
    calm: calm.latency,
    attacked: attacked.latency,
    peakMb,
    cpuMsPerSecond: [calm, attacked].map(({ samples }) =>
      round(samples.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / trial.minutes / 60),
    ),
    liveGrownMb: attacked.samples.map(({ liveMb }, n) => round(liveMb - calm.samples[n]!.liveMb)),
    losses,
    ...(await attacker.run('answers')),
  }
}

/** The tracker is a project of its own, so its types are not known here. */
interface TrackerClient {
  actor(
    type: string,
    name: string,
  ): {
    with(
      options: object,
    ): Record<'openTicket' | 'comment' | 'setStatus', (...args: string[]) => Promise<string>>
    watch: { tickets(status: string): { subscribe(listener: () => void): void } }
  }
  close(): void
}

/** Each user watches a list. Nobody waits for an answer before the next change, so a stall counts for all that it delays. */
export async function usersAt(
  url: string | string[],
  accounts: readonly Account[],
  trial: Trial,
  timeoutMs = 10_000,
) {
  const tickets = await Promise.all(
    accounts.map(async ({ team: id, cookie }) => {
      const client = createClient({ url, token: cookie }) as unknown as TrackerClient
      trial.teardown(async () => client.close())
      const team = client.actor('Team', id)
      const ticket = await team.with({}).openTicket('Buy milk', 'normal')
      team.watch.tickets('open').subscribe(() => {})
      return client.actor('Ticket', ticket).with({ timeoutMs })
    }),
  )
  return async (forMs: number) => {
    const times: number[] = []
    const slowest = Array<number>(Math.ceil(forMs / 1000)).fill(0)
    const change = async (ticket: (typeof tickets)[number]): Promise<void> => {
      const atMs = Math.random() * forMs
      const second = Math.floor(atMs / 1000)
      await sleep(atMs)
      const since = performance.now()
      const dice = Math.random()
      await (dice < 0.7
        ? ticket.comment(`a comment at ${since}`)
        : ticket.setStatus(dice < 0.85 ? 'open' : 'closed'))
      times.push(performance.now() - since)
      slowest[second] = Math.max(slowest[second]!, round(times.at(-1)!))
    }
    const calls = tickets.flatMap((ticket) => Array.from({ length: forMs / PAUSE_MS }, () => change(ticket)))
    const errors = (await Promise.allSettled(calls)).filter((call) => call.status === 'rejected')
    for (const { reason } of errors.slice(0, 5)) trial.say(`a call has failed: ${reason}`)
    trial.say(`the slowest call of each second, in ms: ${slowest.join(' ')}`)
    times.sort((a, b) => a - b)
    const at = (share: number): number => round(quantile(times, share), 1)
    return {
      calls: calls.length,
      failed: calls.length - times.length,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      maxMs: at(1),
    }
  }
}
