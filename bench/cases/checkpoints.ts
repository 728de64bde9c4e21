// What a large checkpoint costs on three peers, beside its floor and beside Ray. A worker changes all its weights, and makes a
// checkpoint, again and again. Counters are called meanwhile. Then the host is killed. A round has two checkpoints.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Bench, type Case, type MetricRow, metric, type Row, withTools } from '../harness/case.ts'
import { peakMemoryMiB, processorUs, writtenBytes } from '../harness/processor.ts'
import { spread } from '../harness/statistics.ts'
import { Worker } from '../harness/worker.ts'
import { type Mesh, named, startMesh } from '../mesh/mesh.ts'
import { skipped } from '../peers/foreign.ts'
import { RAY_HOW, startRayProgram } from '../peers/ray.ts'

const PEERS = 3
const COUNTERS = named('counter', 6)
const COUNT_EVERY_MS = 100
/** For the last replica, and for the work that a checkpoint leaves behind. */
const SETTLE_MS = 2000
const TIMEOUT_MS = 1_800_000
/** A relaxed step lasts this many default waits, so that the previous checkpoint is stored at its end. */
const RELAXED_STEP = 2

const FLOOR = new URL('../floors/checkpoint.ts', import.meta.url)

const stepsOf = ({ rounds }: Bench): number => 2 * rounds
const groupOf = (bytes: number): string => `${bytes / 1e6} MB`

/** The medians for one checkpoint. */
interface Floor {
  readonly copyMs: number
  readonly waitMs: number
  readonly processorMs: number
}

function waitRow(
  bytes: number,
  name: string,
  waitsMs: readonly number[],
  anchor?: readonly [string, number],
): MetricRow {
  const value = spread(waitsMs)
  return { ...metric(groupOf(bytes), name, 'ms', value.median, anchor), value }
}

async function floorOf(bench: Bench, bytes: number): Promise<Floor> {
  const start = async () => {
    const worker = await Worker.start<typeof import('../floors/checkpoint.ts')>(FLOOR)
    const file = join(bench.directory(), 'weights')
    bench.teardown(() => worker.kill())
    return { worker, file }
  }
  const host = await start()
  const others = [await start(), await start()]
  const all = [host, ...others]
  const workers = all.map(({ worker }) => worker)
  const replicas = await Promise.all(others.map(({ worker, file }) => worker.run('serve', { file, bytes })))
  await host.worker.run('connect', { file: host.file, bytes, replicas })
  const seen: Floor[] = []
  while (seen.length <= stepsOf(bench)) {
    await Promise.all(all.map(({ worker, file }) => worker.run('forget', file)))
    await host.worker.run('step')
    const before = processorUs(workers)
    const times = await host.worker.run('checkpoint')
    seen.push({ ...times, processorMs: (processorUs(workers) - before) / 1000 })
  }
  const median = (key: keyof Floor): number => spread(seen.slice(1).map((each) => each[key])).median
  return { copyMs: median('copyMs'), waitMs: median('waitMs'), processorMs: median('processorMs') }
}

const count = ({ client }: Mesh, name: string): Promise<unknown> =>
  client.run('call', { type: 'Counter', name, method: 'increment', args: [] })

/** Calls the counters in turn until `work` is over. */
async function longestCallMs(mesh: Mesh, work: Promise<unknown>): Promise<number> {
  const over = work.then(() => true)
  let longestMs = 0
  for (let n = 0; !(await Promise.race([over, sleep(COUNT_EVERY_MS, false)])); n++) {
    const since = performance.now()
    await count(mesh, COUNTERS[n % COUNTERS.length]!)
    longestMs = Math.max(longestMs, performance.now() - since)
  }
  return longestMs
}

async function onMesh(bench: Bench, bytes: number, floor: Floor): Promise<readonly Row[]> {
  const mesh = await startMesh(bench, PEERS)
  const steps = stepsOf(bench)
  const call = (method: string, ...args: unknown[]) =>
    mesh.client.run('call', { type: 'Model', name: 'm', method, args, timeoutMs: TIMEOUT_MS })
  const train = (method: string, count: number, pauseMs: number) =>
    call(method, count, pauseMs) as Promise<number[]>

  for (let n = 0; n < 10; n++) for (const name of COUNTERS) await count(mesh, name)
  const restMiB = peakMemoryMiB(mesh.hosts)
  await call('allocate', bytes)
  await train('train', 1, 0)
  await sleep(SETTLE_MS)

  const before = { us: processorUs(mesh.hosts), written: writtenBytes(mesh.hosts) }
  const training = train('train', steps, 0)
  const otherMs = await longestCallMs(mesh, training)
  const waitsMs = await training
  await sleep(SETTLE_MS)
  const processorMs = (processorUs(mesh.hosts) - before.us) / 1000 / steps
  const timesWritten = (writtenBytes(mesh.hosts) - before.written) / steps / PEERS / bytes
  const moreMiB = peakMemoryMiB(mesh.hosts) - restMiB

  const relaxedMs = await train('trainRelaxed', steps, RELAXED_STEP * spread(waitsMs).median)
  await train('train', 1, 0) // The kill must not undo a relaxed change.

  const sum = await call('sum')
  const host = await mesh.client.run('hostOf', { type: 'Model', name: 'm' })
  await mesh.hosts[Number(host.replace('host-', ''))]!.kill()
  const killedAt = performance.now()
  assert.equal(await call('sum'), sum)
  const readMs = performance.now() - killedAt

  const group = groupOf(bytes)
  return [
    waitRow(bytes, 'the computation waits', waitsMs, ['the floor', floor.waitMs]),
    waitRow(bytes, 'the same with a relaxed durability', relaxedMs, ['a copy in memory', floor.copyMs]),
    metric(group, 'processor time of all peers', 'ms', processorMs, ['the floor', floor.processorMs]),
    metric(group, 'times that each peer writes it', '×', timesWritten),
    metric(group, 'the longest call of another actor', 'ms', otherMs),
    metric(group, 'more memory of all peers, at their peaks', 'MiB', moreMiB),
    metric(group, 'a read after kill -9', 'ms', readMs),
  ]
}

async function onRay(bench: Bench, sizes: readonly number[]): Promise<readonly Row[]> {
  const ray = await startRayProgram(bench, 'checkpoint.py')
  if (ray === undefined) return [skipped('Ray', RAY_HOW)]
  const rows: Row[] = []
  for (const bytes of sizes) {
    const job = `${join(ray.directory, 'weights')} ${bytes} ${stepsOf(bench) + 1}`
    const waitsMs = await ray.program.ask<number[]>(job)
    rows.push(waitRow(bytes, `the computation waits on ${ray.version}`, waitsMs.slice(1)))
  }
  const text =
    "Ray's actor pickles its weights over one file on its own machine, without a sync. They survive its process, but not its machine, and a crash during the write leaves no checkpoint."
  return [...rows, { kind: 'note', text }]
}

/** `sizes` are in bytes. */
export const checkpoints = (sizes: readonly number[]): Case => ({
  name: 'checkpoints',
  about:
    'large checkpoints on three peers: the wait, the cost and who is disturbed, beside the floor and Ray',
  async run(bench) {
    // Each measurement ends its processes and frees its disks before the next one.
    const alone = <Result>(work: (bench: Bench) => Promise<Result>): Promise<Result> =>
      withTools(bench.say, (tools) => work({ ...bench, ...tools }))
    const rows: Row[] = []
    for (const bytes of sizes) {
      bench.say(groupOf(bytes))
      const floor = await alone((own) => floorOf(own, bytes))
      rows.push(...(await alone((own) => onMesh(own, bytes, floor))))
    }
    return [...rows, ...(await onRay(bench, sizes))]
  },
})
