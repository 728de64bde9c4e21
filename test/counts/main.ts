// Counts what each kind of request costs three simulated peers, and prints that as JSON. Unlike times, counts are the same on
// a busy machine. Run it with `--no-opt --no-maglev`: optimized code allocates less, from a moment that varies.

import { GCProfiler, getHeapStatistics } from 'node:v8'
import { Actor } from '../../node/api/actor.ts'
import { index } from '../../node/api/indexes.ts'
import { RuntimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'

/** For one request, at all peers together. The bytes include those of the simulated network and disks. */
export type RequestCounts = Readonly<Record<'activations' | 'messages' | 'allocatedKiB', number>>

const ACCOUNTS = 200
const TEAMS = 10
const IDLE_MS = 5000

class Account extends Actor {
  static readonly options = {
    methods: { read: { read: true }, transfer: { transaction: true } },
    idleMs: IDLE_MS,
  }
  static readonly indexes = { latest: index((s: { team: number; at: number }) => ({ key: [s.team, s.at] })) }
  override state = { team: 0, at: 0, balance: 0, profile: '' }
  open(team: number): void {
    this.state = { team, at: 0, balance: 0, profile: 'x'.repeat(500) }
  }
  read(): object {
    return this.state
  }
  visit(): void {
    this.state.at++
  }
  credit(): void {
    this.state.balance++
  }
  async transfer(to: string): Promise<void> {
    this.state.balance--
    await this.context.actor(Account, to).credit()
  }
}

const total = { activations: 0, messages: 0 }
const mesh = new RuntimeMesh()
for (const name of 'abc')
  await mesh.add(name, [Account], { events: { started: () => void total.activations++ } })
// Requests take almost no simulated time, so what the peers do at rest hardly counts.
mesh.network.chaos = () => {
  total.messages++
  return { heldMs: 0.01 }
}
const { runtime } = mesh.node('a')
const account = (n: number) => runtime.ref(Account, `${n}`)
const latest = (n: number) =>
  runtime.index(Account, 'latest').page({ prefix: [n % TEAMS], limit: 20, states: true })

async function allocatedBy(work: () => Promise<void>): Promise<number> {
  const profiler = new GCProfiler()
  profiler.start()
  const before = getHeapStatistics().used_heap_size
  await work()
  let bytes = getHeapStatistics().used_heap_size - before
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
  return bytes
}

/** Makes the requests one at a time, when all actors sleep. */
async function count(times: number, request: (n: number) => Promise<unknown>): Promise<RequestCounts> {
  await mesh.await(request(0)) // Compiles the code.
  await mesh.clock.run(2 * IDLE_MS)
  const before = { ...total }
  const all = async (): Promise<void> => {
    for (let n = 0; n < times; n++) await request(n)
    await latest(0) // The upkeep of the index belongs to the requests.
  }
  const bytes = await allocatedBy(() => mesh.await(all()))
  return {
    activations: (total.activations - before.activations) / times,
    messages: (total.messages - before.messages) / times,
    allocatedKiB: Math.round(bytes / 1024 / times),
  }
}

await count(ACCOUNTS, (n) => account(n).open(n % TEAMS))
const counts = {
  read: await count(ACCOUNTS, (n) => account(n).read()),
  change: await count(ACCOUNTS, (n) => account(n).visit()),
  page: await count(50, latest),
  transaction: await count(ACCOUNTS / 2, (n) => account(2 * n).transfer(`${2 * n + 1}`)),
  scan: await count(10, async () => {
    for await (const change of runtime.queries.changes(Account, { follow: false })) void change
  }),
}
mesh.close()
process.stdout.write(`${JSON.stringify(counts)}\n`)
