// The registry's journals. A large mesh has thousands of cold segments, but only a few other journals, and only a few
// replica sets. So regular checks look at the recent journals, and at one cold segment for each set.

import type { BootId, LogKey } from '../ids.ts'
import type { ColdSegment, JournalEntry, JournalsByKey } from './types.ts'

/** The same for cold segments with the same class and replicas, whose copies have come equally far. */
const placementKey = ({ class: of, replicas, coldSegment }: JournalEntry): string =>
  JSON.stringify([
    of,
    ...[replicas, coldSegment!.wanted].map((set) => set.map(({ store }) => store).sort()),
    coldSegment!.whole.toSorted(),
  ])

export class JournalTable extends Map<LogKey, JournalEntry> implements JournalsByKey {
  readonly #recent = new Map<LogKey, JournalEntry>()
  readonly #cold = new Map<string, Map<LogKey, JournalEntry>>()
  #coldBytes = 0
  #revision = {}

  constructor(entries: Iterable<JournalEntry> = []) {
    super()
    for (const entry of entries) this.set(entry.key, entry)
  }

  get coldBytes(): number {
    return this.#coldBytes
  }

  get revision(): object {
    return this.#revision
  }

  recent(): readonly JournalEntry[] {
    return [...this.#recent.values()]
  }

  coldGroups(): ReturnType<JournalsByKey['coldGroups']> {
    return Array.from(this.#cold.values(), (all) => ({ first: all.values().next().value!, all }))
  }

  representatives(): readonly JournalEntry[] {
    return [...this.#recent.values(), ...this.coldGroups().map(({ first }) => first)]
  }

  override set(key: LogKey, entry: JournalEntry): this {
    this.#ungroup(key)
    if (entry.coldSegment === undefined) this.#recent.set(key, entry)
    else {
      const group = placementKey(entry)
      this.#recent.delete(key)
      this.#cold.set(group, (this.#cold.get(group) ?? new Map()).set(key, entry))
      this.#coldBytes += entry.coldSegment.bytes
    }
    this.#revision = {}
    return super.set(key, entry)
  }

  override delete(key: LogKey): boolean {
    this.#ungroup(key)
    this.#recent.delete(key)
    this.#revision = {}
    return super.delete(key)
  }

  override clear(): void {
    for (const key of this.keys()) this.delete(key)
  }

  #ungroup(key: LogKey): void {
    const entry = this.get(key)
    if (entry?.coldSegment === undefined) return
    const group = placementKey(entry)
    this.#cold.get(group)!.delete(key)
    if (this.#cold.get(group)!.size === 0) this.#cold.delete(group)
    this.#coldBytes -= entry.coldSegment.bytes
  }
}

type JournalPlacement = Pick<JournalEntry, 'class' | 'replicas'> & {
  readonly copies?: Omit<ColdSegment, 'bytes'>
}

/** The journals in a snapshot. Boots and placements are long and repeat, so a row has only their numbers. */
export interface PackedJournals {
  readonly boots: readonly BootId[]
  readonly placements: readonly JournalPlacement[]
  readonly rows: readonly (readonly [
    key: LogKey,
    ordinal: number,
    status: JournalEntry['status'],
    boot: number,
    placement: number,
    bytes: number,
  ])[]
}

export function packJournals(journals: readonly JournalEntry[]): PackedJournals {
  const [boots, placements] = [dictionary<BootId>(), dictionary<JournalPlacement>()]
  const rows = journals.map(({ key, ordinal, status, boot, class: of, replicas, coldSegment }) => {
    const copies = coldSegment && { wanted: coldSegment.wanted, whole: coldSegment.whole }
    const placement = placements.numberOf({ class: of, replicas, ...(copies && { copies }) })
    return [key, ordinal, status, boots.numberOf(boot), placement, coldSegment?.bytes ?? 0] as const
  })
  return { boots: boots.values, placements: placements.values, rows }
}

export const unpackJournals = ({ boots, placements, rows }: PackedJournals): readonly JournalEntry[] =>
  rows.map(([key, ordinal, status, boot, placement, bytes]) => {
    const { copies, ...kept } = placements[placement]!
    return {
      key,
      boot: boots[boot]!,
      ...kept,
      ordinal,
      status,
      ...(copies && { coldSegment: { bytes, ...copies } }),
    }
  })

function dictionary<Value>() {
  const values: Value[] = []
  const numbers = new Map<string, number>()
  const numberOf = (value: Value): number => {
    const text = JSON.stringify(value)
    if (!numbers.has(text)) numbers.set(text, values.push(value) - 1)
    return numbers.get(text)!
  }
  return { values, numberOf }
}
