// Three hosts with very many actors, of which 10,000 are awake. Its parts, which --only chooses:
//
//   table     memory, speed and recovery, against the same mesh while it had only those 10,000
//   search    names are looked for by their beginning, as the dashboard does while somebody types
//   deploy    a rolling restart under calls: each hand-over must finish, and no host may ever exceed --memory by a quarter
//   replace   a host is killed under load and replaced by an empty one; then every actor is read
//
// The mesh grows in any case, as fast as one caller can make names, up to --actors or for --minutes.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chooseIdentity } from '../../testnet/identity.ts'
import { built } from '../harness/built.ts'
import type { Worker } from '../harness/worker.ts'
import { AWAKE, IDLE_MS } from './crowd-peer.ts'
import { type Outcome, round, sleep, type Trial } from './trial.ts'

type Peer = Worker<typeof import('./crowd-peer.ts')>
type Metrics = Record<string, number>

const STEP = 100_000
const SINGLE_CALLS = 300
/** How far a host may exceed its budget. */
const TOLERANCE = 1.25
const YEAR_MS = 365 * 24 * 3600_000
/** After each loss, the trial waits until the hosts have equal shares again. */
const settings = { rebalanceMoves: 16 }

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const since = performance.now()
  await work()
  return Math.round((performance.now() - since) / 10) / 100
}

class Crowd {
  readonly #trial: Trial
  readonly #directory = mkdtempSync(join(tmpdir(), 'mesh-crowd-'))
  readonly #hosts = new Map<string, Peer>()
  readonly #processes: Peer[] = []
  readonly #fork: () => Promise<Peer>
  #caller!: Peer
  /** Without those that stay awake. */
  #users = 0

  constructor(trial: Trial) {
    this.#trial = trial
    trial.teardown(async () => {
      await Promise.all(this.#processes.map((peer) => peer.kill()))
      rmSync(this.#directory, { recursive: true, force: true })
    })
    this.#fork = built(new URL('./crowd-peer.ts', import.meta.url), this.#directory)
  }

  async begin(): Promise<void> {
    const invite = await (await this.#start('a')).run('invite')
    for (const name of ['b', 'c']) await this.#start(name, invite)
    this.#caller = await this.#process()
    // The head has to be a host, so the caller must not have the lowest ID.
    const first = await this.#hosts.get('a')!.run('peerId')
    const dataDir = mkdtempSync(join(this.#directory, 'caller-'))
    await chooseIdentity(dataDir, (id) => id > first)
    await this.#caller.run('start', { dataDir, invite, settings, host: false, keep: false })
    await this.#caller.run('settled')
    await this.#caller.run('callAllAwake')
  }

  /** Resolves with the number of times that a peer was taken for lost. */
  async grow(): Promise<number> {
    const { actors, minutes, say } = this.#trial
    const total = async (metric: 'losses' | 'cpuUs'): Promise<number> =>
      (await this.#samples()).reduce((sum, each) => sum + each[metric], 0)
    const losses = await total('losses')
    const until = performance.now() + minutes * 60_000
    while (this.#users + AWAKE < actors && performance.now() < until) {
      const count = Math.min(STEP - ((this.#users + AWAKE) % STEP), actors - AWAKE - this.#users)
      const cpuUs = await total('cpuUs')
      const { perSecond } = await this.#create(count, 1024)
      const memory = (await this.#samples()).map(({ rssMb }) => round(rssMb)).join(' ')
      const each = round(((await total('cpuUs')) - cpuUs) / count)
      say(
        `${this.#users + AWAKE} actors: ${round(perSecond)} new a second, ${each} processor µs each; MiB of the hosts and the caller: ${memory}`,
      )
    }
    return (await total('losses')) - losses
  }

  async measure(): Promise<Metrics> {
    const caller = this.#caller
    await this.#whileAwake(() => sleep(this.#users > 0 ? 2 * IDLE_MS : 0))
    const { perSecond, hostMb, callerMb } = await this.#drive()
    const sleepers = {
      from: 0,
      count: SINGLE_CALLS,
      step: Math.floor(this.#users / SINGLE_CALLS),
      inFlight: 1,
    }
    const metrics = {
      'MiB of a host': hostMb,
      'MiB of the caller': callerMb,
      'calls a second': perSecond,
      'ms a call': (await caller.run('driveAwake', { inFlight: 1, forMs: 2000 })).p50Ms,
      ...(this.#users > 0 && {
        'ms a sleeper': (await caller.run('remind', { ...sleepers, at: Date.now() + YEAR_MS })).p50Ms,
      }),
      'ms a new actor': (await this.#create(SINGLE_CALLS, 1)).p50Ms,
      's after a host': await this.#lose(await this.#hostThat(false)),
      's after the head': await this.#lose(await this.#hostThat(true)),
      's after all': await this.#lose(...this.#hosts.keys()),
      // Without what the heap and the allocator have kept from the growth.
      'MiB after a restart': (await this.#drive()).hostMb,
    }
    this.#trial.say(JSON.stringify(metrics))
    return metrics
  }

  async deploy(): Promise<Metrics> {
    const { memoryMb = Number.POSITIVE_INFINITY, say } = this.#trial
    const peaks: number[] = []
    let unfinished = 0
    const deployS = await this.#whileAwake(async () => {
      for (const [name, host] of [...this.#hosts]) {
        const leaveS = await seconds(async () => {
          if (!(await host.run('leave')).handedOver) unfinished++
        })
        peaks.push(await host.run('peakMb'))
        say(`${name} has left after ${leaveS} s, with a peak of ${round(peaks.at(-1)!)} MiB`)
        await this.#kill(name)
        await this.#start(name)
        await this.#caller.run('check', { from: 0, count: Math.floor(this.#users / 100), step: 100 })
      }
      await this.#caller.run('settled')
    })
    for (const host of this.#hosts.values()) peaks.push(await host.run('peakMb'))
    const overBudget = peaks.filter((peak) => peak > TOLERANCE * memoryMb).length
    return {
      deployS,
      peakMb: round(Math.max(...peaks)),
      unfinished,
      overBudget,
      wrong: unfinished + overBudget,
    }
  }

  async replace(): Promise<Metrics> {
    const name = await this.#hostThat(false)
    const copiesS = await this.#whileAwake(async () => {
      await this.#kill(name)
      await this.#start('empty', await this.#caller.run('invite'))
      await this.#caller.run('settled')
    })
    this.#trial.say(`three copies after ${copiesS} s`)
    const { perSecond } = await this.#caller.run('check', { from: 0, count: this.#users })
    return { copiesS, read: this.#users + AWAKE, readPerSecond: round(perSecond) }
  }

  async search(): Promise<Metrics> {
    const { p50Ms, p99Ms } = await this.#caller.run('search', this.#users)
    return { p50Ms: round(p50Ms), p99Ms: round(p99Ms) }
  }

  async end(): Promise<Metrics> {
    await this.#caller.run('callAllAwake')
    const { wrong, actorsTotal } = await this.#caller.run('sample')
    return { made: this.#users + AWAKE, counted: actorsTotal, wrong }
  }

  /** Calls those that are awake: the median of three rounds, and the resident memory after them. */
  async #drive(): Promise<Record<'perSecond' | 'hostMb' | 'callerMb', number>> {
    const rates: number[] = []
    for (let n = 0; n < 3; n++)
      rates.push((await this.#caller.run('driveAwake', { inFlight: 256, forMs: 5000 })).perSecond)
    const memory = (await this.#samples()).map(({ rssMb }) => rssMb)
    return {
      perSecond: rates.sort((a, b) => a - b)[1]!,
      callerMb: memory.pop()!,
      hostMb: Math.max(...memory),
    }
  }

  #create(count: number, inFlight: number) {
    this.#users += count
    return this.#caller.run('create', { from: this.#users - count, count, inFlight })
  }

  /** Resolves with the seconds until all that are awake have answered. If all hosts are lost, that includes their start. */
  async #lose(...names: string[]): Promise<number> {
    const isAll = names.length === this.#hosts.size
    const start = () => Promise.all(names.map((name) => this.#start(name)))
    await this.#caller.run('callAllAwake')
    await Promise.all(names.map((name) => this.#kill(name)))
    const took = await seconds(() => Promise.all([isAll && start(), this.#caller.run('callAllAwake')]))
    await this.#whileAwake(async () => {
      if (!isAll) await start()
      await this.#caller.run('settled')
    })
    return took
  }

  async #whileAwake(work: () => Promise<unknown>): Promise<number> {
    await this.#caller.run('keepAwake', true)
    const took = await seconds(work)
    await this.#caller.run('keepAwake', false)
    return took
  }

  async #hostThat(isHead: boolean): Promise<string> {
    for (; ; await sleep(250))
      for (const [name, host] of this.#hosts) if ((await host.run('sample')).isHead === isHead) return name
  }

  #samples() {
    return Promise.all([...this.#hosts.values(), this.#caller].map((peer) => peer.run('sample')))
  }

  async #start(name: string, invite?: string): Promise<Peer> {
    const peer = await this.#process()
    const { memoryMb } = this.#trial
    await peer.run('start', {
      name,
      ...(memoryMb !== undefined && { memoryBytes: memoryMb * 2 ** 20 }),
      dataDir: join(this.#directory, name),
      settings,
      ...(invite && { invite }),
    })
    this.#hosts.set(name, peer)
    return peer
  }

  async #kill(name: string): Promise<void> {
    await this.#hosts.get(name)!.kill()
    this.#hosts.delete(name)
  }

  async #process(): Promise<Peer> {
    const peer = await this.#fork()
    this.#processes.push(peer)
    return peer
  }
}

export async function crowd(trial: Trial): Promise<Outcome> {
  const isWanted = (part: string): boolean => new RegExp(trial.only).test(part)
  const mesh = new Crowd(trial)
  await mesh.begin()
  const few = isWanted('table') ? await mesh.measure() : undefined
  const losses = await mesh.grow()
  const table = Object.entries(few ? await mesh.measure() : {}).map(([metric, many]) => {
    const base = few![metric] ?? few!['ms a call']!
    return [metric, `${base.toFixed(1)} → ${many.toFixed(1)}: ${(many / base).toFixed(2)} ×`]
  })
  const parts: Record<string, Metrics> = {}
  for (const part of [...(['search', 'deploy', 'replace'] as const).filter(isWanted), 'end' as const]) {
    parts[part] = await mesh[part]()
    trial.say(`${part}: ${JSON.stringify(parts[part])}`)
  }
  const ok = losses === 0 && Object.values(parts).every(({ wrong }) => !wrong)
  return { ok, 'peers lost while growing': losses, ...Object.fromEntries(table), ...parts }
}
