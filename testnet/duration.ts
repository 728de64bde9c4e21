// Durations as people write them, on the command line and in tests.

const UNITS: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^(|ms|milliseconds?)$/, 1],
  [/^(s|seconds?)$/, 1000],
  [/^(m|min|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^weeks?$/, 7 * 86_400_000],
  [/^years?$/, 365 * 86_400_000],
]

/** `1500`, `5s`, `1.5h`, `30 days` → milliseconds. NaN for anything else. */
export function msOf(text: string): number {
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)(?: ?([a-z]+))?$/.exec(text) ?? []
  return Number(amount) * (UNITS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN)
}
