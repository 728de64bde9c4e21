import { test } from 'vitest'
import { everyCrash } from '../../../testnet/in-process/index.ts'
import { Doubler, mapsOnce, Recorder, recordsOnce, Tally } from './test-support/scenarios.ts'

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
