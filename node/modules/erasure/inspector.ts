// Leads an erasure through the journals that are older than it, the oldest first (mesh/registry/erasure.ts). Journals without
// erased data are spared, and the others are condemned, which makes their owners compact them. One peer inspects at a time. The
// registry has its progress, so any other peer can continue.
//
// - [one-segment-at-a-time] The next journal is condemned only when the last one is retired, or nobody can copy what is left
//   in it. So an erasure needs room for one segment, also if one host is slow, or a backup keeps all journals.

import type { LogKey } from '../../../mesh/ids.ts'
import {
  condemnedJournals,
  inspectorOf,
  isBeforeErasure,
  isStranded,
} from '../../../mesh/registry/erasure.ts'
import type { JournalEntry } from '../../../mesh/registry/types.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep } from '../../ports/timing.ts'
import { hasErasedData, type InspectionParts } from './inspection.ts'

/** The pauses between attempts to read. Together they outlast the recovery of a frozen host. */
const PAUSES_MS = [100, 1000, 4000, 10_000, 15_000]
/** Spared journals are reported together after this time. */
const REPORT_MS = 5000
const RETRY_MS = 1000

interface InspectorParts extends InspectionParts {
  readonly clock: Clock
  /** Copies the shards without an owner out of the journal, except those that this peer must not store. */
  readonly evacuate: (journal: LogKey) => Promise<void>
}

export class Inspector {
  readonly #init: InspectorParts
  /** The stranded journals that this boot has tried to evacuate during the current erasure. */
  #tried = { erasure: '', journals: new Set<LogKey>() }
  #isWorking = false
  #stopped = false

  constructor(init: InspectorParts) {
    this.#init = init
  }

  /** Takes the next step, if this peer is the inspector. Call it when the registry has changed. */
  look(): void {
    const step = this.#isWorking || this.#stopped ? undefined : this.#nextStep()
    if (step === undefined) return
    this.#isWorking = true
    void step
      .catch(() => sleep(this.#init.clock, RETRY_MS)) // A command has failed, as it does while the mesh has no head.
      .then(() => {
        this.#isWorking = false
        this.look()
      })
  }

  stop(): void {
    this.#stopped = true
  }

  #nextStep(): Promise<unknown> | undefined {
    const { mesh, boot, evacuate } = this.#init
    const registry = mesh.registry!
    const { at, ordinal, inspected, left } = registry.erasure
    if (left === 0 || (inspectorOf(registry) ?? mesh.pointer?.writer) !== boot) return undefined
    // Wait until the open journals from before the erasure are rolled. Otherwise compaction could copy into them.
    if (
      registry.journals
        .recent()
        .some((each) => each.status.kind === 'open' && isBeforeErasure(registry, each))
    )
      return undefined

    const condemned = condemnedJournals(registry)
    if (!condemned.every((journal) => isStranded(registry, journal))) return undefined // [one-segment-at-a-time]
    const erasure = `${at} ${ordinal}`
    if (this.#tried.erasure !== erasure) this.#tried = { erasure, journals: new Set() }
    const untried = condemned.find(({ key }) => !this.#tried.journals.has(key))
    if (untried !== undefined) {
      this.#tried.journals.add(untried.key)
      return this.#retrying(() => evacuate(untried.key))
    }

    if (inspected >= ordinal) return undefined
    const rest = [...registry.journals.values()]
      .filter((journal) => journal.ordinal >= inspected && journal.ordinal < ordinal)
      .sort((a, b) => a.ordinal - b.ordinal)
    return rest[0] && this.#isUnsettled(rest[0]) ? undefined : this.#inspect(rest)
  }

  /** Whether the journal's owners are about to compact it or to make it a cold segment, so that an inspection has to wait. */
  #isUnsettled(journal: JournalEntry): boolean {
    return journal.coldSegment === undefined && !isStranded(this.#init.mesh.registry!, journal)
  }

  async #inspect(journals: readonly JournalEntry[]): Promise<void> {
    const { mesh, clock } = this.#init
    const { round, ordinal } = mesh.registry!.erasure
    const report = async (below: number, condemned?: LogKey): Promise<void> => {
      const result = await mesh.command({ kind: 'inspected', round, below, ...(condemned && { condemned }) })
      if (!result.ok) throw new Error(result.detail)
    }
    const until = clock.now() + REPORT_MS
    for (const journal of journals) {
      if (clock.now() >= until || this.#isUnsettled(journal)) return report(journal.ordinal)
      // A journal that cannot be read may have erased data, so it is condemned.
      const isClean = (await this.#retrying(() => this.#spare(journal.key))) ?? false
      if (this.#stopped) return
      if (!isClean) return report(journal.ordinal, journal.key)
    }
    await report(ordinal)
  }

  /** Resolves with false if the journal has to be condemned instead. */
  async #spare(journal: LogKey): Promise<boolean> {
    const { mesh, reader } = this.#init
    const { journals, erasure } = mesh.registry!
    const entry = journals.get(journal)
    if (entry === undefined || erasure.condemned.includes(journal)) return true // It is retired or condemned already.
    const { ordinal, status } = entry
    if (ordinal < erasure.rewriteBelow || status.kind === 'open') return false
    if (status.length === 0) return true
    const extent = { journal, ordinal, length: status.length }
    if (await hasErasedData(this.#init, extent)) return false
    // A stranded journal has no owner to mark it as cold, and its inventory would stay in memory.
    if (entry.coldSegment === undefined)
      await mesh.command({ kind: 'markCold', journal, bytes: await reader.sizeHere(extent) })
    return true
  }

  /** Repeats `work` after each of `PAUSES_MS`. Undefined if every attempt has failed. */
  async #retrying<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    for (const pauseMs of [...PAUSES_MS, 0])
      try {
        return this.#stopped ? undefined : await work()
      } catch {
        await sleep(this.#init.clock, pauseMs)
      }
    return undefined
  }
}
