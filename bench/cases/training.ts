// A long computation with checkpoints: its time against the plain loop, and what a killed host costs it. Ray gets the same
// job, with the pickle file of its page on actor checkpointing. A step takes about `--for-ms`.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Bench, Case, MetricRow, Row } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { type Mesh, startMesh } from '../mesh/mesh.ts'
import { CHECKPOINT_EVERY, sumOf, type Training, takeStep, WEIGHTS } from '../mesh/trainer.ts'
import { skipped } from '../peers/foreign.ts'
import { RAY_HOW, startRayProgram } from '../peers/ray.ts'

const STEPS = 2 * CHECKPOINT_EVERY
/** The host is killed as soon as it has begun this step, the third after a checkpoint. */
const FATAL_STEP = CHECKPOINT_EVERY + 2
const POLL_MS = 20

const UNITS = {
  plain: ['the plain loop', 's'],
  ratio: ['the actor, against the plain loop', '×'],
  againMs: ['from kill -9 until it computes again', 'ms'],
  repeated: ['finished steps that are repeated', 'steps'],
  repeatedWithoutDisk: ['the same if the disk is lost, too', 'steps'],
} as const
type Round = Record<keyof typeof UNITS, number>

function stepsIn(trace: string) {
  const lines = readFileSync(trace, 'utf8').split('\n').slice(0, -1)
  return lines.map((line) => line.split(' ').map(Number) as [step: number, pid: number, at: number])
}

function plainLoop(training: Training): { readonly ms: number; readonly sum: number } {
  const [weights, since] = [new Float64Array(WEIGHTS), performance.now()]
  for (let step = 0; step < training.steps; step++) takeStep(weights, step, training)
  return { sum: sumOf(weights), ms: performance.now() - since }
}

async function onMesh(mesh: Mesh, name: string, training: Training): Promise<Round> {
  const { trace } = training
  const train = (name: string, steps = STEPS) => {
    writeFileSync(trace, '')
    return mesh.client.run('call', { type: 'Trainer', name, method: 'train', args: [{ ...training, steps }] })
  }
  const plain = plainLoop(training)
  await train(name, 0) // Ray's actor is started before it is timed, too.
  const since = performance.now()
  assert.equal(await train(name), plain.sum)
  const ratio = (performance.now() - since) / plain.ms

  const result = train(`${name}-killed`)
  while (stepsIn(trace).length <= FATAL_STEP) await Promise.race([result, sleep(POLL_MS)])
  const pid = stepsIn(trace)[0]![1]
  const host = await mesh.client.run('hostOf', { type: 'Trainer', name: `${name}-killed` })
  const victim = Number(host.replace('host-', ''))
  const killedAt = Date.now()
  await mesh.hosts[victim]!.kill()
  assert.equal(await result, plain.sum)
  const [step, , at] = stepsIn(trace).find(([, by]) => by !== pid)!
  await mesh.restart(victim)
  const repeated = FATAL_STEP - step // The next host has had no use of the victim's disk.
  const againMs = at - killedAt
  return { plain: plain.ms / 1000, ratio, againMs, repeated, repeatedWithoutDisk: repeated }
}

async function rowsOf(bench: Bench, group: string, measure: (round: number) => Promise<Round>) {
  const rounds: Round[] = []
  while (rounds.length < bench.rounds) {
    rounds.push(await measure(rounds.length))
    bench.say(`${group}: ${JSON.stringify(rounds.at(-1))}`) // A round takes more than a minute.
  }
  return Object.entries(UNITS).map(([key, [name, unit]]): MetricRow => {
    return {
      kind: 'metric',
      group,
      name,
      unit,
      value: spread(rounds.map((round) => round[key as keyof Round])),
    }
  })
}

export const training: Case = {
  name: 'training',
  about:
    'steps over 8 MB with a checkpoint every ten: against the plain loop, through a kill, and beside Ray',
  async run(bench) {
    const trace = join(bench.directory(), 'trace')
    const trial = { steps: CHECKPOINT_EVERY, passes: 50, trace }
    const passes = Math.ceil((bench.forMs * trial.steps * trial.passes) / plainLoop(trial).ms)
    const mesh = await startMesh(bench, 3)
    const rows: Row[] = await rowsOf(bench, 'a worker on three peers', (round) =>
      onMesh(mesh, `${round}`, { steps: STEPS, passes, trace }),
    )
    await Promise.all(mesh.all.map((peer) => peer.kill()))
    const ray = await startRayProgram(bench, 'train.py')
    if (ray === undefined) return [...rows, skipped('Ray', RAY_HOW)]
    const job = [WEIGHTS, STEPS, CHECKPOINT_EVERY, FATAL_STEP, bench.forMs].join(' ')
    return rows.concat(await rowsOf(bench, ray.version, () => ray.program.ask(`${bench.directory()} ${job}`)))
  },
}
