// Local copies that have lost blocks: the store found them short at its opening, or met a block that it cannot read. The
// replica says so in its answers [seal-counts-owed-blocks], and this file has them fetched again (repairs.ts). A log has
// one writer and signed blocks, so any other copy is as good as the lost one. See docs/internals/protocol.md.
//
// - [repair-only-needed] A copy is repaired only up to the log's end. A journal may have ended before the last blocks of
//   this copy, and then perhaps no other replica has them.
// - [damaged-writer-rolls] A log that this boot writes is not repaired, because a damaged copy acknowledges no further
//   blocks meanwhile, and may be the only one. The writer continues in a new log instead.
// - [reported-copy-is-owed] A store owes all of a cold segment that the registry counts as whole there, even if it has
//   lost its own record of that, too. Otherwise an operator is told that the other copies can be spared.

import { type BootId, type LogKey, peerOfBoot } from '../ids.ts'
import type { DamagedCopy, Replica } from '../log-types.ts'
import type { MeshParts } from '../parts.ts'
import { formerLength, type KeptLog, soundLength } from './kept-logs.ts'
import type { Repairs } from './repairs.ts'

export interface DamageDelegate {
  /** [damaged-writer-rolls]. Called again and again until the log has ended. */
  replace(log: LogKey): void
  /** True for cold segments, of which a disk can lose too many to fetch them all at once. */
  isFetchedAnyway(log: LogKey): boolean
  /** Called when the first copy is found damaged, and when the last one is repaired. */
  changed(): void
}

export class DamagedCopies {
  readonly #parts: MeshParts
  readonly #repairs: Repairs
  readonly #delegate: DamageDelegate
  #copies: readonly DamagedCopy[] = []
  #checkedAt = Number.NEGATIVE_INFINITY

  constructor(parts: MeshParts, repairs: Repairs, delegate: DamageDelegate) {
    this.#parts = parts
    this.#repairs = repairs
    this.#delegate = delegate
  }

  get copies(): readonly DamagedCopy[] {
    return this.#copies
  }

  /** The store cannot read that block. */
  found(key: LogKey, blockNumber: number): void {
    const log = this.#parts.logs.get(key)
    if (!log || log.hardState.retired === true || blockNumber >= (log.unreadable ?? Number.POSITIVE_INFINITY))
      return
    log.unreadable = blockNumber
    // `length` is tracked only at replicas, but a writer that is no replica has a copy too.
    log.length = Math.max(log.length, blockNumber + 1)
    this.#check()
  }

  tick(): void {
    const { now, settings } = this.#parts.env
    if (now - this.#checkedAt >= settings.resendMs) this.#check()
  }

  #check(): void {
    const { env, logs } = this.#parts
    const before = this.#copies
    this.#checkedAt = env.now
    this.#copies = logs.held().flatMap((log) => this.#judge(log) ?? [])
    if (before.length === 0 && this.#copies.length === 0) return
    if (before.length === 0 || this.#copies.length === 0) this.#delegate.changed()
    for (const copy of this.#copies) {
      if (!before.some(({ log }) => log === copy.log))
        env.event({ kind: 'warning', code: 'COPY_DAMAGED', text: describeDamage(copy) })
      const here = copy.holders.filter((peer) => env.reaches(peer))
      const holders = here.length > 0 ? here : copy.holders // unlinked ones may answer through a relay
      if (this.#isWrittenHere(copy)) this.#delegate.replace(copy.log)
      else if (!this.#delegate.isFetchedAnyway(copy.log)) this.#repairs.mend(copy.log, copy.needed, holders)
    }
  }

  #judge(log: KeptLog): DamagedCopy | undefined {
    const sound = soundLength(log)
    const former = Math.max(formerLength(log), this.#reportedLength(log.hardState.key)) // [reported-copy-is-owed]
    const use = sound < former ? this.#useOf(log.hardState.key) : undefined
    if (!use) return undefined
    const { writer, replicas, end } = use
    const needed = Math.min(former, end) // [repair-only-needed]
    if (sound >= needed) return undefined
    const holders = new Set([...replicas.map(({ peer }) => peer), peerOfBoot(writer)])
    holders.delete(this.#parts.env.self)
    return {
      log: log.hardState.key,
      class: log.hardState.class,
      writer,
      sound,
      needed,
      holders: [...holders],
    }
  }

  #reportedLength(key: LogKey): number {
    const { env, follower } = this.#parts
    const journal = follower.state?.journals.get(key)
    if (journal === undefined || journal.status.kind === 'open') return 0
    return journal.coldSegment?.whole.includes(env.store) ? journal.status.length : 0
  }

  /** Undefined if the mesh does not need the log, as far as this peer knows. */
  #useOf(key: LogKey): { writer: BootId; replicas: readonly Replica[]; end: number } | undefined {
    const pointer = this.#parts.pointers.current
    if (key === pointer?.key) return { ...pointer, end: Number.POSITIVE_INFINITY }
    const journal = this.#parts.follower.state?.journals.get(key)
    if (!journal) return undefined
    const { boot: writer, replicas, status } = journal
    return { writer, replicas, end: status.kind === 'open' ? Number.POSITIVE_INFINITY : status.length }
  }

  #isWrittenHere({ log, writer }: DamagedCopy): boolean {
    const status = this.#parts.follower.state?.journals.get(log)?.status.kind ?? 'open'
    return writer === this.#parts.env.boot && status === 'open'
  }
}

/** The text of the warning. */
export function describeDamage({
  log,
  class: logClass,
  writer,
  sound,
  needed,
  holders,
}: DamagedCopy): string {
  const what =
    logClass === 'registry' ? 'the registry' : `journal ${log.slice(0, 8)} of ${peerOfBoot(writer)}`
  const outlook =
    holders.length > 0 ? `It is fetched again from ${holders.join(' or ')}` : 'No other peer has a replica'
  return `this peer's disk has damaged its replica of ${what}: ${sound} of ${needed} blocks are intact. ${outlook}`
}
