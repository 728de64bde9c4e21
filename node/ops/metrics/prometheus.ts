// A meter that keeps its metrics, and shows them in the text format of Prometheus 0.0.4. Names are made as OpenTelemetry's
// exporters make them: `rpc.server.call.duration` in `s` is `rpc_server_call_duration_seconds`.

import type { Attributes, InstrumentOptions, Meter, Observe, Observer } from './meter.ts'

/** Further combinations of attributes are counted together, as by OpenTelemetry's SDKs. */
const MAX_SERIES = 2000
const NONE: Attributes = {}
const OVERFLOW: Attributes = { 'otel.metric.overflow': 'true' }

const UNITS: Readonly<Record<string, string>> = { s: '_seconds', By: '_bytes' }

type MetricKind = 'histogram' | 'counter' | 'gauge'

interface Series {
  readonly labels: string
  /** The sum of all values of a histogram, the value of others. */
  value: number
  /** Values up to each bound, but above the one before; and the larger ones. Empty for others. */
  readonly buckets: number[]
}

class PrometheusMetric {
  readonly #name: string
  readonly #kind: MetricKind
  readonly #description: string
  readonly #bounds: readonly number[]
  readonly #series = new Map<string, Series>()
  /** Caches series by the identity of their attributes, because callers reuse those objects. */
  readonly #known = new WeakMap<Attributes, Series>()
  #lastAttributes: Attributes | undefined
  #last: Series | undefined

  constructor(kind: MetricKind, name: string, { unit, description, advice }: InstrumentOptions) {
    this.#name = `${name.replace(/\W/g, '_')}${UNITS[unit] ?? ''}${kind === 'counter' ? '_total' : ''}`
    this.#kind = kind
    this.#description = description
    this.#bounds = advice?.explicitBucketBoundaries ?? []
  }

  record(value: number, attributes?: Attributes): void {
    const series = this.#at(attributes)
    let index = 0
    while (index < this.#bounds.length && value > this.#bounds[index]!) index++
    series.buckets[index]!++
    series.value += value
  }

  add(value: number, attributes?: Attributes): void {
    this.#at(attributes).value += value
  }

  #at(attributes = NONE): Series {
    if (attributes === this.#lastAttributes) return this.#last!
    let series = this.#known.get(attributes)
    if (series === undefined) {
      series = this.#find(attributes)
      this.#known.set(attributes, series)
    }
    this.#lastAttributes = attributes
    this.#last = series
    return series
  }

  #find(attributes: Attributes): Series {
    let key = ''
    for (const name in attributes) key += `${name}\0${attributes[name]}\0`
    const known = this.#series.get(key)
    if (known !== undefined) return known
    if (this.#series.size >= MAX_SERIES && attributes !== OVERFLOW) return this.#at(OVERFLOW)
    const buckets = this.#kind === 'histogram' ? [...this.#bounds, 0].map(() => 0) : []
    const series = { labels: labelsOf(attributes), value: 0, buckets }
    this.#series.set(key, series)
    return series
  }

  /** `observed`: values that hold for this text only. */
  text(observed: readonly Omit<Series, 'buckets'>[] = []): string {
    const lines = [...this.#series.values(), ...observed].flatMap((each) =>
      this.#kind === 'histogram'
        ? this.#histogram(each as Series)
        : line(this.#name, each.labels, each.value),
    )
    const help = this.#description.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
    return [`# HELP ${this.#name} ${help}`, `# TYPE ${this.#name} ${this.#kind}`, ...lines, ''].join('\n')
  }

  #histogram({ labels, value, buckets }: Series): readonly string[] {
    const name = this.#name
    let count = 0
    const counts = buckets.map((more, index) => {
      count += more
      const bound = `le="${this.#bounds[index] ?? '+Inf'}"`
      return line(`${name}_bucket`, labels === '' ? bound : `${labels},${bound}`, count)
    })
    return [...counts, line(`${name}_sum`, labels, value), line(`${name}_count`, labels, count)]
  }
}

const line = (name: string, labels: string, value: number): string =>
  `${name}${labels === '' ? '' : `{${labels}}`} ${value}`

const labelsOf = (attributes: Attributes): string =>
  Object.entries(attributes)
    .map(([name, value]) => `${name.replace(/\W/g, '_')}="${escaped(value)}"`)
    .join()

const escaped = (value: string): string =>
  value.toWellFormed().replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')

export class PrometheusMeter implements Meter {
  readonly #metrics: PrometheusMetric[] = []
  readonly #observes = new Set<Observe>()

  createHistogram(name: string, options: InstrumentOptions): PrometheusMetric {
    return this.#add('histogram', name, options)
  }
  createCounter(name: string, options: InstrumentOptions): PrometheusMetric {
    return this.#add('counter', name, options)
  }
  createObservableGauge(name: string, options: InstrumentOptions): object {
    return this.#add('gauge', name, options)
  }
  createObservableCounter(name: string, options: InstrumentOptions): object {
    return this.#add('counter', name, options)
  }
  addBatchObservableCallback(observe: Observe): void {
    this.#observes.add(observe)
  }
  removeBatchObservableCallback(observe: Observe): void {
    this.#observes.delete(observe)
  }

  #add(kind: MetricKind, name: string, options: InstrumentOptions): PrometheusMetric {
    const metric = new PrometheusMetric(kind, name, options)
    this.#metrics.push(metric)
    return metric
  }

  /** All metrics at this moment. */
  async text(): Promise<string> {
    const observed = new Map<object, { labels: string; value: number }[]>()
    const observer: Observer = {
      observe(instrument, value, attributes = {}) {
        const values = observed.get(instrument) ?? []
        observed.set(instrument, [...values, { labels: labelsOf(attributes), value }])
      },
    }
    await Promise.all([...this.#observes].map((observe) => observe(observer)))
    return this.#metrics.map((metric) => metric.text(observed.get(metric))).join('')
  }
}

/** Joins the texts of several meters, and adds its attributes to the samples of each. The format allows each metric only once. */
export function joinTexts(parts: readonly (readonly [text: string, attributes: Attributes])[]): string {
  const metrics = new Map<string, string>()
  for (const [text, attributes] of parts) {
    const labels = labelsOf(attributes)
    const labelled = (_: string, name: string, brace = '') => `${name}{${labels}${brace ? ',' : '}'}`
    for (const [, head, name, samples] of text.matchAll(
      /^(# HELP (\w+) [^\n]*\n# TYPE [^\n]*\n)((?:\w[^\n]*\n)*)/gm,
    )) {
      const lines = labels === '' ? samples : samples!.replace(/(?<![^\n])(\w+)(\{)?/g, labelled)
      metrics.set(name!, `${metrics.get(name!) ?? head}${lines}`)
    }
  }
  return [...metrics.values()].join('')
}
