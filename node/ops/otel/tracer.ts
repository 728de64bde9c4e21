// Makes spans of calls and runs, under OpenTelemetry's conventions for remote procedure calls.

import {
  type Context,
  context,
  type Tracer as OtelTracer,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'
import type { TracedMethod, Tracer } from '../../ports/tracing.ts'
import { attributesOfCall } from '../metrics/instruments.ts'

/** Marks a deferred call. Its run links to the caller's span instead of being its child. */
const IS_LATER = 'actor-mesh-later'

function headersOf(within: Context): Record<string, string> | undefined {
  const headers: Record<string, string> = {}
  propagation.inject(within, headers)
  return Object.keys(headers).length > 0 ? headers : undefined
}

export function tracerWith(tracer: OtelTracer): Tracer {
  const begin = (called: TracedMethod, kind: SpanKind, parent = context.active()): Span =>
    tracer.startSpan(
      `${called.type}/${called.method}${called.step === undefined ? '' : ` ${called.step}`}`,
      { kind, attributes: attributesOfCall(called) },
      parent,
    )
  return {
    call(called) {
      const span = begin(called, SpanKind.CLIENT)
      return { headers: headersOf(trace.setSpan(context.active(), span)), end: (error) => end(span, error) }
    },
    request(called, client) {
      const around = client === undefined ? ROOT_CONTEXT : context.active()
      // If the app traces its HTTP server, that span has the client as its parent already.
      const parent = trace.getSpan(around) ? around : propagation.extract(around, client ?? {})
      const options = { kind: SpanKind.SERVER, attributes: attributesOfCall(called) }
      const span = tracer.startSpan(`gateway ${called.type}/${called.method}`, options, parent)
      const active = trace.setSpan(parent, span)
      return { within: (work) => context.with(active, work), end: (error) => end(span, error) }
    },
    later() {
      const headers = headersOf(context.active())
      return headers && { ...headers, [IS_LATER]: 'true' }
    },
    run(called, caller) {
      const origin = caller === undefined ? ROOT_CONTEXT : propagation.extract(ROOT_CONTEXT, caller)
      const linked = caller?.[IS_LATER] === undefined ? undefined : trace.getSpanContext(origin)
      const parent = linked === undefined ? origin : ROOT_CONTEXT
      const span = begin(called, SpanKind.SERVER, parent)
      if (linked !== undefined) span.addLink({ context: linked })
      const active = trace.setSpan(parent, span)
      return { within: (work) => context.with(active, work), end: (error) => end(span, error) }
    },
  }
}

function end(span: Span, error: string | undefined): void {
  if (error !== undefined) span.setAttribute('error.type', error).setStatus({ code: SpanStatusCode.ERROR })
  span.end()
}
