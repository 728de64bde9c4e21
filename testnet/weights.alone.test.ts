// Large weights train through a kill in the middle of a checkpoint, and through a deployment. Prints what each peer needs.
// For another size: WEIGHTS_MB=16 npx vitest run testnet/weights.alone.test.ts

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import { digestOf, FIRST_RATE, Model, takeStep } from './test-support/weights-v1.ts'
import { SECOND_RATE } from './test-support/weights-v2.ts'
import { createTestnet, type Testnet } from './testnet.ts'

const BYTES = Number(process.env['WEIGHTS_MB'] ?? 512) * 1e6
const COUNT = BYTES / Float64Array.BYTES_PER_ELEMENT
const CHECKPOINTS = 20
/** Four checkpoints, and journals that are too small to be rolled. */
const MOST_DISK_BYTES = 4 * BYTES + 64e6
/**
 * The peer, the worker and the reader have the state. Two of them also have the next state, while it travels. A reader that
 * starts keeps an older one. Garbage is gone before the next copy is made [huge-garbage-goes-at-once].
 */
const MOST_MEMORY_BYTES = 7 * BYTES + 1e9
const TEST_MS = 1_800_000
const PATIENCE = { timeout: TEST_MS / 3, interval: 100 }
const SAMPLE_MS = 250

const release = (name: string): string => import.meta.resolve(`./test-support/${name}.ts`)
const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`

/** Undefined if the process or the directory is just going away. */
function tryRead<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

const diskBytes = (directory: string): number =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).reduce(
    (sum, path) => sum + 512 * (statSync(join(directory, path), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  )

/** Of the process and its workers together. Only Linux has the files. */
function memoryBytes(pid: number | undefined): number {
  const own = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? []
  return children.reduce(
    (sum, child) => sum + (tryRead(() => memoryBytes(Number(child))) ?? 0),
    1024 * Number(own),
  )
}

/** Follows each peer's memory over all its starts, and the growth of its disk from now on. */
function followUse(net: Testnet) {
  const all = net.peers.map((peer) => ({
    peer,
    empty: diskBytes(peer.dir),
    disk: 0,
    peakDisk: 0,
    peakMemory: 0,
  }))
  const timer = setInterval(() => {
    for (const use of all) {
      use.disk = tryRead(() => diskBytes(use.peer.dir) - use.empty) ?? use.disk
      use.peakDisk = Math.max(use.peakDisk, use.disk)
      use.peakMemory = Math.max(use.peakMemory, tryRead(() => memoryBytes(use.peer.pid)) ?? 0)
    }
  }, SAMPLE_MS)
  onTestFinished(() => clearInterval(timer))
  return {
    fullestDisk: (): number => Math.max(...all.map(({ disk }) => disk)),
    mostMemory: (): number => Math.max(...all.map(({ peakMemory }) => peakMemory)),
    print(when: string): void {
      const lines = all.map(
        ({ peer, disk, peakDisk, peakMemory }) =>
          `  peer-${peer.number}: peak memory ${megabytes(peakMemory)}, disk ${megabytes(disk)}, peak disk ${megabytes(peakDisk)}\n`,
      )
      process.stdout.write(`${megabytes(BYTES)} of weights, ${when}\n${lines.join('')}`)
    },
  }
}

/** Reads the progress again and again, through each running peer in turn. */
function followProgress(net: Testnet) {
  const seen = { steps: [0], upgradedAt: undefined as number | undefined, failures: [] as string[] }
  let isOver = false
  const reading = (async () => {
    for (let n = 0; !isOver; n++, await sleep(SAMPLE_MS)) {
      const peer = net.peer(n % net.peers.length)
      if (peer.state.kind !== 'running') continue
      const { pid } = peer
      if (!(await net.status(peer.number).then(Boolean, () => false))) continue // It is still starting.
      try {
        const model = net.actor(peer.number, Model, 'm', { timeoutMs: PATIENCE.timeout })
        const { step, upgradedAt } = await model.progress()
        seen.steps.push(step)
        seen.upgradedAt = upgradedAt
      } catch (error) {
        // A read may fail together with the peer that makes it.
        await expect
          .poll(() => peer.pid, { timeout: 60_000 })
          .not.toBe(pid)
          .catch(() => seen.failures.push(String(error)))
      }
    }
  })()
  onTestFinished(() => {
    isOver = true
  })
  return {
    seen,
    step: (): number => seen.steps.at(-1)!,
    async end(): Promise<void> {
      isOver = true
      await reading
    },
  }
}

async function killInCheckpoint(net: Testnet, host: number): Promise<void> {
  const control = new ControlClient(net.peer(host).dir)
  const isHalfDone = async (): Promise<boolean> => {
    const { transfer } = await control.send('POST /v1/explain', { type: 'Model', name: 'm' })
    return transfer !== undefined && Math.abs(transfer.doneBytes / BYTES - 0.5) < 0.1
  }
  await expect.poll(isHalfDone, { ...PATIENCE, interval: 10 }).toBe(true)
  await net.kill(host)
}

function trainedLocally(steps: number, upgradedAt: number): string {
  const weights = new Float64Array(COUNT)
  for (let step = 0; step < steps; step++)
    takeStep(weights, step, step < upgradedAt ? FIRST_RATE : SECOND_RATE)
  return digestOf(weights)
}

test.each(['train', 'trainRelaxed'] as const)(
  `%s: ${megabytes(BYTES)} of weights go through a kill and a deployment, and end equal bit for bit`,
  { timeout: TEST_MS },
  async (method) => {
    let actors = release('weights-v1')
    const net = await createTestnet(3, { teardown: onTestFinished, peer: () => ({ actors, control: true }) })
    const use = followUse(net)
    const modelAt = (peer: number) => net.actor(peer, Model, 'm', { timeoutMs: TEST_MS })
    await modelAt(0).allocate(COUNT)
    const host = await net.hostOf('Model', 'm')
    const progress = followProgress(net)
    const reach = (step: number) => expect.poll(progress.step, PATIENCE).toBeGreaterThanOrEqual(step)
    const stopFile = join(net.dir, 'stop')
    const train = (peer: number) => modelAt(peer)[method](stopFile)

    // The deployment ends the caller's process. A call that has made a checkpoint goes on without it.
    void train((host + 1) % 3).catch(() => {})
    await reach(CHECKPOINTS)
    use.print(`after ${CHECKPOINTS} checkpoints`)
    expect(use.mostMemory()).toBeLessThanOrEqual(MOST_MEMORY_BYTES)
    await expect.poll(use.fullestDisk, { timeout: 30_000 }).toBeLessThanOrEqual(MOST_DISK_BYTES)

    const victim = await net.hostOf('Model', 'm')
    await killInCheckpoint(net, victim)
    await reach(progress.step() + 3)
    await net.start(victim)

    actors = release('weights-v2')
    await net.deploy()
    await expect.poll(() => progress.seen.upgradedAt, PATIENCE).toBeDefined()
    await reach(progress.seen.upgradedAt! + 2)
    writeFileSync(stopFile, '')
    const steps = await train(0) // It waits behind the first call.
    const digest = await modelAt(0).digest()
    await progress.end()
    use.print(`after a kill, a deployment and ${steps} checkpoints`)

    expect(digest).toBe(trainedLocally(steps, progress.seen.upgradedAt!))
    expect(progress.seen.failures).toEqual([])
    // A relaxed durability lets reads show steps that a crash undoes.
    if (method === 'train') expect(progress.seen.steps).toEqual(progress.seen.steps.toSorted((a, b) => a - b))
    await expect.poll(use.fullestDisk, PATIENCE).toBeLessThanOrEqual(MOST_DISK_BYTES)
  },
)
