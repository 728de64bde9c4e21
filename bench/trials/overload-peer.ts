// The jobs of a process in the overload trial: a peer with the kinds of work, and the loops that call them.

import { Actor, createNode, MeshError, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { drive, each, payload } from '../harness/drive.ts'
import { sleep } from './trial.ts'

const COMPUTE_MS = 3
const CAPACITY_ROUNDS = 4

/** Each method counts its call. */
class Tally extends Actor {
  override state = { count: 0, last: new Uint8Array() as Uint8Array }
  add(): void {
    this.state.count += 1
  }
  compute(): void {
    const before = process.threadCpuUsage()
    for (let used = 0; used < COMPUTE_MS * 1000; ) {
      const { user, system } = process.threadCpuUsage(before)
      used = user + system
    }
    this.add()
  }
  async computeLater(): Promise<void> {
    await Promise.resolve()
    this.compute()
  }
  store(data: Uint8Array): void {
    this.state.last = data
    this.add()
  }
  async passOn(to: string): Promise<void> {
    await this.context.actor(Tally, `behind-${to}`).add()
    this.add()
  }
  count(): number {
    return this.state.count
  }
}

const LARGE = payload(100_000)

/** The kinds of work: the number of actors, the method, and its arguments for an actor's name. */
const KINDS = {
  counters: { actors: 1000, method: 'add', args: () => [] },
  hot: { actors: 1, method: 'add', args: () => [] },
  computing: { actors: 100, method: 'compute', args: () => [] },
  awaiting: { actors: 1000, method: 'computeLater', args: () => [] },
  large: { actors: 100, method: 'store', args: () => [LARGE] },
  nested: { actors: 100, method: 'passOn', args: (name: string) => [name] },
} as const
export type Kind = keyof typeof KINDS
export const KIND_NAMES = Object.keys(KINDS) as readonly Kind[]

let node: MeshNode
const losses: string[] = []
/** Calls since the start: `answered`, and the failed ones by code. Those that may have been executed end with a `?`. */
const outcomes: Record<string, number> = {}
let made = 0
let open = 0

export async function start(options: Omit<NodeOptions, 'actors'>): Promise<void> {
  node = await createNode({ keep: true, ...options, actors: { Tally } })
  node.on('peer:lost', ({ name }) => losses.push(`${options.name} lost ${name}`))
  node.on('fenced', () => losses.push(`${options.name} was fenced`))
}

export const invite = (): Promise<string> => node.invite({ uses: 100 })

export async function settled(peers: number): Promise<void> {
  while (node.status().members < peers || node.status().registryReplicas < 3) await sleep(50)
}

const nameOf = (kind: Kind, n: number): string => `${kind}-${n % KINDS[kind].actors}`

/** Never rejects. Resolves with whether the call was answered. */
async function call(kind: Kind): Promise<boolean> {
  const name = nameOf(kind, made++)
  let outcome = 'answered'
  open++
  try {
    await node.call('Tally', name, KINDS[kind].method, KINDS[kind].args(name))
  } catch (error) {
    outcome = error instanceof MeshError ? `${error.code}${error.executed === 'no' ? '' : '?'}` : `${error}?`
  }
  open--
  outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
  return outcome === 'answered'
}

/** Calls a second, with callers that wait for their answers. The best of some rounds, because the first ones run cold. */
export async function capacity({ kind, forMs }: { kind: Kind; forMs: number }): Promise<number> {
  await each(KINDS[kind].actors, 256, () => call(kind))
  let best = 0
  for (let round = 0; round < CAPACITY_ROUNDS; round++)
    best = Math.max(best, (await drive(() => call(kind), { inFlight: 256, forMs, bytes: 0 })).perSecond)
  return best
}

/** Calls between two rounds of the event loop. More would be the app's own stall. */
const CALLS_AT_ONCE = 500

/** Makes calls at that rate, and waits for none. Resolves with their number, which is lower if this process is too slow. */
export async function offer(load: { kind: Kind; perSecond: number; forMs: number }): Promise<number> {
  const since = performance.now()
  let offered = 0
  for (let ms = 0; ms < load.forMs; ms = performance.now() - since) {
    const due = Math.min(CALLS_AT_ONCE, Math.floor((ms * load.perSecond) / 1000) - offered)
    for (let n = 0; n < due; n++) void call(load.kind)
    offered += due
    await (due === CALLS_AT_ONCE ? new Promise(setImmediate) : sleep(1))
  }
  return offered
}

const PROBES = 20
const NORMAL_MS = 500

/** Resolves with the milliseconds until no call is open, and a few new ones are answered at once. */
export async function recovery({ kind, mostMs }: { kind: Kind; mostMs: number }): Promise<number> {
  const since = performance.now()
  for (let at = since; at - since < mostMs; at = performance.now()) {
    const answers = await Promise.all(Array.from({ length: PROBES }, () => call(kind)))
    if (open === 0 && answers.every(Boolean) && performance.now() - at < NORMAL_MS) return at - since
    await sleep(100)
  }
  return Number.POSITIVE_INFINITY
}

/** The calls that the actors have counted. */
export async function counted(kind: Kind): Promise<number> {
  let sum = 0
  await each(KINDS[kind].actors, 64, async (n) => {
    const count = await node.actor(Tally, nameOf(kind, n)).count()
    sum += count
  })
  return sum
}

export const sample = () => ({ rssMb: process.memoryUsage.rss() / 2 ** 20, losses, outcomes, open })
