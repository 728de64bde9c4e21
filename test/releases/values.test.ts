// Release 0.1.0 reads the values and patches that the present one writes. It runs in another process, because each
// release registers its own tags with the one CBOR library.

import { execFileSync } from 'node:child_process'
import { deserialize, serialize } from 'node:v8'
import fc from 'fast-check'
import type { Patches } from 'mutative'
import { expect, test } from 'vitest'
import { decodeUser, encodeUser } from '../../checkpoint/records/codec.ts'
import { applyPatches } from '../../checkpoint/records/replay.ts'
import { callsOn, empty, exactly, type Shop } from '../../node/actors/execute/draft.testing.ts'
import { Draft } from '../../node/actors/execute/draft.ts'

const READER = `
import { readFileSync } from 'node:fs'
import { deserialize, serialize } from 'node:v8'
import { insideOf } from ${JSON.stringify(new URL('./app.ts', import.meta.url).href)}
const { decodeUser } = await insideOf('0.1.0', 'checkpoint/codec')
const { applyPatches } = await insideOf('0.1.0', 'checkpoint/replay')
const read = ([value, ...changes]) => changes.reduce((state, bytes) => applyPatches(state, decodeUser(bytes)), decodeUser(value))
process.stdout.write(serialize(deserialize(readFileSync(0)).map(read)))`

/** For each encoded value with the patches after it: what 0.1.0 makes of them. */
const readByOld = (records: readonly (readonly Uint8Array[])[]): unknown[] =>
  deserialize(
    execFileSync(process.execPath, ['--input-type=module', '-e', READER], {
      input: serialize(records),
      maxBuffer: 2 ** 26,
    }),
  )

test('a value that needs a special form is the nearest plain value there', () => {
  const value = [-0, 'a\ud83d', new Array(2).fill([-0], 1), 2n ** 70n, -(2n ** 64n), { '\ud83d': 1, b: 2 }]
  const plain = [0, 'a\ufffd', [undefined, [0]], 2n ** 70n, -(2n ** 64n), { '\ufffd': 1, b: 2 }]
  const bytes = encodeUser(value, 'value')
  expect(exactly(readByOld([[bytes]]))).toBe(exactly([plain]))
  expect(exactly(decodeUser(bytes, undefined))).toBe(exactly(value))
})

test('patches lead to the same state there', () => {
  const odd = { keys: ['constructor', 'length', '7', ''], leaves: [undefined, null, 'x', 2n ** 70n] }
  const runs = fc.sample(callsOn(odd), { numRuns: 1000, seed: 1 }).map((calls) => {
    let state = empty()
    const records = [encodeUser(state, 'state')]
    for (const steps of calls) {
      const draft = new Draft(state)
      for (const [run, given] of steps) run(draft.state as Shop, given)
      const patches = draft.finish(state)
      if (patches === undefined) continue
      records.push(patches)
      state = applyPatches(state, decodeUser(patches, undefined) as Patches) as Shop
    }
    return [records, [encodeUser(state, 'state')]]
  })
  const read = readByOld(runs.flat())
  for (let n = 0; n < read.length; n += 2) expect(read[n]).toEqual(read[n + 1])
})
