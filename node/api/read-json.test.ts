import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type JsonFault, readJson, UnfitJson } from './read-json.ts'

function faultOf(text: string): JsonFault | undefined {
  try {
    readJson(text)
    return undefined
  } catch (error) {
    if (error instanceof UnfitJson) return error.fault
    throw error
  }
}

test.each([
  '9007199254740993',
  '-1234567890123456789',
  '1234567890123456789.0',
  '1.234567890123456789e18',
  '9.007199254740993E15',
  '12345678901234567.89',
  '1.000000000000000001',
  '1e999',
  '1e-999',
  `0.${'0'.repeat(400)}1`,
])('[json-arrives-as-written]: %s is not rounded', (number) => {
  expect(faultOf(`{"a":[0,\n${number}]}`)).toMatchObject({ kind: 'value', path: ['a', 1], line: 2 })
})

test.each(['-0', '0e999', '1.500000000000000000000', '1000000000000000000000000', '4.9E-324'])(
  '%s is read',
  (number) => expect(readJson(number)).toBe(Number(number)),
)

test('any double is read, as JavaScript, C and NumPy print it', async () => {
  const finite = fc.double({ noNaN: true, noDefaultInfinity: true })
  const doubles = fc.oneof(finite, fc.double({ min: 1e15, max: 1e22, noNaN: true }))
  const property = fc.property(doubles, (double) => {
    for (const text of [String(double), double.toExponential(16), double.toExponential(18)])
      expect(readJson(text)).toBe(double + 0)
  })
  await fc.assert(property, { seed: 1, numRuns: 2000 })
})

test('a text is no JSON exactly if JSON.parse says so', async () => {
  const token = fc.constantFrom(...'{}[],:"\\ \n-.e01', '"a"', '"a":', 'null')
  const property = fc.property(fc.string({ unit: token }), (text) => {
    if (faultOf(text)?.kind === 'syntax') expect(() => JSON.parse(text)).toThrow()
    else expect(() => JSON.parse(text)).not.toThrow()
  })
  await fc.assert(property, { seed: 1, numRuns: 2000 })
})

test.each([
  ['{"a":1,\n"b":{"a":1},\n"a":2}', 'value', 3, ['a']],
  ['[{"a":1},{"a":"\\\\","b":"1e999",\n"b":0}]', 'value', 2, [1, 'b']],
  ['{"a":[1,\n2,\n]\n}', 'syntax', 3, ['a', 2]],
  ['{"a":1\n"b":2}', 'syntax', 2, ['a']],
  ['{"a":\nNone,\n"b":2}', 'syntax', 2, ['a']],
  ['{"a":"C:\\dir",\n"b":2}', 'syntax', 1, ['a']],
  ['['.repeat(5000) + ']'.repeat(5000), 'depth', 1, []],
])('fault %# has its line and place', (text, kind, line, path) => {
  expect(faultOf(text)).toMatchObject({ kind, line, path })
})
