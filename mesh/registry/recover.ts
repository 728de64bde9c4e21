// The `recover` command: the end of a boot. It closes every journal of the boot at its sealed length, gives each actor
// a new epoch with those journals as sources, and reports the outcome for each (guarantees G6).
//
// E1 a journal ends shorter than its known length only if somebody accepted the loss for its boot. Then the report
//    names every actor that has it as a source.
// E2 only a crash counts against the actors of a boot. A boot whose end was planned says so in the registry. If it had no
//    majority for that, its disk says so when its peer is admitted again.
// E3 an actor is called recovered only if it has all answered calls. After a rescue of the registry, nothing proves that:
//    it may have gone on in a journal that no remaining disk has.

import { type ActorKey, type BootId, isShard, peerOfBoot } from '../ids.ts'
import { namesIn, sizeOf } from './actor-table.ts'
import { sameClass } from './class.ts'
import { end, failedOnce, isHalted, whyHalted } from './endings.ts'
import { movedIn } from './homes.ts'
import { nextEpoch } from './life-numbers.ts'
import { addReport, type Outcome } from './reports.ts'
import type { RegistryTable } from './state.ts'
import { blamed } from './trials.ts'
import type {
  ActorEntry,
  ActorReport,
  BootEntry,
  Command,
  CommandResult,
  JournalEnd,
  JournalEntry,
  RegistryState,
  Source,
} from './types.ts'

/** How many journals that ended with loss are remembered, so that longer copies of them are kept: the newest. */
const MAX_CUT_JOURNALS = 4096

/** The length of a source in a journal that a rescue has found open. Its recovery shortens the source (E1). */
export const UNKNOWN_END = Number.MAX_SAFE_INTEGER

const AFTER_RESCUE =
  '; possible loss: the registry was rescued, and only the lost disks may have had later records'

export function settleRecovery(table: RegistryTable, command: Command & { kind: 'recover' }): CommandResult {
  const boot = table.boots.get(command.boot)
  if (!boot || !needsRecovery(boot)) return { ok: true }
  const due = journalsToEnd(table, boot)
  if (due.length !== Object.keys(command.journals).length || due.some(({ key }) => !command.journals[key]))
    return { ok: false, why: 'journals-changed', detail: 'the boot opened or closed a journal meanwhile' }
  const wereOpen = new Set(due.flatMap(({ key, status }) => (status.kind === 'open' ? key : [])))
  for (const journal of due) endJournal(table, journal, command.journals[journal.key]!)
  const cut = boot.lossAccepted ? cutSources(table) : new Map<ActorKey, readonly JournalEntry[]>()
  // This comes before its actors get homes, because the head may have chosen this very boot as their home.
  const { lossAccepted, planned, ...ended } = boot
  table.boots.set(command.boot, { ...ended, status: 'dead' })
  const reports: Outcome[] = []
  const journals = journalsOf(table, command.boot)
    .filter(({ key }) => wereOpen.has(key))
    .reverse()
  const mayLose = journals.filter(({ status }) => status.kind === 'sealed' && status.loss)
  const doubt = lossAccepted && boot.store === null ? AFTER_RESCUE : '' // E3
  const isCrash = !planned && !command.noCrash // E2
  const counted = (actor: ActorEntry): ActorEntry =>
    isCrash ? crashed(actor, command.hostLives ? undefined : command.at) : actor
  for (const actor of table.actors.values()) {
    const isLost = actor.home === command.boot
    if (!isLost && !cut.has(actor.key)) continue
    const loss = lossOf(actor, mayLose, cut.get(actor.key) ?? []) || doubt
    const marked = loss === '' ? actor : withLoss(actor)
    if (!isLost) table.actors.set(actor.key, marked)
    const next = isLost ? withoutHome(table, counted(marked), journals, command.homes[actor.key]) : marked
    const detail = (): string => describe(next, loss)
    const names = namesIn(actor)
    // Its census may be a moment behind, and a loss must not go unsaid.
    for (const name of names.length === 0 && loss !== '' ? [actor.key] : names)
      reports.push({
        actor: name,
        outcome: outcomeOf(next, loss, !isLost && mayHaveWritten(table, next)),
        detail,
        ...(isShard(name) && { count: sizeOf(actor) - actor.census!.known.length }),
      })
  }
  table.issued.delete(command.boot)
  forgetOldBoots(table, command.boot)
  addReport(table, { kind: 'lost', at: command.at, boot: command.boot, cause: command.cause }, reports)
  return { ok: true }
}

/** Accepts the loss for a boot: its journals end with the records that their present keepers have. */
export function giveUp(boot: BootEntry): BootEntry {
  return { ...boot, status: boot.status === 'dead' ? 'dead' : 'superseded', lossAccepted: true }
}

/** True while a boot that is over still has something to recover. */
export const needsRecovery = (boot: BootEntry): boolean =>
  boot.status !== 'dead' || boot.lossAccepted === true

/** The journals that a recovery of the boot names: the open ones, or all if somebody accepted the loss (E1). */
export function journalsToEnd(state: RegistryState, boot: BootEntry): readonly JournalEntry[] {
  const journals = journalsOf(state, boot.boot)
  return boot.lossAccepted ? journals : journals.filter(({ status }) => status.kind === 'open')
}

/** All unretired journals of a boot, oldest first. */
export function journalsOf(
  table: { journals: ReadonlyMap<string, JournalEntry> },
  boot: BootId,
): JournalEntry[] {
  return [...table.journals.values()]
    .filter((journal) => journal.boot === boot)
    .sort((a, b) => a.order - b.order)
}

function endJournal(table: RegistryTable, journal: JournalEntry, end: JournalEnd): void {
  if (journal.status.kind !== 'open' && end.length >= journal.status.length) return
  table.journals.set(journal.key, { ...journal, status: { kind: 'sealed', ...end } })
  if (!end.loss) return
  table.cutJournals.set(journal.key, end.length)
  for (const oldest of table.cutJournals.keys()) {
    if (table.cutJournals.size <= MAX_CUT_JOURNALS) break
    table.cutJournals.delete(oldest)
  }
}

/** Shortens sources to the ends of their journals (E1). Returns the journals from which each actor lost records. */
function cutSources(table: RegistryTable): ReadonlyMap<ActorKey, readonly JournalEntry[]> {
  const cut = new Map<ActorKey, JournalEntry[]>()
  for (const actor of table.actors.values()) {
    const lost: JournalEntry[] = []
    const sources = actor.sources.flatMap((source) => {
      const journal = table.journals.get(source.journal)
      if (!journal || journal.status.kind === 'open' || journal.status.length >= source.length) return source
      lost.push(journal)
      return journal.status.length === 0 ? [] : { ...source, length: journal.status.length }
    })
    if (lost.length === 0) continue
    table.actors.set(actor.key, { ...actor, sources })
    cut.set(actor.key, lost)
  }
  return cut
}

/** Older records may be the newest again, and what they have planned is due again. */
const withLoss = (actor: ActorEntry): ActorEntry => ({
  ...actor,
  losses: (actor.losses ?? 0) + 1,
  sources: actor.sources.map(({ dueFrom: _, ...source }) => source),
})

/** `lostAt`: when its host was lost, together with the work that was running there. */
function crashed(actor: ActorEntry, lostAt: number | undefined): ActorEntry {
  if (actor.status.kind === 'stopping' || isHalted(actor)) return actor
  const next = { ...(lostAt === undefined ? actor : blamed(actor, lostAt)), restarts: actor.restarts + 1 }
  return failedOnce(next, actor.failures?.cause ?? '')
}

function withoutHome(
  table: RegistryTable,
  actor: ActorEntry,
  journals: readonly JournalEntry[],
  home: BootId | undefined,
): ActorEntry {
  const { key } = actor
  if (actor.status.kind === 'stopping') {
    // It may have undelivered sends, so its end needs a home. But it does not wait for one.
    const moved = movedIn(
      table,
      { ...actor, ...leftBehind(table, actor, journals), status: actor.status },
      home,
    )
    if (moved.home === null) return end(table, actor)
    table.actors.set(key, moved)
    return moved
  }
  const next = movedIn(table, { ...actor, ...leftBehind(table, actor, journals) }, home)
  table.actors.set(key, next)
  return next
}

/** The group after the end of its home. `journals` were open until then, newest first; closed ones are sources already. */
export function leftBehind(
  state: RegistryState,
  actor: ActorEntry,
  journals: readonly JournalEntry[],
): Pick<ActorEntry, 'home' | 'epoch' | 'sources' | 'status'> {
  const sources: Source[] = []
  for (const journal of journals) {
    const { key, status, order } = journal
    if (status.kind === 'open' || status.length === 0 || !mayHold(journal, actor)) continue
    sources.push({ journal: key, length: status.length, epoch: actor.epoch, order })
  }
  return {
    home: null,
    epoch: nextEpoch(state, actor),
    sources: [...sources, ...actor.sources],
    status: { kind: 'running' },
  }
}

/** Whether this journal of the actor's home may have records that its recovery needs. */
const mayHold = (journal: JournalEntry, actor: ActorEntry): boolean =>
  sameClass(journal.class, actor.options.class)

/** What the actor may have lost, in words; empty if nothing. */
function lossOf(actor: ActorEntry, own: readonly JournalEntry[], cut: readonly JournalEntry[]): string {
  const lost = new Set([...own.filter((journal) => mayHold(journal, actor)), ...cut])
  return [...lost]
    .flatMap(({ status }) => (status.kind === 'sealed' && status.loss ? [status] : []))
    .map(
      ({ length, loss }) =>
        `; possible loss: ${loss?.answered} of ${loss?.keepers} keepers of its journal were there, and what it held beyond record ${length} is gone`,
    )
    .join('')
}

function outcomeOf(actor: ActorEntry, loss: string, mayHaveMore: boolean): ActorReport['outcome'] {
  const { status, home } = actor
  if (status.kind === 'stopped' || status.kind === 'dead') return status.kind
  if (loss !== '') return actor.sources.length > 0 || mayHaveMore ? 'uncertain' : 'lost' // E3
  return home === null || isHalted(actor) ? 'waiting' : 'recovered'
}

/** An open journal of its home is no source yet. */
const mayHaveWritten = (state: RegistryState, actor: ActorEntry): boolean =>
  actor.home !== null &&
  journalsOf(state, actor.home).some((journal) => journal.status.kind === 'open' && mayHold(journal, actor))

function describe(actor: ActorEntry, loss: string): string {
  const { status, sources, home, options } = actor
  if (status.kind === 'stopped')
    return 'it was about to stop, and no peer could deliver its last sends, if it had any'
  if (status.kind === 'dead') return status.cause
  const newest = sources[0]
  const state = newest
    ? `from journal ${newest.journal.slice(0, 8)} up to ${newest.length === UNKNOWN_END ? 'its end' : `record ${newest.length}`}`
    : 'from its initial arguments, because it had no record yet'
  const from = loss && !newest ? `from its initial arguments${loss}` : `${state}${loss}`
  if (isHalted(actor)) return `${whyHalted(actor)}. It will start ${from}`
  if (home !== null) return `${from}, on ${peerOfBoot(home)}`
  const who = options.placement?.peer === undefined ? 'a peer that can host it' : 'its peer'
  return `for ${who}; it will start ${from}`
}

/** Dead boots are remembered because late messages of theirs may still arrive. The newest few are enough. */
const MAX_DEAD_BOOTS = 256
export function forgetOldBoots(table: RegistryTable, latest: BootId): void {
  // `acceptLoss` can still name a boot whose journals are needed.
  const writers = new Set([...table.journals.values()].map(({ boot }) => boot))
  const dead = [...table.boots.values()].filter(
    ({ boot, status }) => status === 'dead' && boot !== latest && !writers.has(boot),
  )
  for (const { boot } of dead.slice(0, Math.max(0, dead.length - MAX_DEAD_BOOTS))) table.boots.delete(boot)
}
