// Clients that read histories. A record never changes once it was listed, and a list must name the
// records that it lacks.

import type { ActorKey } from '../../mesh/ids.ts'
import { CodedError } from '../../node/api/errors.ts'
import type { ActorHistory } from '../../node/api/history.ts'
import { historyOfRef } from '../../node/kernel/test-support/refs.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { LedgerHistory } from '../history.ts'

export interface Looker {
  readonly runtime: Runtime
  readonly alive: () => boolean
}

export class LookingBack {
  readonly #history: LedgerHistory
  /** Records by incarnation and number. */
  readonly #listed = new Map<string, string>()

  constructor(history: LedgerHistory) {
    this.#history = history
  }

  async list({ runtime, alive }: Looker, { type, name, key }: Named): Promise<void> {
    const before = (await quietly(runtime.directory.entryOf(key)))?.incarnation
    const limit = 1 + (this.#listed.size % 20)
    const page = await quietly(historyOfRef(runtime.ref(type, name), { limit }))
    if (page === undefined || !alive()) return
    for (const problem of gaps(page)) this.#history.wrong.push(`${key}: ${problem}`)
    if (before === undefined || before !== this.#history.lives.highestIncarnation(key)) return
    for (const { record, kind, method, caller, at } of page.records) {
      const told = `${kind} ${method} by ${caller} at ${at}`
      const known = this.#listed.get(`${key} ${before} ${record}`)
      if (known === undefined) this.#listed.set(`${key} ${before} ${record}`, told)
      else if (known !== told)
        this.#history.wrong.push(
          `${key}: [read-only-committed] record ${record} was ${known}, and is ${told}`,
        )
    }
  }
}

/** Ignores temporary errors. Every other error is a defect. */
async function quietly<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}

/** Checks that every number from the newest down is listed once, or is in one range of missing records. */
function gaps({ records, missing }: ActorHistory): readonly string[] {
  const numbers = records.map(({ record }) => record)
  for (const { from, to } of missing) for (let n = from; n <= to; n++) numbers.push(n)
  numbers.sort((a, b) => b - a)
  const wrong = numbers.findIndex((number, at) => at > 0 && number !== numbers[at - 1]! - 1)
  return wrong < 0 ? [] : [`its history goes from ${numbers[wrong - 1]} to ${numbers[wrong]}`]
}

export interface Named {
  readonly type: string
  readonly name: string
  readonly key: ActorKey
}
