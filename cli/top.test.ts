import { expect, test } from 'vitest'
import { type MeasuredPeer, type MethodMetrics, TIME_BOUNDS_MS } from '../node/api/metrics.ts'
import { cli, fakeNode, startCli } from './test-support/run-cli.ts'

/** `ms`: what each run took. */
const method = (name: string, ms: readonly number[], more: Partial<MethodMetrics> = {}): MethodMetrics => ({
  type: 'Cart',
  method: name,
  calls: ms.length,
  errors: {},
  running: 0,
  times: {
    sumMs: ms.reduce((sum, each) => sum + each, 0),
    maxMs: Math.max(0, ...ms),
    buckets: [...TIME_BOUNDS_MS, Number.POSITIVE_INFINITY].map(
      (bound, index) => ms.filter((each) => each <= bound && each > (TIME_BOUNDS_MS[index - 1] ?? -1)).length,
    ),
  },
  ...more,
})

const peer = (name: string, more: Partial<MeasuredPeer>): MeasuredPeer => ({
  peer: { peerId: `12D3KooW${name}`, name },
  sinceMs: 60_000,
  trend: [],
  methods: [],
  actors: [],
  warnings: ['two peers have no majority'],
  background: {
    spentMs: {
      compaction: 0,
      inventory: 0,
      copying: 0,
      passivation: 0,
      scrubbing: 0,
      backup: 0,
      backfill: 0,
      migration: 0,
    },
    backlogBytes: { compaction: 0, inventory: 0 },
  },
  eventLoop: { p50Ms: 0, p99Ms: 3, maxMs: 40 },
  processor: 0.5,
  memory: { rss: 100 << 20, heapUsed: 50 << 20 },
  disk: { used: { journals: 3 << 20, registry: 1 << 20, retained: 0, other: 1 << 20 }, free: 2 ** 30 },
  ...more,
})

const flat = (text: string): string => text.replace(/ +/g, ' ')

test('top adds up what the peers measured, and names a peer that did not answer', async () => {
  const node = await fakeNode()
  node.currentMetrics = [
    peer('one', {
      methods: [method('add', [1, 1, 2, 400]), method('pay', [1], { errors: { TypeError: 2, NOPE: 1 } })],
      actors: [
        {
          type: 'Cart',
          name: 'ada',
          waiting: 59,
          waitingMs: 12_000,
          saving: 0,
          running: { method: 'ship', forMs: 14_000 },
        },
      ],
    }),
    peer('two', { methods: [method('add', [1]), method('ship', [], { running: 1 })] }),
    { peer: { peerId: '12D3KooWgone', name: 'gone' }, missing: 'does not answer' },
  ]
  const { code, out, err } = await cli(['top'], { node })
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(flat(out)).toBe(
    `METHOD CALLS PER S NOW MEDIAN 99 % ERRORS MOSTLY
Cart.add 5 0.0 1.0 ms 400 ms
Cart.pay 1 0.0 1.0 ms 1.0 ms 3 TypeError
Cart.ship 0 0.0 1

ACTOR HOST WAITING WAITED RUNS FOR
Cart/ada one 59 12.0 s ship 14.0 s

PEER CORES LATE BY AT MOST MEMORY DISK FREE NOTE
one 0.50 3.0 ms 40 ms 105 MB 5 MB 1074 MB
two 0.50 3.0 ms 40 ms 105 MB 5 MB 1074 MB
gone does not answer

warning: two peers have no majority
`,
  )
  expect(JSON.parse((await cli(['top', '--json'], { node })).out)).toEqual(node.currentMetrics)
})

test('a method that fails is shown although ten others are busier, and names fit and steer no terminal', async () => {
  const node = await fakeNode()
  const busy = Array.from({ length: 15 }, (_, index) => method(`busy${index}`, [100 - index, 100]))
  const failing = method(`\u001b[31m${'fail'.repeat(50)}`, [1], { errors: { [`${'E'.repeat(60)}`]: 1 } })
  node.currentMetrics = [peer('one', { methods: [...busy, failing] })]
  const { out } = await cli(['top'], { node })
  expect(out).toContain('Cart.?[31mfail')
  expect(out).not.toContain('\u001b')
  expect(out).toContain('and 6 more: --all lists them')
  expect(Math.max(...out.split('\n').map((line) => line.length))).toBeLessThanOrEqual(100)
  expect((await cli(['top', '--all'], { node })).out).toContain('Cart.busy14')
  const byErrors = (await cli(['top', '--sort', 'errors'], { node })).out
  expect(byErrors.split('\n')[1]).toContain('fail')
  expect((await cli(['top', '--sort', 'name'], { node })).code).toBe(2)
})

test('the three newest errors are shown with their actors, and steer no terminal', async () => {
  const node = await fakeNode()
  const methods = [4, 1, 3, 2].map((age) =>
    method(`pay${age}`, [1], {
      lastError: { name: 'ada', at: Date.now() - age * 1000, text: 'no\u001b[2J' },
    }),
  )
  node.currentMetrics = [peer('one', { methods })]
  const { out } = await cli(['top'], { node })
  expect(out.match(/^pay\d(?= failed on Cart\/ada .* ago: no)/gm)).toEqual(['pay1', 'pay2', 'pay3'])
  expect(out).not.toContain('\u001b')
})

test('on a terminal it goes on until Ctrl-C', async () => {
  const node = await fakeNode()
  const run = startCli(['top', '--data-dir', node.dataDir], { isTty: true })
  await expect.poll(() => run.out(), { timeout: 10_000 }).toContain('no method has run yet')
  node.currentMetrics = [peer('one', { methods: [method('add', [1])] })]
  await expect.poll(() => run.out(), { timeout: 10_000 }).toContain('Cart.add')
  run.signal()
  expect(await run.exit).toBe(0)
})
