// actor-mesh/otel: metrics and traces for an app with OpenTelemetry.
//
//   import { instrument } from 'actor-mesh/otel'
//
//   instrument()   // after the SDK has started

import { metrics, trace } from '@opentelemetry/api'
import { tracing } from '../../ports/tracing.ts'
import { report } from '../metrics/instruments.ts'
import { measuredNodes } from '../metrics/offer.ts'
import { tracerWith } from './tracer.ts'

let stop: (() => void) | undefined

/**
 * Gives metrics and traces of all nodes in this process to the OpenTelemetry SDK that is registered. Call it once the SDK
 * has started; nodes can start before or after. Returns the function that ends it. A second call replaces the first.
 */
export function instrument(): () => void {
  stop?.()
  const endReport = report(metrics.getMeter('actor-mesh'), () => measuredNodes)
  const tracer = tracerWith(trace.getTracer('actor-mesh'))
  tracing.tracer = tracer
  const end = (): void => {
    endReport()
    if (tracing.tracer === tracer) tracing.tracer = undefined
  }
  stop = end
  return end
}
