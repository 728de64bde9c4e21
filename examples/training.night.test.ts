// The controller and the workers of worker-controller.ts train on real processes, through two kills and a deployment.
// By default, the training hurries to its end after the last fault. TRAINING_SECONDS=180 is the long form.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode } from '../node/index.ts'
import { createTestMesh } from '../testnet/in-process/index.ts'
import { createTestnet } from '../testnet/testnet.ts'
import { isWhole } from '../testnet/view.ts'
import { initialWeights, lossOf } from './model.ts'
import { Controller, STEPS_PER_CHECKPOINT, STEPS_PER_ROUND, WORKERS, Worker } from './worker-controller.ts'

const SECONDS = Number(process.env['TRAINING_SECONDS'] ?? 0)
const ROUNDS = 5
/** Of each worker, in the whole training. */
const CHECKPOINTS = (ROUNDS * STEPS_PER_ROUND) / STEPS_PER_CHECKPOINT
/** At least so long that the training outlasts the faults on a busy machine. */
const PAUSE_MS = Math.max(1500, (1000 * SECONDS) / CHECKPOINTS)
const TIMEOUT_MS = 120_000 + 1500 * SECONDS

async function undisturbedWeights(): Promise<Float64Array> {
  await using mesh = await createTestMesh({ actors: { Controller, Worker } })
  return await mesh.actor(Controller, 'run').train(ROUNDS)
}

test('a controller and four workers train through two kills and a deployment, to the weights of an undisturbed run', {
  timeout: TIMEOUT_MS,
}, async () => {
  const expected = await undisturbedWeights()
  expect(lossOf(expected)).toBeLessThan(lossOf(initialWeights()) / 100)

  const dir = mkdtempSync(join(tmpdir(), 'training-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  vi.stubEnv('TRAINING_DIR', dir)
  const setPause = (ms: number): void => writeFileSync(join(dir, 'pause-ms'), String(ms))
  setPause(PAUSE_MS)
  const workers = Array.from({ length: WORKERS }, (_, n) => `run-${n}`)
  for (const worker of workers) writeFileSync(join(dir, worker), '')
  /** One line for each stretch of steps between two checkpoints that a worker has computed. */
  const workOf = (worker: string): string[] => readFileSync(join(dir, worker), 'utf8').match(/.+/g) ?? []

  const actors = new URL('./test-support/slow-training.ts', import.meta.url).href
  const net = await createTestnet(3, { actors, teardown: onTestFinished })
  // The caller is a visitor, which no fault touches.
  const invite = await net.peer(0).request('invite', undefined)
  const node = await createNode({ dataDir: join(dir, 'caller'), invite, host: false, keep: false })
  onTestFinished(() => node[CLOSE]())
  const controller = node.actor(Controller, 'run')

  /** Waits until every worker has gone on: by a fifth of the long form, or else by one checkpoint. */
  const progress = async (): Promise<void> => {
    const stretches = SECONDS > 0 ? CHECKPOINTS / 5 : 2
    const goals = workers.map((worker) => workOf(worker).length + stretches)
    const hasGoneOn = (): boolean => workers.every((worker, n) => workOf(worker).length >= goals[n]!)
    await net.waitUntil('every worker goes on', hasGoneOn, 30_000 + stretches * PAUSE_MS)
  }
  const kill = async (type: string, name: string): Promise<void> => {
    await net.waitUntil('all copies are there', async () => isWhole(await net.status(0)))
    const host = await net.hostOf(type, name)
    await net.kill(host)
    await net.noticed(host)
    await net.start(host)
  }
  const repeats = (): number[] => workers.map(workOf).map((work) => work.length - new Set(work).size)
  const disturb = async (): Promise<number[]> => {
    await progress()
    await kill('Worker', 'run-0')
    await progress()
    await kill('Controller', 'run')
    await progress()
    const repeatsByKills = repeats()
    const steps = await net.deploy()
    expect(steps.map(({ handedOver }) => handedOver)).toEqual([true, true, true])
    expect(await controller.round()).toBeLessThan(ROUNDS)
    if (SECONDS === 0) setPause(0)
    return repeatsByKills
  }

  const rounds: number[] = []
  const watch = async (): Promise<void> => {
    for await (const round of controller.watch.round()) if (rounds.push(round) && round === ROUNDS) break
  }
  const [weights, repeatsByKills] = await Promise.all([controller.train(ROUNDS), disturb(), watch()])

  expect(new Uint8Array(weights.slice().buffer)).toEqual(new Uint8Array(expected.slice().buffer))
  expect(rounds).toEqual(rounds.toSorted())
  // No round has begun twice, each kill has cost a worker at most one stretch, and the deployment none.
  expect(workers.map((worker) => new Set(workOf(worker)).size)).toEqual(workers.map(() => CHECKPOINTS))
  expect(Math.max(...repeatsByKills)).toBeLessThanOrEqual(2)
  expect(repeats()).toEqual(repeatsByKills)
})
