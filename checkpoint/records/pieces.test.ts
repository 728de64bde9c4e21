import { expect, test } from 'vitest'
import { encode } from './codec.ts'
import { encodingPlain } from './pieces.ts'

const rows = Array.from({ length: 300 }, (_, n) => ({ n, text: `row ${n}`, at: new Date(n * 1000) }))

const VALUES: Readonly<Record<string, unknown>> = {
  'a list': rows,
  'a list with holes': Object.assign([...rows], { 400: undefined }),
  'a Map': new Map(rows.map((row) => [row.text, row])),
  'a Set': new Set(rows),
  'an object without a prototype': Object.assign(Object.create(null), rows),
  'objects with the same keys': { rows: { rows: { rows } } },
  'more kinds of objects than have a tag': rows.map((row) => ({ [row.text]: [row, row, row] })),
  'arrays and texts': [new Float32Array(500), Buffer.alloc(500, 1), '\ud800'.repeat(500), 2n ** 70n, rows],
}

test.each(Object.keys(VALUES))('%s has the same bytes if it is encoded in slices', (name) => {
  for (const sliceBytes of [1, 200]) {
    const slices = encodingPlain(VALUES[name], 0, sliceBytes)
    let count = 0
    let step = slices.next()
    for (; !step.done; step = slices.next()) count++
    expect(Buffer.compare(step.value, encode(VALUES[name]))).toBe(0)
    expect(count).toBeGreaterThan(10)
  }
})
