import { expect, test } from 'vitest'
import { StallMeter, worst } from './stalls.ts'

const turn = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

test('a blocked event loop is reported once, as a delay and as work', async () => {
  const meter = new StallMeter()
  await turn(50)
  meter.take()
  // Works for 80 ms of processor time, however long other processes have the processor.
  const began = process.cpuUsage()
  while (process.cpuUsage(began).user < 80_000);
  await turn(30)
  const busy = meter.take()
  expect(busy.stallMs).toBeGreaterThan(60)
  expect(busy.workMs).toBeGreaterThan(40)
  expect(meter.take().workMs).toBeLessThan(busy.workMs)
})

test('an idle event loop reports no work', async () => {
  const meter = new StallMeter()
  await turn(50)
  meter.take()
  await turn(100)
  expect(meter.take().workMs).toBeLessThan(10)
})

test('several processes are summed up by the maximum of each number', () => {
  const all = [
    { stallMs: 3, workMs: 2 },
    { stallMs: 1, workMs: 9 },
  ]
  expect(worst(all)).toEqual({ stallMs: 3, workMs: 9 })
  expect(worst([])).toEqual({ stallMs: 0, workMs: 0 })
})
