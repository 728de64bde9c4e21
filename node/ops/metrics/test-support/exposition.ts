// Reads Prometheus' text format by strict rules: every line must be right, and every metric whole.

export interface Sample {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

const NUMBER = String.raw`[+-]?(?:\d+(?:\.\d+)?(?:e[+-]?\d+)?|Inf)|NaN`
const LABEL = String.raw`[a-zA-Z_]\w*="(?:[^"\\\n]|\\["\\n])*"`
const SAMPLE = new RegExp(String.raw`^([a-zA-Z_]\w*)(?:\{(${LABEL}(?:,${LABEL})*)\})? (${NUMBER})$`)

/** Throws an error for text that a strict reader refuses. */
export function readExposition(text: string): readonly Sample[] {
  if (!text.endsWith('\n')) throw new Error('the last line has no end')
  const samples: Sample[] = []
  const seen = new Set<string>()
  let family = ''
  let kind = ''
  for (const line of text.slice(0, -1).split('\n')) {
    const [, word, name = '', rest = ''] = /^# (HELP|TYPE) (\w+) (.+)$/.exec(line) ?? []
    if (word === 'HELP') {
      if (seen.has(name)) throw new Error(`${name} comes twice`)
      seen.add(name)
      family = name
      kind = ''
    } else if (word === 'TYPE') {
      if (name !== family || kind !== '') throw new Error(`the type of ${name} is in the wrong place`)
      kind = rest
    } else samples.push(sampleOf(line, family, kind, seen))
  }
  checkHistograms(samples)
  return samples
}

function sampleOf(line: string, family: string, kind: string, seen: Set<string>): Sample {
  const [, name = '', labels = '', value = ''] = SAMPLE.exec(line) ?? []
  if (name === '') throw new Error(`not a sample: ${line}`)
  const ends = kind === 'histogram' ? ['_bucket', '_sum', '_count'] : ['']
  if (!ends.some((end) => name === family + end))
    throw new Error(`${line} is not part of ${family}, a ${kind}`)
  if ((kind === 'counter') !== name.endsWith('_total')) throw new Error(`${name} has the wrong ending`)
  const series = `${name}{${labels}}`
  if (seen.has(series)) throw new Error(`${series} comes twice`)
  seen.add(series)
  const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)]
  return {
    name,
    labels: Object.fromEntries(pairs.map(([, label, text]) => [label, JSON.parse(`"${text}"`)])),
    value: value.endsWith('Inf') ? Number.POSITIVE_INFINITY : Number(value),
  }
}

/** Buckets never get smaller, and the last one has all values. */
function checkHistograms(samples: readonly Sample[]): void {
  let before = 0
  for (const [index, { name, labels, value }] of samples.entries()) {
    if (!name.endsWith('_bucket')) continue
    if (value < before) throw new Error(`${name} gets smaller at ${labels['le']}`)
    before = labels['le'] === '+Inf' ? 0 : value
    const count = samples[index + 2]
    if (labels['le'] === '+Inf' && count?.value !== value) throw new Error(`${name} and its count differ`)
  }
}
