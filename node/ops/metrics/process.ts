// Metrics of the process, under the names that dashboards for Node.js expect. Apps with OpenTelemetry have their own.

import { totalUsage } from '../../ports/process-usage.ts'
import { memoryInUse } from '../../ports/real-world.ts'
import { Vitals } from '../observe/vitals.ts'
import type { Meter, Observe } from './meter.ts'

/** Returns the function that ends the measuring. */
export function reportProcess(meter: Meter): () => void {
  const vitals = new Vitals()
  const processor = meter.createObservableCounter('process.cpu', {
    unit: 's',
    description: 'CPU time of the process and its workers.',
  })
  const startTime = meter.createObservableGauge('process.start_time', {
    unit: 's',
    description: 'When the process started, since the Unix epoch.',
  })
  const resident = meter.createObservableGauge('process.resident_memory', {
    unit: 'By',
    description: 'Memory of the process and its workers.',
  })
  const heap = meter.createObservableGauge('nodejs.heap_size_used', {
    unit: 'By',
    description: 'Memory used by the JavaScript heap.',
  })
  const delay = meter.createObservableGauge('nodejs.eventloop_lag_p99', {
    unit: 's',
    description: 'Event loop lag over the last few seconds, 99th percentile.',
  })
  const instruments = [processor, startTime, resident, heap, delay]
  const observe: Observe = async (observer) => {
    const { rss, heapUsed } = memoryInUse()
    observer.observe(processor, totalUsage().processorMs / 1000)
    observer.observe(startTime, performance.timeOrigin / 1000)
    observer.observe(resident, rss)
    observer.observe(heap, heapUsed)
    observer.observe(delay, vitals.read().eventLoop.p99Ms / 1000)
  }
  meter.addBatchObservableCallback(observe, instruments)
  return () => {
    meter.removeBatchObservableCallback(observe, instruments)
    vitals.stop()
  }
}
