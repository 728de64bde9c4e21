// The jobs of a process that is one peer of a mesh and calls its actors.

import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import { createNode } from '../../node/index.ts'
import { makeInstruments } from '../../node/ops/metrics/instruments.ts'
import { measuredNodes } from '../../node/ops/metrics/offer.ts'
import { PrometheusMeter } from '../../node/ops/metrics/prometheus.ts'
import { drive, each, type Load, offer, type Plan, payload } from '../harness/drive.ts'
import { type Measured, measured } from '../harness/statistics.ts'
import * as actors from './actors.ts'
import { Model } from './model.ts'
import { TASKS, TaskWorker, TinyWorker, WaitingWorker } from './tasks.ts'
import { Trainer } from './trainer.ts'

export { slowDisk } from '../../testnet/disk/slow.ts'

const POLL_MS = 10

/** The actors to call, and the method. */
export interface Target {
  readonly type: string
  readonly method: string
  readonly names: readonly string[]
}

let node: MeshNode | undefined
const running = (): MeshNode => {
  if (node === undefined) throw new Error('this peer was not started')
  return node
}
const until = async (
  what: string,
  holds: () => boolean | Promise<boolean>,
  forMs = 60_000,
): Promise<void> => {
  const deadline = performance.now() + forMs
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`not within ${forMs} ms: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}

/** Resolves with the peer's ID. */
export async function start(options: Omit<NodeOptions, 'actors' | 'logger'>): Promise<string> {
  node = await createNode({
    keep: true,
    ...options,
    actors: { ...actors, Model, Trainer, TaskWorker, TinyWorker, WaitingWorker },
  })
  return node.peerId
}

/** Resolves with the port. Loaded only here, because other cases measure the memory of a peer. */
export const serveGateway = async (): Promise<number> => (await import('./gateway.ts')).serve(running())

/** Posts to a wall at a fixed rate, whatever the answers take. */
export async function post(plan: {
  readonly name: string
  readonly perSecond: number
  readonly seconds: number
  readonly bytes: number
}): Promise<void> {
  const wall = running().actor(actors.Wall, plan.name)
  const start = performance.now()
  const posts: Promise<void>[] = []
  for (let n = 0; n < plan.perSecond * plan.seconds; n++) {
    const earlyMs = start + (n * 1000) / plan.perSecond - performance.now()
    if (earlyMs > 0) await new Promise((resolve) => setTimeout(resolve, earlyMs))
    posts.push(wall.post(plan.bytes))
  }
  await Promise.all(posts)
}

/** Runs jobs of so many steps in a loop, each on a free actor: as workflows, or as calls in a row. */
export function jobs(
  plan: Plan & { readonly steps: number; readonly as: 'workflow' | 'calls' },
): Promise<Measured> {
  const free = Array.from({ length: plan.inFlight }, (_, n) => `job-${n}`)
  const ways = {
    async workflow(name: string) {
      const stepper = running().actor(actors.Stepper, name)
      await stepper.start(plan.steps)
      for await (const isDone of stepper.watch.isDone()) if (isDone) return
    },
    async calls(name: string) {
      const counter = running().actor(actors.Counter, name)
      for (let n = 0; n < plan.steps; n++) await counter.increment()
    },
  }
  return drive(async () => {
    const name = free.pop()!
    await ways[plan.as](name)
    free.push(name)
  }, plan)
}

/** Runs tasks of one kind. Resolves with their number. */
export const tasks = (plan: { readonly kind: keyof typeof TASKS; readonly forMs: number }): Promise<number> =>
  TASKS[plan.kind](running(), plan.forMs)

/** What remains after a collection. Needs `--expose-gc`. */
export function heldBytes(): number {
  gc!()
  gc!() // the first one frees buffers only in the background
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

export const invite = (): Promise<string> => running().admin.members.invite({ uses: 1000 })
export const leave = (): Promise<unknown> => running().leave()

/** Waits until the mesh has this many peers, this one is admitted, and enough of them keep the registry. */
export const settled = ({
  peers,
  replicas,
}: {
  readonly peers: number
  readonly replicas: number
}): Promise<void> =>
  until(`${peers} peers, ${replicas} of them with the registry`, () => {
    const { admitted, members, registryReplicas, head } = running().admin.status()
    const alive = running()
      .admin.members.list()
      .filter(({ liveness }) => liveness === 'alive')
    return (
      admitted && head !== null && members === peers && alive.length === peers && registryReplicas >= replicas
    )
  })

/** Creates actors. Returns the time of each creation. */
export function create(wanted: {
  readonly type: string
  readonly names: readonly string[]
  readonly inFlight: number
}): Promise<Measured> {
  const { type, names, inFlight } = wanted
  return each(names.length, inFlight, (n) => running().createActor(type, names[n]!))
}

/** Names of cells whose shards are on `host`. */
export async function cellsOn(wanted: {
  readonly host: string
  readonly prefix: string
  readonly count: number
}): Promise<readonly string[]> {
  const names: string[] = []
  for (let n = 0; names.length < wanted.count; n++) {
    const name = `${wanted.prefix}-${n}`
    const host = running().admin.actors.status('Cell', name)?.peer?.name
    if (host === wanted.host) names.push(name)
    if (host !== undefined) continue
    // A shard gets its owner at its first use.
    await running().createActor('Cell', name)
    await running().deleteActor('Cell', name)
  }
  return names
}

/** Waits until these many hosts have about as many shards each, so that none moves any more (mesh/placement/rebalance.ts). */
export const balanced = (hosts: number): Promise<void> =>
  until(
    'an even load',
    () => {
      const groups = running().admin.actors.groups()
      const loads = Array.from(
        { length: hosts },
        (_, n) => groups.filter(({ peer }) => peer?.name === `host-${n}`).length,
      )
      const margin = Math.max(4, (0.2 * groups.length) / hosts)
      return (
        groups.every(({ status }) => status === 'running') &&
        Math.max(...loads) - Math.min(...loads) <= margin
      )
    },
    120_000,
  )

/** Deletes actors, so that they do not affect the next measurement. */
export async function remove({ type, names }: Pick<Target, 'type' | 'names'>): Promise<void> {
  await each(names.length, 256, (n) => running().deleteActor(type, names[n]!))
}

/** The name of the head according to this peer. Between two terms, it waits. */
export async function head(): Promise<string> {
  let name = ''
  await until('a head', () => {
    name = running().admin.status().head?.name ?? ''
    return name !== ''
  })
  return name
}

/** The name of the peer that has the actor. */
export const hostOf = ({ type, name }: { readonly type: string; readonly name: string }): string =>
  running().admin.actors.status(type, name)!.peer!.name

/** Calls the target's actors in turn, in a loop. */
export function calls({ type, method, names, ...plan }: Target & Load): Promise<Measured> {
  const data = payload(plan.bytes)
  return offer((n) => running().call(type, names[n % names.length]!, method, [data]), plan)
}

export const call = (one: {
  readonly type: string
  readonly name: string
  readonly method: string
  readonly args: readonly unknown[]
  readonly timeoutMs?: number
}): Promise<unknown> =>
  running().call(one.type, one.name, one.method, one.args, { timeoutMs: one.timeoutMs ?? 120_000 })

/** Calls each actor once. Returns the time of each call. */
export function once(
  target: Target & { readonly inFlight: number; readonly bytes: number },
): Promise<Measured> {
  const { type, method, names, inFlight } = target
  const data = payload(target.bytes)
  return each(names.length, inFlight, (n) => running().call(type, names[n]!, method, [data]))
}

/** Calls each actor once, all at the same time. Returns the times since `since`, in wall-clock milliseconds. */
export async function served(
  target: Target & { readonly bytes: number; readonly since: number },
): Promise<Measured> {
  const { type, method, names, bytes, since } = target
  const data = payload(bytes)
  const times = await Promise.all(
    names.map(async (name) => {
      await running().call(type, name, method, [data], { timeoutMs: 120_000 })
      return Date.now() - since
    }),
  )
  return measured(times, Date.now() - since)
}

/** Waits until every actor of a type has this many live replicas. Resolves with the wall-clock time. */
export async function kept({
  type,
  replicas,
}: {
  readonly type: string
  readonly replicas: number
}): Promise<number> {
  await until(
    `${replicas} live replicas of every ${type}`,
    async () => {
      const alive = new Set(
        running()
          .admin.members.list()
          .filter(({ liveness }) => liveness === 'alive')
          .map(({ name }) => name),
      )
      return running()
        .admin.actors.groups()
        .filter((group) => group.type === type && group.count > 0)
        .every((group) => group.replicas.filter(({ name }) => alive.has(name)).length >= replicas)
    },
    120_000,
  )
  return Date.now()
}

/** Waits until this many actors have been passivated here since the first call of this function. */
export async function passivated(count: number): Promise<void> {
  await until(`${count} actors passivated`, () => rested >= count, 120_000)
  rested = 0
}
let rested = 0
export function watchPassivations(): void {
  running().on('actor:passivated', () => {
    rested += 1
  })
}

/** Waits until the peer no longer counts as alive. */
export const noticed = (name: string): Promise<void> =>
  until(`${name} is gone`, () =>
    running()
      .admin.members.list()
      .every((member) => member.name !== name || member.liveness !== 'alive'),
  )

/** Totals of this process so far: processor time in microseconds, memory in bytes, and protocol messages. */
export const usage = (): {
  readonly cpuUs: number
  readonly rss: number
  readonly sent: number
  readonly received: number
} => {
  const { user, system } = process.cpuUsage()
  const messages = node?.admin.status().messages ?? { sent: 0, received: 0 }
  return { cpuUs: user + system, rss: process.memoryUsage().rss, ...messages }
}

/** Made once, as in a real peer. V8 would compile again for new listeners. */
const startMetrics = makeInstruments(new PrometheusMeter(), () => measuredNodes)
let endMetrics: (() => void) | undefined
/** Measures as `mesh node --metrics` does, or stops that. True if this changed anything. */
export function keepMetrics(isWanted: boolean): boolean {
  if (isWanted === (endMetrics !== undefined)) return false
  endMetrics?.()
  endMetrics = isWanted ? startMetrics() : undefined
  return true
}
