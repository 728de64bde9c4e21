import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { everyCrash } from '../../../testnet/in-process/index.ts'
import { CLOSE } from '../../api/close.ts'
import { createNode, pool } from '../../index.ts'
import { Sleeper } from './test-support/real-workers.ts'
import { collect, Doubler, mapsOnce, Recorder, recordsOnce, Tally } from './test-support/scenarios.ts'

const LONG_MS = 600_000

test(
  '[result-counts-once] through every crash of a map',
  async () => {
    await everyCrash({ actors: { Doubler } }, mapsOnce)
  },
  LONG_MS,
)

test(
  '[stored-input-stays-with-worker] changes, writes and sends count once through every crash',
  async () => {
    await everyCrash({ actors: { Recorder, Tally } }, recordsOnce)
  },
  LONG_MS,
)

test(
  "[blamed-call-runs-alone] another job's poison fails no input that has shared its worker",
  async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'pools-'))
    onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
    const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
    const node = await createNode({ dataDir, actors: { Sleeper }, logger })
    onTestFinished(() => node[CLOSE]())
    const sleepers = pool(node, Sleeper, 1)
    const innocent = await sleepers.submit('innocent', [3000, 700, 701, 702])
    const poison = await sleepers.submit('poison', [-1, -2, -3, -4, -5, -6])
    const [values] = await Promise.all([collect(innocent.results()), collect(poison.results())])
    expect([values, await innocent.failures()]).toEqual([[3000, 700, 701, 702], []])
    expect((await poison.failures()).map(({ error }) => error.code)).toEqual(Array(6).fill('QUARANTINED'))
  },
  LONG_MS,
)
