// What work costs while it only waits: the heap, and the processor time for each second of a simulated peer.
// `npx node --expose-gc bench/waiting.ts [count] [part of a case's name]`

import { Actor, type Workflow } from '../node/index.ts'
import { RuntimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'

const COUNT = Number(process.argv[2] ?? 4000)
const MIB = 2 ** 20
const ACTOR_BUDGET = 8 * MIB
const HOUR = 3600_000
const SETTLING_MS = 30_000
const MEASURED_MS = 30_000

const hang = (): Promise<never> => new Promise(() => {})
const fail = (): never => {
  throw new Error('down')
}
const slot = (flow: Workflow, name: string) =>
  flow.step('post', hang, { timeoutMs: HOUR, limit: { name, concurrency: 4 } })
const WAITS = {
  slot: (flow: Workflow) => slot(flow, 'all'),
  'slot of many limits': (flow: Workflow, n: number) => slot(flow, `${Math.floor(n / 10)}`),
  'slot for a failure': (flow: Workflow) =>
    flow.step('post', fail, {
      timeoutMs: 1000,
      delayMs: HOUR,
      maxDelayMs: HOUR,
      limit: { name: 'all', perSecond: 20 },
    }),
  retry: (flow: Workflow) => flow.step('post', fail, { timeoutMs: 1000, delayMs: HOUR, maxDelayMs: HOUR }),
  sleep: (flow: Workflow) => flow.sleep('rest', HOUR),
  signal: (flow: Workflow) => flow.until('signal', () => undefined),
}

class Target extends Actor {
  static readonly options = { retry: { delayMs: HOUR, maxDelayMs: HOUR } }
  override onActivate(): void {
    if (this.context.name === 'halted' && isBroken) fail()
  }
  create(): void {}
  take(): Promise<void> {
    return this.context.name === 'slow' ? hang() : fail()
  }
}

class Waiter extends Actor {
  override state = { pokes: 0 }
  async begin(kind: string, n: number): Promise<void> {
    if (kind in WAITS) this.workflows.start(`${n}`, this._wait, kind as keyof typeof WAITS, n)
    else if (kind === 'alarm') this.schedule.after(HOUR, this.poke)
    else if (kind !== 'nothing') await this.context.actor(Target, kind).send.take()
  }
  poke(): void {
    this.state.pokes++
  }
  async _wait(flow: Workflow, kind: keyof typeof WAITS, n: number): Promise<void> {
    await WAITS[kind](flow, n)
  }
}

let isBroken = false

async function heap(): Promise<number> {
  for (let round = 0; round < 2; round++) {
    globalThis.gc!()
    await new Promise((resolve) => setImmediate(resolve))
  }
  return process.memoryUsage().heapUsed
}

async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

async function measure(kind: string, perActor: number): Promise<string> {
  const mesh = new RuntimeMesh()
  const { runtime } = await mesh.add('a', [Waiter, Target], { limits: { actorBytes: ACTOR_BUDGET } })
  isBroken = false
  await mesh.await(runtime.ref(Target, kind).create())
  isBroken = true
  await mesh.await(runtime.restart(Target, kind, {}))
  const waiter = (n: number) => runtime.ref(Waiter, `${Math.floor(n / perActor)}`)
  const empty = await heap()
  const startMs = await cpuMsOf(async () => {
    for (let at = 0; at < COUNT; at += 100)
      await mesh.await(Promise.all(Array.from({ length: 100 }, (_, n) => waiter(at + n).begin(kind, at + n))))
    await mesh.clock.run(SETTLING_MS)
  })
  const waitMs = await cpuMsOf(() => mesh.clock.run(MEASURED_MS))
  const [bytes, awake] = [(await heap()) - empty, runtime.host.count]
  await mesh.await(waiter(COUNT - 1).poke())
  const callMs = await cpuMsOf(async () => {
    for (let n = 0; n < 100; n++) await mesh.await(waiter(COUNT - 1).poke())
  })
  runtime.close()
  return `${(startMs / COUNT).toFixed(2)} ms to start, ${awake} awake, ${(bytes / MIB).toFixed(1)} MiB, ${((1000 * waitMs) / MEASURED_MS).toFixed(1)} ms a second, ${(callMs / 100).toFixed(2)} ms a call`
}

for (const kind of ['nothing', ...Object.keys(WAITS), 'alarm', 'slow', 'halted', 'failing'])
  for (const perActor of [1, 100]) {
    const name = `${kind}, ${perActor} in an actor`
    if (name.match(process.argv[3] ?? '')) process.stdout.write(`${name}: ${await measure(kind, perActor)}\n`)
  }
