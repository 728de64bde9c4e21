// Runs generated workflows on three peers, under crashes, deployments, restores and passivation, and compares them with the model.
// No actor is called to find out whether its workflows have ended, because that would wake it.

import type { PeerId } from '../../mesh/ids.ts'
import { outside } from '../../node/api/running-call.ts'
import type { WorkflowStatus } from '../../node/api/workflow-types.ts'
import { nameOf, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { seededRandom } from '../../testnet/random.ts'
import { AppRun, pick, STOPS } from '../app-run.ts'
import { hasProcesses } from '../processes.ts'
import { judge, type SeedResult, type Shown } from '../swarm/judge.ts'
import { isChained } from '../swarm/profile.ts'
import { actorsOf, type Booking, type Witness } from './actors.ts'
import { ACCOUNTS, generate, isWithin, model, type Program } from './program.ts'

const PEERS = [0, 1, 2].map(nameOf)
/** The actor of each workflow. Two of them share one. */
const JOBS = ['x', 'x', 'y']
const MOST_FAULTS = 3
/** The probability of a fault each time that an actor's code runs. */
const FAULT_CHANCE = 0.12
/** The share of restores among the faults. */
const RESTORE_CHANCE = 0.25
/** Enough for work that was quarantined because it ran on each host that crashed. */
const END_MS = 180_000

interface Launch {
  readonly id: string
  readonly job: string
  readonly program: Program
  readonly isCancelled: boolean
}

export function runWorkflows(seed: number, shown: Shown = {}): Promise<SeedResult> {
  const run = new WorkflowsRun(seed, shown.trace)
  return judge(seed, run, () => run.play(), shown)
}

class WorkflowsRun extends AppRun {
  readonly #witness: Witness = {
    wrong: [],
    cancelled: new Set(),
    ended: new Map(),
    notedAt: new Map(),
    losers: [],
    begun: new Set(),
    limited: new Map(),
    shown: new Map(),
    random: () => this.random(),
    isAlive: (peer) => this.mesh.peers.get(peer.id) === peer,
    saw: (peer, what) => {
      this.say(`${peer.id}: ${what}`)
      if (this.#faultsLeft > 0 && this.random() < FAULT_CHANCE)
        this.#fault ??= outside(() => this.#strike(peer.id))
    },
  }
  readonly #struck = Promise.withResolvers<void>()
  /** The calls of the clients that were answered. They repeat them after a restore. */
  readonly #answered: (() => Promise<void>)[] = []
  readonly #hasCheckpoints: boolean
  #begun = 0
  #faultsLeft = MOST_FAULTS
  #fault: Promise<void> | undefined

  constructor(seed: number, trace: Shown['trace']) {
    const random = seededRandom(~seed)
    const limits = {
      idleMs: pick(random, [0, 40, 300]),
      ...(isChained(seed) && { smallBytes: 0 }),
      ...(seed % 3 === 0 && { actorBytes: 1 }),
    }
    // The shorter time cuts slow steps off.
    const settings = { tickMs: 100, leaveTimeoutMs: pick(random, [600, 3000]) }
    super({
      seed,
      random,
      trace,
      peers: PEERS,
      limits,
      settings,
      wire: false,
      hasProcesses: hasProcesses(seed),
    })
    this.#hasCheckpoints = seed % 4 === 1
  }

  protected appFor(peer: SimPeer) {
    return { types: actorsOf(peer, this.#witness, this.#hasCheckpoints) }
  }

  async play(): Promise<void> {
    const { mesh } = this
    await this.begin()
    const launches = JOBS.map((job, n): Launch => {
      const id = `w${n}`
      return {
        id,
        job,
        program: generate(this.random, id, pick(this.random, [2, 3])),
        isCancelled: this.random() < 0.4,
      }
    })
    await mesh.await(Promise.all(launches.map((launch) => this.#place(launch))), END_MS)
    await mesh.until(
      'each workflow has got to its last step',
      () => this.#witness.ended.size === launches.length && this.#fault === undefined,
      END_MS,
    )
    this.#faultsLeft = 0
    await mesh.await(this.#check(launches), 2 * END_MS)
  }

  wrong(): readonly string[] {
    return [...this.mesh.failures, ...this.#witness.wrong]
  }

  async #place(launch: Launch): Promise<void> {
    const { id, job, program, isCancelled } = launch
    this.say(JSON.stringify(launch))
    await this.call('Job', job, 'begin', id, program)
    this.#begun++
    // A cancellation during a fault meets attempts that were interrupted.
    await Promise.race([this.pause(this.random() ** 2 * 3000), this.#struck.promise])
    if (isCancelled) {
      await this.#insist(async () => {
        await this.call('Job', job, 'cancel', id)
        this.#witness.cancelled.add(id)
      })
      this.count('cancellation')
    }
    await this.#insist(() => this.call('Job', job, 'approve', id))
  }

  async #insist(call: () => Promise<void>): Promise<void> {
    await call()
    this.#answered.push(call)
  }

  /** The work goes on after the backup, so the restored mesh does some of it again. */
  async #restore(): Promise<void> {
    const { ended, cancelled, losers, notedAt } = this.#witness
    const restore = await this.backUp()
    await this.pause(this.random() * 1500)
    // The work also goes on while the backup is written, so only the stamp of its moment says what it has.
    for (const [name, stamp] of notedAt) if (stamp > restore.stamp) notedAt.delete(name)
    for (const id of ended.keys()) if (!notedAt.has(id)) ended.delete(id)
    losers.splice(0, losers.length, ...losers.filter((name) => notedAt.has(name)))
    cancelled.clear()
    await restore()
    for (const call of [...this.#answered]) await call()
  }

  async #strike(first: PeerId): Promise<void> {
    this.#faultsLeft--
    await this.pause(this.random() * 20) // about two records
    this.#struck.resolve()
    const restores = this.#begun === JOBS.length && this.random() < RESTORE_CHANCE
    await (restores ? this.#restore() : this.stop(pick(this.random, STOPS), first))
    this.#fault = undefined
  }

  /** Sends, dead letters and calls that the mesh finishes may still be on their way, so only a lasting mismatch fails. */
  async #check(launches: readonly Launch[]): Promise<void> {
    let problems: readonly string[] = []
    for (let ms = 200; ms < END_MS / 2; ms *= 2) {
      await this.pause(ms)
      problems = [
        ...(await this.#wrongMoney()),
        ...(await Promise.all(launches.map((launch) => this.#wrongEnd(launch)))).flat(),
      ]
      if (problems.length === 0) return
    }
    this.#witness.wrong.push(...problems)
  }

  async #wrongMoney(): Promise<readonly string[]> {
    const { begun, ended } = this.#witness
    const books = await Promise.all([
      ...ACCOUNTS.map((name) => this.call<Booking[]>('Account', name, 'bookings')),
      ...new Set(JOBS).values().map((name) => this.call<Booking[]>('Job', name, 'bookings')),
    ])
    const done = [...ended.values()].flat()
    return [...begun].flatMap((name) => {
      const own = books.map((book) => book.flatMap(([by, cents]) => (by === name ? cents : [])))
      const times = Math.max(...own.map((cents) => cents.filter((each) => each > 0).length))
      if (own.flat().reduce((sum, cents) => sum + cents, 0) !== 0)
        return `the money of ${name} does not add up: ${JSON.stringify(own)}`
      return times > 1 || (times === 0 && done.includes(name)) ? `${name} has paid ${times} times` : []
    })
  }

  async #wrongEnd({ id, job, program, isCancelled }: Launch): Promise<readonly string[]> {
    const left = (await this.call<WorkflowStatus[]>('Job', job, 'list')).find((each) => each.id === id)
    if (left !== undefined) {
      if (!/(refused|down)$/.test(left.error ?? '')) return [`${id} is ${left.error ?? left.status}`]
      const letters = await this.ask(({ deadLetters }) => deadLetters.list())
      if (letters.filter(({ workflow }) => workflow === id).length !== 1)
        return [`${id} has failed, and has not one dead letter`]
    }
    if (isCancelled) return []
    const { losers } = this.#witness
    const names: string[] = []
    const story = (ends: boolean, done: readonly string[]) =>
      `${ends ? 'ended' : 'failed'} after [${done.filter((name) => !isWithin(name, losers)).sort()}]`
    const [wanted, real] = [
      story(model(program, losers, names), names),
      story(left === undefined, this.#witness.ended.get(id)!),
    ]
    return real === wanted ? [] : [`${id} has ${real}, and should have ${wanted}`]
  }
}
