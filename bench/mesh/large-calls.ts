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

type Values = Readonly<Record<string, () => unknown>>

const BINARY: Values = {
  'one byte array': () => new Uint8Array(BYTES).fill(7),
  '300 byte arrays': () => Array.from({ length: 300 }, () => new Uint8Array(BYTES / 300).fill(7)),
}
const FIT_FOR_JSON: Values = {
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
    const role = name === 'client' ? { host: false, keep: false } : { keep: true }
    const invite = nodes[0] === undefined ? {} : { invite: await nodes[0].admin.members.invite() }
    nodes.push(await createNode({ dataDir: join(dataDir, name), name, actors: { Echo }, ...role, ...invite }))
  }
  return nodes
}

/** Garbage collections fall on some calls, and spare others. */
const CALLS_PER_ROUND = 3

/** The mean of a round, in seconds. A first run does not count, because it collects the garbage of other work. */
async function processorTime(work: () => unknown): Promise<number> {
  // An awaited result would stay in memory during the next run.
  const run = async (): Promise<void> => void (await work())
  await run()
  const before = process.cpuUsage()
  for (let call = 0; call < CALLS_PER_ROUND; call++) await run()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6 / CALLS_PER_ROUND
}

const throughJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value))

/** Seconds of processor time for a call in each round, and for the same value through JSON and back, which needs no network. */
export interface Times {
  readonly calls: number[]
  readonly json: number[]
}

/** The times for each kind of value. */
export async function measure(plan: {
  readonly dataDir: string
  readonly rounds: number
}): Promise<ReadonlyMap<string, Times>> {
  const nodes = await start(plan.dataDir)
  const echo = nodes.at(-1)!.actor(Echo, 'echo').with({ timeoutMs: 300_000 })
  await echo.echo('here')
  await sleep(3000) // the peers have met and loaded their modules by then
  const all = new Map<string, Times>()
  for (const [what, make] of Object.entries({ ...BINARY, ...FIT_FOR_JSON })) {
    const value = make()
    const times: Times = { calls: [], json: [] }
    for (let round = 0; round < plan.rounds; round++) {
      times.calls.push(await processorTime(() => echo.echo(value)))
      if (what in FIT_FOR_JSON) times.json.push(await processorTime(() => throughJson(throughJson(value))))
    }
    all.set(what, times)
  }
  return all
}
