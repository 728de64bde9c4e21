// Checks the programs of a range of seeds, one after the other.

import { type Checked, check, shrunk } from './check.ts'
import { describe } from './describe.ts'
import { programOf } from './grammar.ts'
import { Summary } from './summary.ts'

export interface SeriesOptions {
  readonly first: number
  readonly count: number
  /** Every so many seeds, a program begins under the last release, which has to be installed from git. Default: never. */
  readonly upgradeEvery?: number
  /** No program begins after this much real time. */
  readonly forMs?: number
  /** Default: the series ends at its first failure. */
  readonly keepsGoing?: boolean
  /** Default true. Only the first failure of each kind is shrunk, because that takes some hundred runs. */
  readonly shrinks?: boolean
  /** Gets the text of each failure. */
  readonly report: (text: string) => void
}

export async function runSeries(options: SeriesOptions): Promise<Summary> {
  const { first, count, upgradeEvery = 0, forMs = Number.POSITIVE_INFINITY, shrinks = true } = options
  const end = performance.now() + forMs
  const summary = new Summary()
  for (let seed = first; seed < first + count && performance.now() < end; seed++) {
    const checked: Checked = await check(await programOf(seed, seed % upgradeEvery === 0))
    const [finding] = checked.findings
    const isNewKind = finding !== undefined && !summary.findings.has(finding.kind)
    summary.add(checked)
    if (finding === undefined) continue
    options.report(`seed ${seed}: ${shrinks && isNewKind ? describe(await shrunk(checked)) : finding.kind}`)
    if (!options.keepsGoing) break
  }
  return summary
}
