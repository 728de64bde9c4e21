import { expect, onTestFinished, test, vi } from 'vitest'
import { parseBytes } from '../../node/adapters/environment.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { temporal } from '../../node/ports/temporal.ts'
import { duration, percentile, table } from './output.ts'
import { parseActor, parseAddress, parseArgument, parseCount, parseLabels, parseResources } from './parse.ts'
import { parseDuration, parseTime } from './parse-time.ts'

test.each([
  ['zone=a', { zone: 'a' }],
  ['zone=a, disk=ssd', { zone: 'a', disk: 'ssd' }],
  ['note=a=b', { note: 'a=b' }],
  ['empty=', { empty: '' }],
  ['', {}],
])('labels %j', (text, labels) => expect(parseLabels(text)).toEqual(labels))

test.each(['zone', '=a', 'zone=a,zone=b'])('labels %j are refused', (text) => {
  expect(() => parseLabels(text)).toThrow('--labels')
})

test.each([
  ['gpu=2', { gpu: 2 }],
  ['gpu=2, slots=0.5', { gpu: 2, slots: 0.5 }],
  ['gpu=0', { gpu: 0 }],
  ['', {}],
])('resources %j', (text, resources) => expect(parseResources(text)).toEqual(resources))

test.each([
  'gpu',
  '=1',
  'gpu=',
  'gpu=-1',
  'gpu=x',
  'gpu=1e3',
  'gpu=0.0001',
  'gpu=9999999999999',
  'gpu=1,gpu=2',
])('resources %j are refused', (text) => {
  expect(() => parseResources(text)).toThrow('--resources')
})

test.each([
  '127.0.0.1:4001',
  'shop.example:1',
  '[::1]:4001',
  '/ip4/10.0.0.1/tcp/4001',
  '/dns4/a.example/tcp/1/p2p/12D3KooW',
  '0.0.0.0:0',
])('address %s', (text) => expect(parseAddress(text, '--listen')).toBe(text))
test.each(['', '4001', ':4001', 'a:b', 'a:70000', '::1:4001', '/ip4/10.0.0.1', 'http://a:1'])(
  'address %j is refused',
  (text) => {
    expect(() => parseAddress(text, '--join')).toThrow('--join')
  },
)

test.each([
  ['2', 2],
  ['-1.5', -1.5],
  ['true', true],
  ['null', null],
  ['"2"', '2'],
  ['[1]', [1]],
  ['express', 'express'],
  ['2026-01-01', '2026-01-01'],
])('argument %j', (text, value) => expect(parseArgument(text)).toEqual(value))
test.each(['1234567890123456789', '{"id": [-9007199254740993]}'])('argument %j is not rounded', (text) => {
  expect(() => parseArgument(text)).toThrow('more digits than a number can keep')
})
test.each(['{a: 1}', '[1', '"open', ' '])('argument %j is refused', (text) => {
  expect(() => parseArgument(text)).toThrow('not valid JSON')
})
test('an empty argument is told how to write that string', () => {
  expect(() => parseArgument('')).toThrow(`write '""'`)
  expect(parseArgument('""')).toBe('')
})

test.each([
  ['1h30m', 5_400_000],
  ['1 hour, 30 minutes', 5_400_000],
  ['500ms', 500],
  ['5s', 5000],
  ['1.5m', 90_000],
  ['2 hours', 7_200_000],
])('duration %s', (text, ms) => expect(parseDuration(text, '--timeout')).toBe(ms))
test.each(['0', '30', '1h30', '-1s', '5y', '1 month', '5 ', 'soon', '99999m'])(
  'duration %s is refused',
  (text) => {
    expect(() => parseDuration(text, '--timeout')).toThrow('--timeout')
  },
)

test('actors and counts', () => {
  expect(parseActor('Counter/a/b')).toEqual({ type: 'Counter', name: 'a/b' })
  expect(() => parseActor('/a')).toThrow('<type>/<name>')
  expect(parseCount('7', '--peers', 4, 30)).toBe(7)
  expect(() => parseCount('7.5', '--peers', 4, 30)).toThrow('whole number')
})

test('text for people', () => {
  expect([
    duration(0.6),
    duration(1500),
    duration(61_000),
    duration(7_260_000),
    duration(260_000_000),
  ]).toEqual(['1 ms', '1.5 s', '1 min 1 s', '2 h 1 min', '3 d 0 h'])
  expect(percentile([3, 1, 2, 4], 0.5)).toBe(2)
  expect(percentile([3, 1, 2], 1)).toBe(3)
  expect(percentile([], 0.5)).toBeUndefined()
  expect(printable('a\u001b[2J\nb')).toBe('a?[2J?b')
  const columns = [
    { title: 'n', value: (n: number) => n, align: 'right' as const },
    { title: 'gone', value: () => '' },
  ]
  expect(table([1, 10], columns)).toBe(' N\n 1\n10\n')
})

test.each([
  ['512MiB', 2 ** 29],
  ['2Gi', 2 ** 31],
  ['1.5gb', 1.5e9],
  ['512 MiB', 2 ** 29],
  ['1073741824B', 2 ** 30],
])('size %j', (text, bytes) => expect(parseBytes(text, '--memory', 2 ** 28)).toBe(bytes))

test('a size without a unit is bytes only where Kubernetes passes one', () => {
  expect([parseBytes('1073741824', 'MESH_MEMORY', 0), parseBytes('0', '--retained', 0)]).toEqual([2 ** 30, 0])
  expect(() => parseBytes('1073741824', '--memory', 0)).toThrow('has no unit')
  expect(() => parseBytes('500', 'MESH_DISK_RESERVE', 0)).toThrow('has no unit')
})

test.each(['100MiB', 'much', ''])('size %j is refused', (text) => {
  expect(() => parseBytes(text, '--memory', 2 ** 28)).toThrow('at least 256MiB')
})

test.each([
  ['2026-03-01T14:30:00Z', Date.UTC(2026, 2, 1, 14, 30)],
  ['2026-03-01T14:30:05.250+02:00', Date.UTC(2026, 2, 1, 12, 30, 5, 250)],
  ['2026-03-01 14:30', new Date(2026, 2, 1, 14, 30).getTime()],
  ['2026-03-01 14:30:05.250123+00', Date.UTC(2026, 2, 1, 14, 30, 5, 250)],
  ['2026-03-01 14:30:05.250 UTC', Date.UTC(2026, 2, 1, 14, 30, 5, 250)],
  ['2026-03-01 14:30:00 +0530', Date.UTC(2026, 2, 1, 9)],
  ['Sun Mar 1 14:30:00 2026 -0100', Date.UTC(2026, 2, 1, 15, 30)],
  ['Sun Mar  1 14:30:00 UTC 2026', Date.UTC(2026, 2, 1, 14, 30)],
  ['Sun, 1 Mar 2026 14:30:00 +0100', Date.UTC(2026, 2, 1, 13, 30)],
  ['Sun 2026-03-01 14:30:00 UTC', Date.UTC(2026, 2, 1, 14, 30)],
  ['15 minutes ago', 10_000_000 - 900_000],
  ['15m', 10_000_000 - 900_000],
  ['2h', 10_000_000 - 7_200_000],
])('the time %j', (text, time) => expect(parseTime(text, '--at', 10_000_000)).toBe(time))

test.each([
  '2026-03-01',
  '2026-02-30T10:00Z',
  '2026-03-01T25:00',
  '2026-03-01 14:30 BST',
  '14:30',
  '15',
  'noon',
  '100 years',
])('the time %j is refused', (text) =>
  expect(() => parseTime(text, '--at', 10_000_000)).toThrow('is not a time'),
)

test.each(['2026-10-25 02:30', '2026-03-29 02:30'])(
  'the local time %s, which is not one time, is refused',
  (text) => {
    const zone = vi.spyOn(temporal().Now, 'timeZoneId').mockReturnValue('Europe/Berlin')
    onTestFinished(() => zone.mockRestore())
    expect(() => parseTime(text, '--at')).toThrow(/02:30\+0[12]:00 or .+02:30\+0[12]:00/)
  },
)
