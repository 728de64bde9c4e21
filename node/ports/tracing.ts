// The interface between actor calls and a tracer. Without a tracer, a call costs one check more. The
// tracer of an app with OpenTelemetry is in otel/tracer.ts.

/** Travels with a call, so that its run on another peer belongs to the same trace: headers, as HTTP has them. */
export type TraceHeaders = Readonly<Record<string, string>>

export interface TracedMethod {
  readonly type: string
  readonly method: string
  /** The name of a step, if the method is a workflow. */
  readonly step?: string
}

/** One call, with all its retries. */
export interface CallSpan {
  /** Undefined if there is no trace context. */
  readonly headers: TraceHeaders | undefined
  /** `error`: the error's code or class, as in the metrics. */
  end(error: string | undefined): void
}

/** One run of a method. */
export interface RunSpan {
  /** Runs code of the method, whose own spans and calls belong to the run. */
  within<T>(work: () => T): T
  end(error: string | undefined): void
}

export interface Tracer {
  /** Begins a call. The code that makes it must be running. */
  call(called: TracedMethod): CallSpan
  /** Headers for a deferred call, whose run only links to the current span. */
  later(): TraceHeaders | undefined
  run(called: TracedMethod, caller: TraceHeaders | undefined): RunSpan
  /** A request to a gateway. `client`: undefined on a WebSocket, where each message begins a trace. */
  request(called: TracedMethod, client: TraceHeaders | undefined): RunSpan
}

/** The tracer of all nodes of this process. */
export const tracing: { tracer: Tracer | undefined } = { tracer: undefined }

/** See {@link Tracer.later}; empty if there is no trace context. */
export function traceForLater(): { readonly trace?: TraceHeaders } {
  const trace = tracing.tracer?.later()
  return trace === undefined ? {} : { trace }
}
