// Tells whether a failover has taken back a value that a watch had shown ahead of the disk.
//
//     epoch 4    records 7  8  9  10  11      the watcher has seen 11, the replicas have 9, and the host dies
//     epoch 5    loads 9, and makes its own 10  11  12 …
//
// The number of the next value's record proves nothing, because the new host uses the lost numbers again. So a value comes with
// its *lineage*: for each relaxed actor that it shows, its record, and the record from which that actor's host had loaded it.
// Whoever has two lineages can compare them without a peer's help. So a client finds a loss even if its gateway died with the host.

export type LineageEntry = readonly [
  /** A hash of the actor's key and incarnation. */
  actor: number,
  epoch: number,
  record: number,
  /** 1 if `record` was deferred and not durable when the method ran, else 0. */
  unsaved: number,
  loadedEpoch: number,
  loadedRecord: number,
  /** `ShardEntry.recoveries`, not `restarts`: a kill during a planned stop can lose records, but counts as no crash. */
  recoveries: number,
]

export const lineageOf = (entry: LineageEntry): string => entry.join('.')

/** The lineage of a value that is made of others. Undefined if none of those has one. */
export const joinLineages = (lineages: readonly (string | undefined)[]): string | undefined =>
  [...new Set(lineages.flatMap((lineage) => lineage?.split(' ') ?? []))].join(' ') || undefined

const entriesOf = (lineage: string | undefined): readonly LineageEntry[] =>
  lineage?.split(' ').map((entry) => entry.split('.').map(Number) as unknown as LineageEntry) ?? []

/** Whether both name the same actors in the same epochs. If so, a value that has not changed can keep its earlier lineage. */
export function haveSameEpochs(a: string | undefined, b: string | undefined): boolean {
  const epochsOf = (lineage: string | undefined): string =>
    `${entriesOf(lineage).map(([actor, epoch]) => `${actor}.${epoch}`)}`
  return a === b || epochsOf(a) === epochsOf(b)
}

/** Whether the value with the lineage `after` lacks a record that the earlier one with `before` had. */
export function wasTakenBack(before: string | undefined, after: string | undefined): boolean {
  if (before === undefined || after === undefined) return false
  const byEpoch = [...entriesOf(after)].sort(([, a], [, b]) => a - b)
  const newest = new Map(byEpoch.map((entry) => [entry[0], entry]))
  return entriesOf(before).some(([actor, epoch, record, unsaved, , , recoveries]) => {
    const now = newest.get(actor)
    if (!unsaved || now === undefined) return false
    const [, epochNow, , , loadedEpoch, loadedRecord, recoveriesNow] = now
    if (epochNow <= epoch) return false
    // If the watcher has missed a whole stay of the actor in memory, nobody knows where `epoch` ended. A hand-over loses no records.
    return loadedEpoch <= epoch ? loadedRecord < record : recoveriesNow !== recoveries
  })
}
