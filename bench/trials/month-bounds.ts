// The thread of the trial `month`. Some lists grow for a year before they reach their bounds, and until then nobody can tell
// them from a leak, or see a leak beside them. So this thread loads the code with bounds that two weeks reach.
// They cannot be settings, because all peers and releases have to compute the same registry.

import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { parentPort, workerData } from 'node:worker_threads'

const BOUNDS: readonly (readonly [file: string, constant: string, value: number])[] = [
  ['mesh/registry/reports.ts', 'MAX_REPORTS', 4],
  ['mesh/registry/recover.ts', 'MAX_DEAD_BOOTS', 8],
  ['mesh/registry/ended-senders.ts', 'MAX_ENDED_SENDERS', 128],
  ['mesh/registry/shards.ts', 'WORKER_SHARDS_FACTOR', 0.25],
  ['checkpoint/archive/catalog.ts', 'BASE_EVERY', 16],
]

const sources = new Map<string, string>()
for (const [file, constant, value] of BOUNDS) {
  const url = new URL(`../../${file}`, import.meta.url)
  const source = sources.get(url.href) ?? readFileSync(url, 'utf8')
  const declaration = new RegExp(`(?<=const ${constant} = ).+`)
  if (!declaration.test(source)) throw new Error(`${file} has no constant ${constant}`)
  sources.set(url.href, source.replace(declaration, String(value)))
}

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    return sources.has(url) ? { ...loaded, source: sources.get(url) } : loaded
  },
})

const { runDays } = await import('./month-days.ts')
parentPort!.postMessage(await runDays(workerData, (line) => parentPort!.postMessage(line)))
