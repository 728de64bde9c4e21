// Measures the processor time of all threads, and the number of promises, for each call. Three hosts and their caller
// run in one process, over real sockets and stores, so that a busy machine changes little. Other checkouts of the
// project are measured in turn, and with --metrics also this one while it keeps metrics.
// `npx node bench/call-cost.ts [--profile FILE] [--metrics] [directory of another checkout…]`

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { promiseHooks } from 'node:v8'
import type { ActorClass } from '../node/index.ts'
import { drive, payload } from './harness/drive.ts'
import { quantile } from './harness/statistics.ts'
import { aligned, short } from './harness/table.ts'
import { keepMetrics } from './mesh/peer.ts'

const HERE = resolve(import.meta.dirname, '..')
const ACTORS = 100
const BYTES = 64
/** After this many calls, the compilers have finished. */
const WARM_UP_CALLS = 15_000
const WINDOWS = 16
/** The compilers discard what depends on whether a channel has listeners, and need this long to make it again. */
const SWITCH_MS = 500
const SHAPES = [
  { name: 'durable, 256 in flight', type: 'Cell', method: 'set', inFlight: 256, forMs: 400 },
  { name: 'durable, one at a time', type: 'Cell', method: 'set', inFlight: 1, forMs: 200 },
  { name: 'without a change, 64 in flight', type: 'Echo', method: 'echo', inFlight: 64, forMs: 300 },
  { name: 'one nested write, 256 in flight', type: 'Relay', method: 'pass', inFlight: 256, forMs: 400 },
  { name: 'one nested write, one at a time', type: 'Relay', method: 'pass', inFlight: 1, forMs: 200 },
] as const
type Shape = (typeof SHAPES)[number]

interface Subject {
  readonly name: string
  measure(shape: Shape, forMs?: number): Promise<{ readonly cpuUs: number; readonly calls: number }>
}

const directory = mkdtempSync(join(tmpdir(), 'call-cost-'))
process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))

async function start(checkout: string, index: number): Promise<Subject> {
  const load = (file: string): Promise<unknown> => import(pathToFileURL(join(checkout, file)).href)
  const { Actor, createNode } = (await load('node/index.ts')) as typeof import('../node/index.ts')
  const { Cell, Echo } = (await load('bench/mesh/actors.ts')) as Record<'Cell' | 'Echo', ActorClass>
  /** Declared here, because each checkout needs a subclass of its own `Actor`. */
  class Relay extends Actor {
    override state = { passed: 0 }
    async pass(data: Uint8Array): Promise<void> {
      await this.context.actor('Cell', this.context.name)['set']?.(data)
      this.state.passed++
    }
  }
  const dataDir = join(directory, `${index}`)
  mkdirSync(dataDir)
  const host = (name: string, more: object) =>
    createNode({ dataDir: join(dataDir, name), name, actors: { Cell, Echo, Relay }, keep: true, ...more })
  const first = await host('a', {})
  const invite = await first.admin.members.invite({ uses: 3 })
  await host('b', { invite })
  await host('c', { invite })
  const caller = await host('caller', { invite, host: false, keep: false })
  const isSettled = (): boolean => {
    const { admitted, members, registryReplicas, head } = caller.admin.status()
    return admitted && members === 4 && registryReplicas >= 3 && head !== null
  }
  while (!isSettled()) await new Promise((resume) => setTimeout(resume, 50))
  for (let n = 0; n < ACTORS; n++) await caller.createActor('Echo', `${n}`)
  const data = payload(BYTES)
  return {
    name: checkout,
    async measure({ type, method, inFlight, forMs: usual }, forMs = usual) {
      let calls = 0
      const before = process.cpuUsage()
      const call = (n: number): Promise<unknown> => {
        calls++
        return caller.call(type, `${n % (inFlight === 1 ? 1 : ACTORS)}`, method, [data])
      }
      await drive(call, { inFlight, bytes: BYTES, forMs })
      const { user, system } = process.cpuUsage(before)
      return { cpuUs: user + system, calls }
    },
  }
}

/** The same peers, while nobody and while somebody wants their metrics. */
function withMetrics({ name, measure }: Subject): readonly Subject[] {
  const subject = (isWanted: boolean): Subject => ({
    name: isWanted ? 'with metrics' : name,
    async measure(shape, forMs) {
      if (keepMetrics(isWanted)) await measure(shape, SWITCH_MS)
      return measure(shape, forMs)
    },
  })
  return [subject(false), subject(true)]
}

async function promisesPerCall(subject: Subject, shape: Shape): Promise<number> {
  let promises = 0
  const stop = promiseHooks.onInit(() => void promises++) as unknown as () => void
  const { calls } = await subject.measure(shape)
  stop()
  return promises / calls
}

async function profile(subject: Subject, file: string): Promise<void> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.setSamplingInterval', { interval: 250 })
  await session.post('Profiler.start')
  await subject.measure(SHAPES[0], 6000)
  const { profile } = await session.post('Profiler.stop')
  writeFileSync(file, JSON.stringify(profile))
}

const { values, positionals } = parseArgs({
  options: { profile: { type: 'string' }, metrics: { type: 'boolean' } },
  allowPositionals: true,
})
const subjects: Subject[] = []
for (const [index, checkout] of [HERE, ...positionals.map((path) => resolve(path))].entries()) {
  const subject = await start(checkout, index)
  for (const shape of SHAPES) {
    const wanted = WARM_UP_CALLS
    for (let calls = 0; calls < (shape.inFlight === 1 ? 1000 : wanted);)
      calls += (await subject.measure(shape, 1000)).calls
  }
  subjects.push(...(values.metrics === true && index === 0 ? withMetrics(subject) : [subject]))
}
for (const shape of SHAPES) {
  const costs = subjects.map((): number[] => [])
  const rates = subjects.map((): number[] => [])
  for (let window = 0; window < WINDOWS; window++)
    for (const [index, subject] of subjects.entries()) {
      const { cpuUs, calls } = await subject.measure(shape)
      costs[index]!.push(cpuUs / calls)
      rates[index]!.push((1000 * calls) / shape.forMs)
    }
  const lines = [
    [
      shape.name,
      'µs of processor time a call: least',
      'lower quartile',
      'median',
      'promises',
      'calls a second',
    ],
  ]
  for (const [index, subject] of subjects.entries()) {
    const ascending = costs[index]!.sort((a, b) => a - b)
    const promises = await promisesPerCall(subject, shape)
    lines.push([
      subject.name,
      ...[0, 0.25, 0.5].map((share) => short(quantile(ascending, share))),
      short(promises),
      short(
        quantile(
          rates[index]!.sort((a, b) => a - b),
          0.5,
        ),
      ),
    ])
  }
  process.stdout.write(`${aligned(lines)}\n\n`)
}
if (values.profile !== undefined) await profile(subjects[0]!, values.profile)
process.exit(0)
