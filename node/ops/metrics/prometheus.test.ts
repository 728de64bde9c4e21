import { expect, test } from 'vitest'
import { PrometheusMeter } from './prometheus.ts'
import { readExposition } from './test-support/exposition.ts'

const about = (unit: string) => ({ unit, description: 'What it is.' })

test('names, types and units are as Prometheus wants them', async () => {
  const meter = new PrometheusMeter()
  const advice = { explicitBucketBoundaries: [0.1, 1] }
  const times = meter.createHistogram('some.call.duration', { ...about('s'), advice })
  for (const seconds of [0.1, 0.5, 0.5, 7]) times.record(seconds, { 'rpc.method': 'A/b' })
  meter.createCounter('some.runs', about('{run}')).add(2)
  const free = meter.createObservableGauge('some.disk.free', about('By'))
  meter.addBatchObservableCallback(async (observer) => observer.observe(free, 1e21, { of: 'x' }))
  expect(await meter.text()).toBe(`# HELP some_call_duration_seconds What it is.
# TYPE some_call_duration_seconds histogram
some_call_duration_seconds_bucket{rpc_method="A/b",le="0.1"} 1
some_call_duration_seconds_bucket{rpc_method="A/b",le="1"} 3
some_call_duration_seconds_bucket{rpc_method="A/b",le="+Inf"} 4
some_call_duration_seconds_sum{rpc_method="A/b"} 8.1
some_call_duration_seconds_count{rpc_method="A/b"} 4
# HELP some_runs_total What it is.
# TYPE some_runs_total counter
some_runs_total 2
# HELP some_disk_free_bytes What it is.
# TYPE some_disk_free_bytes gauge
some_disk_free_bytes{of="x"} 1e+21
`)
})

test('texts of an app cannot break the format', async () => {
  const meter = new PrometheusMeter()
  const runs = meter.createCounter('runs', about('{run}'))
  const texts = ['a"} 1\nb{c="', 'back\\slash\\', 'half a pair \ud83d', '{,=}', '']
  for (const text of texts) runs.add(1, { of: text })
  const samples = readExposition(await meter.text())
  expect(samples.map(({ labels }) => labels['of'])).toEqual(texts.map((text) => text.toWellFormed()))
})

test('the number of series has a limit, above which they are counted together', async () => {
  const meter = new PrometheusMeter()
  const runs = meter.createCounter('runs', about('{run}'))
  for (let index = 0; index < 2500; index++) runs.add(1, { of: `${index}` })
  const samples = readExposition(await meter.text())
  expect(samples).toHaveLength(2001)
  expect(samples.at(-1)).toMatchObject({ labels: { otel_metric_overflow: 'true' }, value: 500 })
})

test('two readers at the same time both get everything', async () => {
  const meter = new PrometheusMeter()
  const gauge = meter.createObservableGauge('some', about('{x}'))
  const gates: (() => void)[] = []
  meter.addBatchObservableCallback(async (observer) => {
    await new Promise<void>((resolve) => gates.push(resolve))
    observer.observe(gauge, 1)
  })
  const texts = [meter.text(), meter.text()]
  for (const open of gates) open()
  const [one, other] = await Promise.all(texts)
  expect(readExposition(one!)).toHaveLength(1)
  expect(other).toBe(one)
})
