// What the past keeps of an actor that rewrites a large state with each change.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { wholeBlocksOf } from '../node/modules/past/index.ts'
import { EPOCH, nameOf } from '../testnet/in-process/mesh.ts'
import { seededRandom } from '../testnet/random.ts'
import { AppRun } from './app-run.ts'

const BYTES = 1_200_000
const ROUNDS = 6

class Model extends Actor<{ weights: Float64Array; step: number }> {
  static readonly options = { methods: { step: { read: true } } }
  override state = { weights: new Float64Array(), step: 0 }
  train(step: number, changedBytes: number): void {
    if (this.state.weights.length === 0) this.state.weights = new Float64Array(BYTES / 8)
    const { weights } = this.state
    for (let n = 0; n < changedBytes / 8; n++) weights[n] = Math.sin(n + step / 7)
    this.state.step = step
  }
  step(): number {
    return this.state.step
  }
}

class Training extends AppRun {
  /** When each step was answered. */
  readonly times: number[] = []

  constructor(hasArchive: boolean) {
    const settings = { tickMs: 100, shards: 1, journalMaxBlocks: 8 }
    super({
      seed: 1,
      random: seededRandom(1),
      trace: undefined,
      hasArchive,
      peers: [nameOf(0)],
      limits: {},
      settings,
    })
    onTestFinished(() => this.end())
  }

  protected appFor() {
    return { types: [Model] }
  }

  get runtime() {
    return this.runtimes.get(this.peers[0]!)!
  }

  /** Trains two models in the same journals, while the archive is away. Then all those journals are retired. */
  async train(): Promise<void> {
    await this.begin()
    await this.mesh.clock.run(6000)
    if (this.archive) this.archive.isAway = true
    for (let step = 0; step < ROUNDS; step++) {
      const calls = [
        this.call('Model', 'all', 'train', step, BYTES),
        this.call('Model', 'some', 'train', step, 800),
      ]
      await this.mesh.await(Promise.all(calls))
      this.times.push(Math.floor(EPOCH + this.mesh.clock.now) + 50)
      await this.mesh.clock.run(1000)
    }
    for (let n = 0; n < 60; n++) await this.mesh.await(this.call('Model', 'all', 'train', ROUNDS + n, 0))
    if (this.archive) this.archive.isAway = false
    await this.mesh.clock.run(60_000)
  }

  /** Resolves with the step that the model has afterwards. */
  async restore(name: string, from: { at: number } | { record: number }): Promise<number> {
    await this.mesh.await(this.runtime.past.backups.restoreActors('Model', { name, ...from }))
    return this.mesh.await(this.call<number>('Model', name, 'step'))
  }
}

test('[omitted-body-is-no-state]: the history lists rewrites without their states, and keeps those of all others', async () => {
  const run = new Training(false)
  await run.train()
  const { mesh, runtime, times } = run
  const { records, missing } = await mesh.await(historyOfRef(runtime.ref(Model, 'all'), { limit: 1000 }))
  const omitted = records.filter(({ whole, restorable }) => whole && !restorable)
  expect(missing).toEqual([])
  expect(omitted.length).toBeGreaterThanOrEqual(ROUNDS - 2)
  for (const { bytes } of omitted) expect(bytes).toBeGreaterThan(BYTES)

  const refusal = { code: 'BAD_INPUT', message: expect.stringContaining('Use a backup as the source') }
  await expect(run.restore('all', { record: omitted[0]!.record })).rejects.toMatchObject(refusal)
  await expect(run.restore('all', { at: times[3]! })).rejects.toMatchObject(refusal)
  for (const [step, at] of times.entries()) expect(await run.restore('some', { at })).toBe(step)

  const { parts } = runtime.past
  const copies = (await mesh.await(parts.mesh.retained.list())).map(async ({ key, length }) => {
    let copied = 0
    for await (const blocks of wholeBlocksOf(parts, key, 0, length)) copied += blocks.length
    return copied < length ? 'short' : 'whole'
  })
  expect(await mesh.await(Promise.all(copies))).toContain('short')
})

test('[archive-needs-bodies]: an archive that was away gets every rewrite', { tags: 'night' }, async () => {
  const run = new Training(true)
  await run.train()
  const { mesh, runtime, times } = run
  expect(runtime.past.archiver.status).toMatchObject({ gaps: [] })
  await mesh.await(runtime.past.parts.mesh.retained.purge(() => true))
  for (const [step, at] of times.entries()) expect(await run.restore('all', { at })).toBe(step)
})
