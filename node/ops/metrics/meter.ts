// The part of OpenTelemetry's `Meter` that instruments.ts needs. A meter of an OpenTelemetry SDK fits, and so does the one
// of prometheus.ts. So both report the same metrics under the same names.

export type Attributes = Readonly<Record<string, string>>

export interface InstrumentOptions {
  /** A sentence for people. */
  readonly description: string
  /** UCUM: `s`, `By`, or what is counted, such as `{actor}`. */
  readonly unit: string
  readonly advice?: { readonly explicitBucketBoundaries?: number[] }
}

/** Gets the values of observed instruments. */
export interface Observer {
  observe(instrument: object, value: number, attributes?: Attributes): void
}

/** Called at each collection of the metrics. */
export type Observe = (observer: Observer) => Promise<void>

export interface Meter {
  createHistogram(
    name: string,
    options: InstrumentOptions,
  ): { record(value: number, attributes?: Attributes): void }
  createCounter(
    name: string,
    options: InstrumentOptions,
  ): { add(value: number, attributes?: Attributes): void }
  createObservableGauge(name: string, options: InstrumentOptions): object
  createObservableCounter(name: string, options: InstrumentOptions): object
  addBatchObservableCallback(observe: Observe, instruments: object[]): void
  removeBatchObservableCallback(observe: Observe, instruments: object[]): void
}
