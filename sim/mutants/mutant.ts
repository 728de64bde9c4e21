// A planted bug removes a rule of the protocol by replacing text in the sources. The product contains nothing for this.
//
// If several guards protect a rule, the patch needs several hunks. With only one guard missing nothing goes wrong,
// which is not the fault of the tests.

export interface Hunk {
  readonly file: string
  /** Must occur exactly once in the file. */
  readonly find: string
  readonly replace: string
}

/** A test file with the title of one of its tests. Without a title, the whole file runs. */
export interface Detector {
  readonly file: string
  readonly title?: string
}

/** Whether the test runs only at night, by the name of its file (vitest.config.ts). */
export const isNightly = ({ file }: Detector): boolean => /\.(night|alone)\.test\.ts$/.test(file)

export interface Mutant {
  readonly name: string
  /** The rule as the code cites it. */
  readonly rule: string
  /** The effect of the bug in one sentence. */
  readonly breaks: string
  /** The first words of the guarantee in docs/guarantees.md that the bug breaks. */
  readonly guarantee?: string
  readonly patch: readonly Hunk[]
  /** Why random seeds cannot find the bug. Then only the tests are run. */
  readonly beyondSeeds?: string
  /** Tests that find the bug. They run in this order until one fails, but nightly ones last. Random seeds follow. */
  readonly tests: readonly Detector[]
}

/** Returns the text with the hunk applied. Throws if the old text does not occur exactly once. */
export function applyHunk(text: string, { file, find, replace }: Hunk): string {
  const first = text.indexOf(find)
  if (first < 0) throw new Error(`${file} has no such text any more:\n${find}`)
  if (text.indexOf(find, first + 1) >= 0) throw new Error(`${file} has this text more than once:\n${find}`)
  return text.slice(0, first) + replace + text.slice(first + find.length)
}
