// Durations as people write them, on the command line and in tests.

const UNITS: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 7 * 86_400_000],
  [/^years?$/, 365 * 86_400_000],
]

const PART = /(\d+(?:\.\d+)?) ?([a-z]+)(?:,? (?=\d))?/gy

/**
 * `5s`, `1.5h`, `1h30m`, `30 days` → milliseconds. NaN for anything else, also for a number without a unit: Docker and systemd
 * take that for seconds, and JavaScript for milliseconds.
 */
export function msOf(text: string): number {
  const parts = [...text.matchAll(PART)]
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== text) return Number.NaN
  const unitMs = (unit: string): number => UNITS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN
  return parts.reduce((sum, [, amount, unit]) => sum + Number(amount) * unitMs(unit!), 0)
}
