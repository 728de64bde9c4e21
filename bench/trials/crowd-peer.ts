// The jobs of a process in the crowd trial: a peer with one actor for each of many users, and the loops that call them.

import { Actor, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { drive, each } from '../harness/drive.ts'
import { sleep } from './trial.ts'

export const AWAKE = 10_000
export const IDLE_MS = 20_000
const IN_FLIGHT = 256
const PATIENT = { timeoutMs: 600_000 }
/** So many names meet every shard. */
const SAMPLE = 2000

class User extends Actor {
  static readonly options = { idleMs: IDLE_MS, methods: { seen: { read: true } } }
  override state = { sum: 0, rungAt: [] as number[] }

  add(amount: number): number {
    this.state.sum += amount
    return this.state.sum
  }
  remind(at: number): void {
    this.schedule.at(at, this.ring)
  }
  ring(): void {
    this.state.rungAt.push(Date.now())
  }
  seen() {
    return this.state
  }
}

let node: MeshNode
let losses = 0
/** What each of the actors that stay awake has answered last. */
const sums = new Array<number>(AWAKE).fill(0)
let wrong = 0
let calling: { isOn: boolean; over?: Promise<unknown> } | undefined

/** User number n has the sum n + 1 from its first call on. */
const user = (n: number) => node.actor(User, `user-${n}`).with(PATIENT)

export async function start(options: Omit<NodeOptions, 'actors'>): Promise<void> {
  node = await createNode({ keep: true, ...options, actors: { User } })
  node.on('peer:lost', () => losses++)
  node.on('fenced', () => losses++)
}

export const peerId = (): string => node.peerId

export const invite = (): Promise<string> => node.admin.members.invite({ role: 'admin', uses: 100 })

export const leave = () => node.leave()

/** The highest resident memory so far, in MiB: `VmHWM` on Linux. */
export const peakMb = (): number => process.resourceUsage().maxRSS / 1024

export function sample() {
  const { isHead, actorsTotal, memory } = node.admin.status()
  const { user: own, system } = process.cpuUsage()
  return { rssMb: memory.rss / 2 ** 20, cpuUs: own + system, isHead, actorsTotal, losses, wrong }
}

/** Resolves when the registry and all actors have three copies, and three hosts share the actors. */
export async function settled(): Promise<void> {
  for (; ; await sleep(250)) {
    const hosts = node.admin.members.list().filter(({ liveness, host }) => host && liveness === 'alive')
    const alive = new Set(hosts.map(({ peerId }) => peerId))
    const { registryReplicas, actorsTotal } = node.admin.status()
    const isSafe = (n: number): boolean => {
      const status = node.admin.actors.status(User, `user-${n}`)
      return (
        !status ||
        (status.status === 'running' &&
          status.replicas.filter(({ peerId }) => alive.has(peerId)).length === 3)
      )
    }
    const isEven = hosts.length === 3 && hosts.every(({ actors }) => actors >= actorsTotal / 4)
    if (registryReplicas === 3 && isEven && Array.from({ length: SAMPLE }).every((_, n) => isSafe(n))) return
  }
}

async function callAwake(n: number): Promise<void> {
  const expected = ++sums[n % AWAKE]!
  if (
    (await node
      .actor(User, `awake-${n % AWAKE}`)
      .with(PATIENT)
      .add(1)) !== expected
  )
    wrong++
}

export const callAllAwake = () => each(AWAKE, IN_FLIGHT, callAwake)

export const driveAwake = (plan: { inFlight: number; forMs: number }) =>
  drive(callAwake, { ...plan, bytes: 0 })

/** Begins or ends calls that keep those actors awake. */
export async function keepAwake(isOn: boolean): Promise<void> {
  if (calling !== undefined) calling.isOn = false
  await calling?.over
  const own = { isOn }
  const loop = async (): Promise<void> => {
    for (let from = 0; own.isOn; from += AWAKE / 50)
      await Promise.all([sleep(IDLE_MS / 80), each(AWAKE / 50, IN_FLIGHT, (n) => callAwake(from + n))])
  }
  calling = Object.assign(own, { over: loop() })
}

export interface Users {
  readonly from: number
  readonly count: number
  readonly step?: number
  readonly inFlight?: number
}

const forEach = (
  { from, count, step = 1, inFlight = IN_FLIGHT }: Users,
  isRight: (n: number) => Promise<boolean>,
) =>
  each(count, inFlight, async (n) => {
    if (!(await isRight(from + n * step))) wrong++
  })

export const create = (users: Users) => forEach(users, async (n) => (await user(n).add(n + 1)) === n + 1)

export const check = (users: Users) => forEach(users, async (n) => (await user(n).seen()).sum === n + 1)

export const remind = ({ at, ...users }: Users & { at: number }) =>
  forEach(users, (n) =>
    user(n)
      .remind(at)
      .then(() => true),
  )

/** Each beginning of a user's number is the number of a user, too, who must come first. */
export const search = (users: number) =>
  each(60, 1, async (n) => {
    const prefix = `user-${String(Math.floor(Math.random() * users)).slice(0, 1 + (n % 6))}`
    const { actors } = await node.admin.actors.list({ type: User, prefix })
    if (actors[0]?.name !== prefix || actors.some(({ name }) => !name.startsWith(prefix))) wrong++
  })
