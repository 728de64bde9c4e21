// The job of a process with a whole mesh in it, three hosts and a client, whose calls have 30 MB.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, createNode, type MeshNode } from '../../node/index.ts'

const BYTES = 30_000_000

class Echo extends Actor {
  echo(value: unknown): unknown {
    return value
  }
}

const VALUES: Readonly<Record<string, () => unknown>> = {
  'one byte array': () => new Uint8Array(BYTES).fill(7),
  '300 byte arrays': () => Array.from({ length: 300 }, () => new Uint8Array(BYTES / 300).fill(7)),
  'one text': () => 'seven'.repeat(BYTES / 5),
  '300,000 objects': () =>
    Array.from({ length: 300_000 }, (_, id) => ({
      id,
      name: `number ${id}`,
      price: id / 7,
      tags: ['a', 'b'],
      text: '.'.repeat(60),
    })),
}

async function start(dataDir: string): Promise<readonly MeshNode[]> {
  const nodes: MeshNode[] = []
  for (const name of ['a', 'b', 'c', 'client']) {
    const role = name === 'client' ? { host: false, keep: false } : {}
    const invite = nodes[0] === undefined ? {} : { invite: await nodes[0].invite() }
    nodes.push(await createNode({ dataDir: join(dataDir, name), name, actors: { Echo }, ...role, ...invite }))
  }
  return nodes
}

/** Seconds. */
async function processorTime(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}

/** For each kind of value, the processor time of each call. */
export async function measure(plan: {
  readonly dataDir: string
  readonly calls: number
}): Promise<ReadonlyMap<string, readonly number[]>> {
  const nodes = await start(plan.dataDir)
  const echo = nodes.at(-1)!.actor(Echo, 'echo').with({ timeoutMs: 300_000 })
  await echo.echo('here')
  await sleep(3000) // the peers have met and loaded their modules by then
  const all = new Map<string, readonly number[]>()
  for (const [what, make] of Object.entries(VALUES)) {
    const value = make()
    await echo.echo(value)
    const times: number[] = []
    for (let call = 0; call < plan.calls; call++) times.push(await processorTime(() => echo.echo(value)))
    all.set(what, times)
  }
  return all
}
