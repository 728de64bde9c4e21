// Judges whether a metric has stopped growing.

/** A line through fewer says nothing. */
const LEAST_PERIODS = 3

export const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length

/**
 * Fits a line through the second half of the values, by least squares. They are level if it rises, from the first of them
 * to the last, by at most the share `most` of their mean.
 */
export function level(
  values: readonly number[],
  most: number,
): { readonly isLevel: boolean; readonly text: string } {
  const half = values.slice(Math.floor(values.length / 2))
  if (half.length < LEAST_PERIODS || half.some(Number.isNaN))
    return { isLevel: false, text: 'UNKNOWN: too few values' }
  const offsets = half.map((_, n) => n - (half.length - 1) / 2)
  const slope = mean(offsets.map((x, n) => x * half[n]!)) / mean(offsets.map((x) => x * x))
  const rise = (slope * (half.length - 1)) / mean(half)
  const isLevel = rise <= most
  const trend = `trend ${Math.round(100 * rise)} %, limit ${100 * most} %`
  return { isLevel, text: `${isLevel ? 'level' : 'RISING'}: ${half.join(' ')} (${trend})` }
}
