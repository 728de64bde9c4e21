// The four ways to checkpoint that Ray's page names, side by side. Each one survives the end of its actor's host. In
// Ray, your code has to do all of this. Here the first two are built in. The other two are written as in Ray, to show
// what they leave to you.
//
//   node examples/checkpoint-ways.ts

import { Actor, type ActorClass, type MeshNode } from 'actor-mesh'
import { createTestMesh, type TestMesh } from 'actor-mesh/test'
import { isProgram, print } from './local-mesh.ts'

interface Sum {
  readonly total: number
  /** The number of the last value, by which a repeated request is recognised. */
  readonly last: number
}
const NOTHING: Sum = { total: 0, last: 0 }

const add = (sum: Sum, n: number, value: number): Sum =>
  n <= sum.last ? sum : { total: sum.total + value, last: n }

/**
 * 1. "Write the state to local disk": the state goes to the disks of three peers before a call is answered. So another
 *    one can continue.
 */
export class OnDisks extends Actor<Sum> {
  override state = NOTHING
  process(n: number, value: number): number {
    this.state = add(this.state, n, value)
    return this.state.total
  }
}

/** 2. "…and sync it across the cluster": that is done already. `replicas` says how far, here to five peers. */
export class OnMoreDisks extends OnDisks {
  static readonly options = { replicas: 5 } as const
}

/** Gives an actor the node on which it runs, because several share this process. An app has only one. */
const nodes = new Map<string, MeshNode>()

/** 3. "Write the state to the internal kv store": the actor has no state of its own, and reads the store at each call. */
export class InKv extends Actor<Record<string, never>> {
  override state = {}
  async process(n: number, value: number): Promise<number> {
    const { kv } = nodes.get(this.context.peer)!
    const key = `checkpoints/${this.context.name}`
    const sum = add(((await kv.get(key))?.value as Sum | undefined) ?? NOTHING, n, value)
    await kv.put(key, sum)
    return sum.total
  }
}

/** 4. "Write the state to an actor placed on the head node": this actor follows the head, and is as durable as any other. */
export class SavedSums extends Actor<{ sums: Record<string, Sum> }> {
  static readonly options = { owner: 'head', readOnly: ['load'] } as const
  override state = { sums: {} as Record<string, Sum> }
  load(name: string): Sum {
    return this.state.sums[name] ?? NOTHING
  }
  save(name: string, sum: Sum): void {
    this.state.sums[name] = sum
  }
}
export class OnTheHead extends Actor<Record<string, never>> {
  override state = {}
  async process(n: number, value: number): Promise<number> {
    const checkpoints = this.context.actor(SavedSums, 'all')
    const sum = add(await checkpoints.load(this.context.name), n, value)
    await checkpoints.save(this.context.name, sum)
    return sum.total
  }
}

type Way = ActorClass<OnDisks> | ActorClass<InKv> | ActorClass<OnTheHead>
const WAYS: readonly (readonly [string, Way])[] = [
  ['on disks', OnDisks],
  ['on more disks', OnMoreDisks],
  ['in the kv store', InKv],
  ['in an actor on the head', OnTheHead],
]

/** Adds ten values, crashes the host, and adds an eleventh. */
async function through(mesh: TestMesh, [what, type]: (typeof WAYS)[number]): Promise<number> {
  const actor = mesh.actor(type as ActorClass<OnDisks>, 'one')
  for (let n = 1; n <= 10; n += 1) await actor.process(n, n)
  const host = mesh.hostOf(actor)
  await mesh.crash(host)
  const total = await actor.process(11, 11)
  print(`${what}: ${total}, after the end of peer ${host}`)
  return total
}

export async function main(): Promise<readonly number[]> {
  const mesh = await createTestMesh({
    peers: 8,
    actors: { OnDisks, OnMoreDisks, InKv, OnTheHead, SavedSums },
  })
  try {
    for (const node of mesh.peers.map((peer) => mesh.peer(peer))) nodes.set(node.peerId, node)
    const totals: number[] = []
    for (const way of WAYS) totals.push(await through(mesh, way))
    return totals
  } finally {
    await mesh.close()
  }
}

if (isProgram(import.meta.url)) await main()
