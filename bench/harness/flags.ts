// The flags for the Node.js of a measured server.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { GROWTH_FLAG, youngGenerationFlags } from '../../node/ports/heap-flags.ts'

/** The settings of `mesh node` and the starter, which docs/operating/production.md also recommends to other apps. */
export const serverFlags = (): readonly string[] => [...youngGenerationFlags(), GROWTH_FLAG]

/** Leaves out those of the {@link serverFlags} that the documents of `checkout` do not recommend yet. */
export function flagsOf(checkout: string, flags: readonly string[]): readonly string[] {
  const advice = readFileSync(join(checkout, 'docs/operating/production.md'), 'utf8')
  return flags.filter((flag) => !serverFlags().includes(flag) || advice.includes(flag))
}
