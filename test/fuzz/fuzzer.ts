// The process that fuzzes. It tries the seeds, the kept inputs and the attacks. Then it changes inputs, in rounds.
// Before each execution it writes the input to a file, so that campaign.ts still has it if this process hangs or dies.

import { openSync, readFileSync, writevSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { seededRandom } from '../../testnet/random.ts'
import { attacks } from './attacks.ts'
import type { Job, News } from './campaign.ts'
import { Coverage } from './coverage.ts'
import { judge } from './judge.ts'
import { MOST_BYTES, Mutator } from './mutate.ts'
import type { Target, Targets } from './target.ts'

/** Larger inputs are tried, but not changed further: they would slow everything down. */
const MOST_KEPT_BYTES = 4096
const REPORT_MS = 500

const job = JSON.parse(process.argv[2]!) as Job
const tell = (news: News): unknown => process.send!(news)
process.on('disconnect', () => process.exit())
const present = openSync(join(job.directory, 'present'), 'w')
let executions = 0

type Corpus = Readonly<Record<string, Readonly<Record<string, string>>>>
const corpus = JSON.parse(readFileSync(new URL('corpus.json', import.meta.url), 'utf8')) as Corpus
const keptFor = (name: string): readonly Buffer[] =>
  Object.values(corpus[name] ?? {}).map((base64) => Buffer.from(base64, 'base64'))

class Fuzzing {
  readonly #name: string
  readonly #target: Target
  /** Each target has its own, so that a change of one leaves the inputs of the others as they are. */
  readonly #mutator = new Mutator(seededRandom(job.seed))
  readonly #coverage = new Coverage()
  readonly #inputs: Buffer[]
  /** The size of the smallest input for each fault. */
  readonly #smallest = new Map<string, number>()
  #unreported = 0

  constructor(name: string, target: Target) {
    this.#name = name
    this.#target = target
    this.#inputs = [...target.seeds.map((seed) => Buffer.from(seed)), ...keptFor(name)]
  }

  /** What harmed one decoder is tried on all. */
  async replay(): Promise<void> {
    const others = Object.keys(corpus).filter((name) => name !== this.#name)
    const large = Object.values(attacks[this.#name] ?? {})
    for (const input of [...this.#inputs, ...others.flatMap(keptFor), ...large]) await this.#run(input)
  }

  async round(): Promise<void> {
    const mutator = this.#mutator
    for (let left = this.#target.share ?? 100; left > 0; left--) {
      let input = mutator.pick(this.#inputs)
      do input = this.#changed(input, mutator.pick(this.#inputs)).subarray(0, MOST_BYTES)
      while (mutator.below(3) === 0)
      if ((await this.#run(input)) && input.length <= MOST_KEPT_BYTES) this.#inputs.push(Buffer.from(input))
    }
  }

  report(): void {
    const { user, system } = process.cpuUsage()
    const { branches } = this.#coverage
    tell({ target: this.#name, executions: this.#unreported, branches, processorMs: (user + system) / 1000 })
    this.#unreported = 0
  }

  #changed(input: Buffer, other: Buffer): Buffer {
    const mutator = this.#mutator
    const { envelope } = this.#target
    if (envelope === undefined || mutator.below(5) === 0) return mutator.change(input, other)
    try {
      const { parts, join } = envelope(input)
      const at = mutator.below(parts.length)
      const part = mutator.change(parts[at]!, mutator.pick(envelope(other).parts))
      const copies = parts.length > 1 && mutator.below(4) === 0 ? mutator.times(part.length + 16) : 0
      return join(parts.toSpliced(at, copies > 0 ? 0 : 1, ...Array<Buffer>(copies || 1).fill(part)))
    } catch {
      return mutator.change(input, other) // an earlier change broke the envelope
    }
  }

  /** Resolves with whether the input is worth changing further. */
  async #run(input: Buffer): Promise<boolean> {
    writevSync(present, [Buffer.from(`${++executions} ${this.#name} ${input.length}\n`), input], 0)
    this.#unreported++
    const { isNew, fault } = await judge(this.#target, input, this.#coverage)
    if (fault === undefined) return isNew
    const key = `${fault.kind} ${fault.place}`
    if (input.length < (this.#smallest.get(key) ?? Number.POSITIVE_INFINITY)) {
      this.#smallest.set(key, input.length)
      tell({ finding: { ...fault, target: this.#name, input: input.toString('base64') } })
    }
    return false
  }
}

const { targets } = (await import(job.module)) as { targets: Targets }
const unknown = job.only.find((name) => !Object.hasOwn(targets, name))
if (unknown !== undefined) {
  console.error(`there is no target "${unknown}". Choose from: ${Object.keys(targets).join(', ')}`)
  process.exit(2)
}
const all = Object.entries(targets)
  .filter(([name]) => (job.only.length === 0 || job.only.includes(name)) && !job.without.includes(name))
  .map(([name, target]) => new Fuzzing(name, target))

for (const each of all) await each.replay()
let reportedAt = 0
for (let round = 0; round < (job.rounds ?? Number.POSITIVE_INFINITY) && all.length > 0; round++) {
  if (performance.now() - reportedAt > REPORT_MS) {
    for (const each of all) each.report()
    reportedAt = performance.now()
    await setImmediate()
  }
  if (job.untilMs !== undefined && Date.now() >= job.untilMs) break
  for (const each of all) await each.round()
}
for (const each of all) each.report()
process.send!({ isDone: true } satisfies News, () => process.exit())
