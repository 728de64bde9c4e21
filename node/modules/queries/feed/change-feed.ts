// Reads the changes of one type (ADR 0061). No log has just those: they are spread over the journals of all hosts. So a
// reader's *cursor* says how far it has read each journal. A *pass* takes a *cut*, which is the length of each journal now, and
// reads the headers up to it. They only say which names have changed. The state of each comes from its owner.
//
// A reader of `User` has read 40 blocks of journal 7, which A writes, and 10 of journal 8, which B writes. It makes a pass:
//
//     `#goal`      The registry says that only these two have users. A and B give their lengths, so the cut is 43 and 11.
//     journal 7    The three new blocks mention Ada, up to her record 6. She has just changed again, so A sends her state
//                  as of record 7, which lies beyond the cut. The reader gets that state, and `#ahead` remembers it.
//     journal 8    The new block mentions Bob, but compaction has only copied his old state there. `#isNew` leaves it out.
//     the end      The cursor is 43 and 11. The next pass comes to Ada's record 7, and skips it.
//
// So a reader gets the newest state of each actor that has changed, and not every state in between. The cursor passes a
// batch only when the reader asks for the next one, so a reader that fails gets that batch again.
//
// For a reader that is nearly up to date, all that takes one round trip: the writers of the open journals send the names and the
// states together with their lengths, while a quorum confirms that there are no other writers. An index gets the rows that were
// made with each change instead (changed-rows.ts). A writer with nothing new is not asked at all (quiet-journals.ts).
//
// An app that begins without a cursor wants all states, and the journals would only be a long way to their names. So its first pass
// is a *walk*: it takes the cut, lists the names of the type's shards (shard-names.ts), and asks for their states in that order.
// Meanwhile its cursor has the last name. Then the reader has all that is in the cut, and goes on from there like any other.
//
// - [walk-follows-cut] A walk catches up with the registry after it has taken its cut. Otherwise a shard could begin or move in
//   between, and the cut could have a change by its new owner, which neither the walk nor a later pass would give.
// - [walk-lists-first] A walk fixes its names before it gives a state. So a loop that creates actors does not meet them, and ends.
// - [feed-misses-nothing] After a pass, the reader has every change that was acknowledged before it began. A journal that
//   no shard of the type needs is passed over, because its actors were copied before the cut. If one is retired during the
//   pass, the pass fails, and the next one takes a new cut.
// - [finite-pass-keeps-cut] A *finite* pass (`follow: false`) goes on to the same cut after a failure, also at another peer. It
//   reads retired journals from the copies that hosts retain. If no copy is left, the pass has to read on to a new cut. But its
//   cursors stay within the first cut, because its reader ignores a second state of a name [finite-pass-names-once].
// - [feed-never-goes-back] Each state is the newest that its shard had in an epoch which was current during the pass.
// - [copies-are-no-changes] A record that only repeats a state is left out, if a complete pass has covered that change.

import type { BlockPosition } from '../../../../checkpoint/records/records.ts'
import { placeOf } from '../../../../checkpoint/store/sorted-table.ts'
import {
  type ActorKey,
  actorKey,
  type BootId,
  type LogKey,
  nameOfActor,
  typeOfActor,
} from '../../../../mesh/ids.ts'
import type { JournalEntry, RegistryState } from '../../../../mesh/registry/types.ts'
import { SilentPeer } from '../../../driver/mesh-handle.ts'
import { openSegments } from '../../../kernel/storage/read/restore.ts'
import { Backoff, Signal, sleep } from '../../../ports/timing.ts'
import { ANSWER_MS, type QueryParts, RETRY_MS, type WalkPage } from '../parts.ts'
import {
  type JournalCut,
  type JournalTail,
  type Mention,
  NAMES_PER_BATCH,
  NAMES_PER_BULK,
  NAMES_PER_WALK,
  SCAN,
  type Scanned,
  type ScanRequest,
  STATES,
  type StatesRequest,
  TAIL,
  TAIL_WAIT_MS,
  type WantedState,
} from '../query-requests.ts'
import {
  advanced,
  blockAt,
  checkCursor,
  covers,
  eraOf,
  type FeedCursor,
  mayWalk,
  NOTHING,
  offsetOf,
  reachOf,
  textInWalk,
  textOfCursor,
  textsOfCursors,
} from './cursor.ts'
import { isBulk, scan, scannedIn } from './feed-service.ts'
import { QuietJournals } from './quiet-journals.ts'
import { decodeStates, type Latest } from './states-answer.ts'

/** Large states take long to load, so the time-out doubles after each miss, up to this. */
const STATES_MOST_MS = 60_000
/** A reader makes a pass this often even without changes, so that it notices an expiry. */
const IDLE_PASS_MS = 30_000
/** The most entries of `#ahead`. Beyond this, a reader may get a state twice. */
const MOST_AHEAD = 10_000
/** The assumed size of a block, for the progress through a journal whose size the registry does not know yet. */
const BLOCK_BYTES = 1024

/** A walk asks for few states at first, because its reader may want no more. Each further step has four times as many. */
const WALK_STEP = { first: 256, most: 3 * NAMES_PER_WALK }

/** The polls of a round begin together and run out together, so those for one machine share their frames (driver/requests.ts). */
interface PollRound {
  readonly until: number
  /** The journals for which `#poll` is waiting at their writers. */
  readonly polled: Set<LogKey>
}

export interface FeedItem {
  readonly actor: ActorKey
  readonly latest: Latest
  /** The text of the cursor after this item. */
  readonly cursor: () => string
}

export interface FeedBatch {
  readonly items: readonly FeedItem[]
  readonly cursor: FeedCursor
}

export interface PassOptions {
  readonly want: WantedState
  /** Also reads changes that relaxed durability has answered, but not written. */
  readonly flush?: boolean
  /**
   * Also asks the writers of quiet journals. The pass then fails if a writer has given up on a record that a recovery may still
   * count, as the claim of a unique value requires [intent-outlasts-write].
   */
  readonly asksAllWriters?: boolean
  /** Hears of each actor with a record in the pass, even if the record changes nothing. */
  readonly onMention?: (actor: ActorKey) => void
  /** Makes the pass finite: after a failure, the next call of `pass` reads to the same cut [finite-pass-keeps-cut]. */
  readonly keepsCut?: boolean
  /** Even the first pass is no background work [scan-is-awaited]. */
  readonly isAwaited?: boolean | undefined
}

/** What a pass has to read. */
export interface PassEnd {
  readonly cut: JournalCut
  /** By ascending ordinal. From block `end` on, a journal has nothing of the type. `bytes` is about its size up to there. */
  readonly journals: readonly (readonly [key: LogKey, ordinal: number, end: number, bytes: number])[]
  /** The page that its walk has come to, with the walk's roster [walk-lists-first]. */
  readonly page?: WalkPage | undefined
}

interface PassGoal extends PassEnd {
  readonly tails: ReadonlyMap<LogKey, JournalTail>
  /** Identifies the journals that the pass reads, so that `changed` notices when there are others. */
  readonly id: string
}

/** The states that came with a pass's tails. Each is used only at its actor's first record, so none follows a newer state. */
type Early = Map<ActorKey, Latest>

export const exists = ([, , content]: Latest): boolean => content !== undefined
const offsetAfter = ([, , , , block, entry]: Mention): number => offsetOf(block, entry + 1)
const isHeld = ([, , , , held]: Latest): boolean => held !== undefined

export class ChangeFeed {
  /** The position after the last batch that the reader has finished, which it shows by asking for the next one. */
  cursor: FeedCursor | undefined
  /** About how much of the logs is read, from 0 to 1. */
  progress = 0
  /** Where a finite pass ends, once it has begun [finite-pass-keeps-cut]. */
  end: PassEnd | undefined
  /** For a reader that can do without a state that no frame can carry: the bytes of such a state stay empty. */
  skipsHugeStates = false
  /** The cursor of a finite pass when it had to give up its cut. */
  #lastInCut: FeedCursor | undefined
  readonly #parts: QueryParts
  readonly #type: string
  /** Actors whose state the reader got from a later record than the one mentioned. Records up to that one are skipped. */
  readonly #ahead = new Map<ActorKey, readonly [incarnation: number, sequence: number]>()
  #sources:
    | { readonly of: RegistryState; readonly journals: readonly JournalEntry[]; readonly id: string }
    | undefined
  /** The `id` of the sources of the last complete pass. */
  #passed = ''
  #round: PollRound | undefined
  readonly #written: Signal
  readonly #quiet: QuietJournals
  #statesMs = ANSWER_MS

  constructor(parts: QueryParts, type: string, cursor: FeedCursor | undefined) {
    this.#parts = parts
    this.#type = type
    this.cursor = cursor
    this.#written = new Signal(parts.clock)
    this.#quiet = new QuietJournals(parts.mesh)
  }

  /** Whether a pass has ever been completed. Until then, a pass without `isAwaited` is background work. */
  get hasAllStates(): boolean {
    return this.cursor !== undefined && this.cursor.first === undefined
  }

  /** Reads up to a new cut; one pass at a time. Throws CURSOR_EXPIRED, or another error after which the next pass resumes. */
  async *pass(how: PassOptions): AsyncGenerator<FeedBatch> {
    const { mesh } = this.#parts
    const isFirstPass = !this.hasAllStates
    const asking = { want: how.want, isFirstPass, isBackground: isFirstPass && !how.isAwaited }
    const goal = await (this.end && !this.#lastInCut ? this.#sameGoal(this.end) : this.#goal(how))
    if (how.keepsCut) this.end ??= { cut: goal.cut, journals: goal.journals }
    if (isBulk(asking) && mayWalk(this.cursor!)) yield* this.#walk(asking)
    // A finite pass takes no state from a tail: that state may be older than the cut, and no newer one may follow.
    const early: Early = how.keepsCut ? new Map() : this.#statesIn(goal.tails)
    for (const [journal, ordinal, to] of goal.journals) {
      let next: Promise<Scanned> | undefined
      for (let from = blockAt(reachOf(this.cursor!.read, ordinal)); from < to;) {
        const recent = goal.tails.get(journal)?.mentions
        const scanned = recent
          ? { to, mentions: recent }
          : await (next ?? this.#scan({ journal, type: this.#type, from, to }))
        // Read the next headers while the owners answer. Not in a retired journal, where a failure would give up the cut early.
        const readsAhead = isBulk(asking) && scanned.to < to && mesh.registry!.journals.has(journal)
        next = readsAhead ? this.#scan({ journal, type: this.#type, from: scanned.to, to }) : undefined
        next?.catch(() => {}) // The reader may leave before it comes to these blocks.
        if (asking.isBackground) await mesh.background.spendAwaited('backfill', (scanned.to - from) / 2)
        for (const [actor] of scanned.mentions) how.onMention?.(actor)
        const mentions = scanned.mentions.filter((mention) => this.#isNew(ordinal, mention, how))
        yield* this.#batches(mentions, { cut: goal.cut, at: [ordinal, scanned.to] }, asking, early)
        from = scanned.to
        this.cursor = {
          ...this.cursor!,
          read: advanced(this.cursor!.read, goal.cut, ordinal, offsetOf(from)),
        }
        this.progress = progressOf(this.cursor.read, goal)
      }
    }
    const { cut } = this.end ?? goal
    this.cursor = { era: this.cursor!.era, known: cut, read: cut }
    this.#passed = goal.id
  }

  /** Gives the states that the reader lacks of its first cut. */
  async *#walk(asking: Omit<StatesRequest, 'actors'>): AsyncGenerator<FeedBatch> {
    const { mesh, nameLists } = this.#parts
    const { walked: _, ...start } = this.cursor!
    const text = textOfCursor(start)
    let page = this.end?.page
    let first = WALK_STEP.first
    do {
      const after = actorKey(this.#type, this.cursor!.walked ?? '')
      await mesh.catchUp(ANSWER_MS) // [walk-follows-cut]
      page = await nameLists.of(text, this.#type, after, page)
      if (this.end) this.end = { ...this.end, page }
      const steps = stepsOf(page.names.slice(placeOf(page.names, `${after}\0`)), { ...WALK_STEP, first })
      for await (const [actors, found] of this.#portions(steps, asking, (some) =>
        this.latest(some, asking),
      )) {
        const items: FeedItem[] = []
        for (const [n, actor] of actors.entries())
          if (exists(found[n]!))
            items.push({ actor, latest: found[n]!, cursor: () => textInWalk(text, nameOfActor(actor)) })
        const cursor = { ...start, walked: nameOfActor(actors.at(-1)!) }
        yield { items, cursor }
        this.cursor = cursor
      }
      first = WALK_STEP.most
    } while (!page.isLast)
    this.cursor = { era: start.era, known: start.first!, read: start.first! }
    nameLists.drop(text)
  }

  /** Pairs the entries of each step with their states, in the portions in which `statesOf` gives those. */
  async *#portions<Entry>(
    steps: readonly (readonly Entry[])[],
    asking: Omit<StatesRequest, 'actors'>,
    statesOf: (step: readonly Entry[]) => AsyncGenerator<readonly (Latest | null)[]>,
  ): AsyncGenerator<readonly [readonly Entry[], readonly (Latest | null)[]]> {
    let next: AsyncIterable<readonly (Latest | null)[]> | undefined
    for (const [n, step] of steps.entries()) {
      const left = [...step]
      const portions = next ?? statesOf(step)
      next = undefined
      for await (const found of portions) {
        const some = left.splice(0, found.length)
        // The owner makes the next answer while the reader decodes this one. No name is in both [feed-never-goes-back].
        if (isBulk(asking) && left.length === 0 && steps[n + 1]) next = begun(statesOf(steps[n + 1]!))
        yield [some, found]
      }
    }
  }

  async #scan(asked: ScanRequest): Promise<Scanned> {
    const { mesh, reader, pastLogs } = this.#parts
    const { journal, from, to } = asked
    if (this.end === undefined || mesh.registry!.journals.has(journal))
      return reader.fromCopy(
        journal,
        () => scan(this.#parts, asked),
        (peer) => reader.ask(peer, SCAN, asked),
      )
    const blocks = await pastLogs.scan(journal, from, to) // [finite-pass-keeps-cut]
    if (blocks.length > 0) return scannedIn(this.#parts, asked, blocks)
    this.#lastInCut ??= this.cursor
    throw new Error('a journal was retired, and no host has retained it')
  }

  async #sameGoal(end: PassEnd): Promise<PassGoal> {
    const { mesh } = this.#parts
    await mesh.catchUp(ANSWER_MS) // [feed-never-goes-back]
    checkCursor(this.cursor!, mesh.registry!, this.#type, end.cut)
    return { ...end, tails: new Map(), id: '' }
  }

  /** Resolves when another pass may bring something. */
  async changed(): Promise<void> {
    const { clock, requests, closed } = this.#parts
    let isWritten = false
    const written = this.#written.wait(IDLE_PASS_MS).then(() => {
      isWritten = true
    })
    while (!isWritten && !closed() && this.#sourcesNow().id === this.#passed) {
      if (this.#round === undefined || clock.now() >= this.#round.until)
        this.#round = { until: clock.now() + TAIL_WAIT_MS, polled: new Set() }
      const round = this.#round
      for (const journal of this.#sourcesNow().journals)
        if (journal.status.kind === 'open' && !round.polled.has(journal.key)) void this.#poll(journal, round)
      await Promise.race([written, requests.changed.wait(Math.ceil(round.until - clock.now()))])
    }
    this.#written.raise() // Ends the timer of `written`.
  }

  /**
   * The newest states of `actors`, in that order, with null for those that `how.unless` leaves out. They come in portions, so
   * that memory holds only one answer of each owner. The states in `known` need no request.
   */
  async *latest(
    actors: readonly ActorKey[],
    how: Omit<StatesRequest, 'actors'>,
    known?: ReadonlyMap<ActorKey, Latest | null>,
  ): AsyncGenerator<readonly (Latest | null)[]> {
    const { mesh } = this.#parts
    /** By owner: the actors that it has yet to give, and their places in `actors`. */
    const owed = new Map<BootId, { actors: (readonly [ActorKey, epoch: number])[]; places: number[] }>()
    const found = actors.map((actor, place): Latest | null | undefined => {
      if (known?.has(actor)) return known.get(actor)
      const shard = mesh.registry!.shards.of(actor)
      if (shard === undefined) return [0, 0]
      const owner = shard.owner ?? mesh.boot
      const its = owed.get(owner) ?? owed.set(owner, { actors: [], places: [] }).get(owner)!
      its.actors.push([actor, shard.epoch])
      its.places.push(place)
      return undefined
    })
    /** By owner: the place of the last state that it has given. */
    const given = new Map<BootId, number>()
    for (let from = 0; from < actors.length;) {
      await Promise.all(
        Array.from(owed, async ([owner, its]) => {
          if (its.actors.length === 0 || (given.get(owner) ?? -1) >= from) return
          const states = await this.#states(owner, { ...how, actors: its.actors.slice(0, NAMES_PER_WALK) })
          const places = its.places.splice(0, states.length)
          its.actors.splice(0, states.length)
          for (const [n, place] of places.entries()) found[place] = states[n]
          given.set(owner, places.at(-1)!)
        }),
      )
      const gap = found.indexOf(undefined, from)
      const to = gap < 0 ? actors.length : gap
      const portion = found.slice(from, to) as (Latest | null)[]
      found.fill(null, from, to)
      from = to
      yield portion
    }
    this.#statesMs = ANSWER_MS
  }

  /** Resolves with at least the first state. Retries while the owner is too busy to send any [busy-link-gets-small-answers]. */
  async #states(owner: BootId, asked: StatesRequest): Promise<readonly (Latest | null)[]> {
    const { clock } = this.#parts
    const until = clock.now() + ANSWER_MS
    for (const pause = new Backoff(...RETRY_MS); clock.now() < until; await sleep(clock, pause.next())) {
      const found = await this.#askStates(owner, asked)
      if (found.length > 0) return found
    }
    this.#statesMs = Math.min(2 * this.#statesMs, STATES_MOST_MS) // The load may have outlasted `ticketWithinMs`.
    throw new Error('their owner is sending too many large states. Read fewer at a time')
  }

  async #askStates(owner: BootId, asked: StatesRequest): Promise<readonly (Latest | null)[]> {
    const { requests, parcels } = this.#parts
    const timeoutMs = this.#statesMs
    const ticketWithinMs = this.skipsHugeStates ? undefined : timeoutMs
    try {
      const answer = await requests.ask(owner, STATES, { ...asked, ticketWithinMs }, timeoutMs)
      return decodeStates(ArrayBuffer.isView(answer) ? answer : await parcels.fetch(answer))
    } catch (error) {
      const { cause } = error as Error
      if (cause instanceof SilentPeer && cause.isConnected)
        this.#statesMs = Math.min(2 * timeoutMs, STATES_MOST_MS)
      throw error
    }
  }

  /** The journals that may have the newest record of an actor of the type. */
  #sourcesNow() {
    const registry = this.#parts.mesh.registry!
    if (this.#sources?.of === registry) return this.#sources
    const needed = new Set(
      registry.journals.keys().filter((key) => registry.shards.isListed(key, this.#type)),
    )
    for (const shard of registry.shards.values())
      if (typeOfActor(shard.key) === this.#type)
        for (const { journal } of openSegments(registry, shard)) needed.add(journal)
    const journals = Array.from(needed, (key) => registry.journals.get(key)!).sort(
      (a, b) => a.ordinal - b.ordinal,
    )
    const id = `${eraOf(registry, this.#type)} ${journals.map(({ ordinal, status }) => ordinal + status.kind)}`
    this.#sources = { of: registry, journals, id }
    return this.#sources
  }

  /** Takes a cut that has every change acknowledged so far, and lists the journals to read up to it [feed-misses-nothing]. */
  async #goal(how: PassOptions): Promise<PassGoal> {
    const { mesh } = this.#parts
    // The sources rarely change, so save a round trip: ask their writers while `catchUp` confirms the registry.
    const guess = mesh.registry && this.#sourcesNow()
    const guessed = this.#tails(guess?.journals ?? [], how)
    guessed.catch(() => {})
    await mesh.catchUp(ANSWER_MS)
    const { of: registry, journals, id } = this.#sourcesNow()
    const { nextOrdinal } = registry
    const era = eraOf(registry, this.#type)
    const open = registry.journals.recent().filter(({ status }) => status.kind === 'open')
    const tails = await (id === guess?.id ? guessed : this.#tails(journals, how))
    const read = this.cursor?.read ?? NOTHING
    const reach = ({ key, ordinal, status }: JournalEntry): number => {
      const tail = tails.get(key)
      if (tail) return offsetOf(tail.length)
      // This open journal is no source, but may become one. Its records of the type so far were copied or are forgotten.
      const written = offsetOf((status.kind === 'open' && status.written) || 0)
      return Math.max(written, Math.min(reachOf(read, ordinal), Number.MAX_SAFE_INTEGER))
    }
    const cut: JournalCut = [nextOrdinal, open.map((journal) => [journal.ordinal, reach(journal)])]
    if (this.cursor !== undefined) checkCursor(this.cursor, mesh.registry!, this.#type, cut)
    this.cursor ??= { era, known: NOTHING, read, first: cut }
    const toRead = journals.map(({ key, ordinal, coldSegment }) => {
      const end = tails.get(key)!.ofType
      return [key, ordinal, end, coldSegment?.bytes ?? end * BLOCK_BYTES] as const
    })
    return { id, cut, tails, journals: toRead }
  }

  async #tails(
    journals: readonly JournalEntry[],
    { want, flush = false, keepsCut, asksAllWriters }: PassOptions,
  ): Promise<ReadonlyMap<LogKey, JournalTail>> {
    const { read, known } = this.cursor ?? {}
    const quiet = this.#quiet.tails(asksAllWriters ? [] : journals, flush)
    const ask = async ({ key: journal, boot, ordinal }: JournalEntry): Promise<JournalTail> => {
      const from = this.hasAllStates ? blockAt(reachOf(read!, ordinal)) : Number.POSITIVE_INFINITY
      const changes = Number.isFinite(from) ? { from, known: known!, want } : undefined
      const asked = { journal, type: this.#type, flush, changes, ...(keepsCut && { omitsStates: true }) }
      const tail = await this.#parts.requests.ask(boot, TAIL, asked, ANSWER_MS)
      this.#quiet.heard(journal, tail)
      return tail
    }
    const tailOf = (journal: JournalEntry): JournalTail | Promise<JournalTail> => {
      const { key, status } = journal
      if (status.kind !== 'open') return { length: status.length, ofType: status.length }
      return quiet.get(key)?.then((tail) => tail ?? ask(journal)) ?? ask(journal)
    }
    const tails = await Promise.all(journals.map(tailOf))
    return new Map(journals.map(({ key }, n) => [key, tails[n]!]))
  }

  /** The rows and states in `tails` whose shards are still in the same epoch after the catch-up [feed-never-goes-back]. */
  #statesIn(tails: ReadonlyMap<LogKey, JournalTail>): Early {
    const { shards } = this.#parts.mesh.registry!
    const early: Early = new Map()
    const add = (
      actors: readonly (readonly [ActorKey, epoch: number, ...unknown[]])[],
      answer: Uint8Array,
    ) => {
      for (const [n, latest] of decodeStates(answer).entries()) {
        const [actor, epoch] = actors[n]!
        if (latest && shards.of(actor)?.epoch === epoch) early.set(actor, latest)
      }
    }
    for (const { mentions, rows, states } of tails.values()) {
      if (mentions && rows) add(mentions, rows)
      if (states) add(...states)
    }
    return early
  }

  async #poll({ key: journal, boot, ordinal }: JournalEntry, { until, polled }: PollRound): Promise<void> {
    const { requests, clock } = this.#parts
    const read = (): number => blockAt(reachOf(this.cursor!.read, ordinal))
    polled.add(journal)
    try {
      for (let ofType = 0; ofType <= read();) {
        if (clock.now() >= until) return // The next round polls this journal.
        const asked = { journal, type: this.#type, after: read() }
        ofType = (await requests.ask(boot, TAIL, asked, TAIL_WAIT_MS + ANSWER_MS)).ofType
      }
    } catch {
      // The next pass finds out what is wrong.
    }
    this.#quiet.forget(journal)
    polled.delete(journal)
    this.#written.raise()
  }

  #isNew(
    ordinal: number,
    [actor, , incarnation, sequence, block, entry, changedAt]: Mention,
    { want }: PassOptions,
  ): boolean {
    const { read, known } = this.cursor!
    if (offsetOf(block, entry) < reachOf(read, ordinal)) return false
    const [its, given = 0] = this.#ahead.get(actor) ?? []
    if (its !== incarnation || sequence >= given) this.#ahead.delete(actor)
    if (its === incarnation && sequence <= given) return false
    // The records of a provisional actor are no changes for a reader. But a rollback that left out its state would block its name.
    if (want.kind === 'converted') return true
    return changedAt === undefined || !covers(known, changedAt) // [copies-are-no-changes]
  }

  async *#batches(
    mentions: readonly Mention[],
    unless: { readonly cut: JournalCut; readonly at: BlockPosition },
    asking: Omit<StatesRequest, 'actors'>,
    early: Early,
  ): AsyncGenerator<FeedBatch> {
    const { mesh } = this.#parts
    const [ordinal] = unless.at
    const before = this.cursor!
    const cursorAt = (offset: number): FeedCursor => ({
      ...before,
      read: advanced(before.read, unless.cut, ordinal, offset),
    })
    const textAt = textsOfCursors(cursorAt(0), ordinal)
    const textAfter = (mention: Mention): string =>
      this.#lastInCut ? textOfCursor(this.#lastInCut) : textAt(offsetAfter(mention))
    // A shard may have moved since the catch-up. Catch up again, or we would ask its former owner, which lacks that record.
    if (mentions.some(([actor, epoch]) => (mesh.registry!.shards.of(actor)?.epoch ?? 0) < epoch))
      await mesh.catchUp(ANSWER_MS)
    const size = isBulk(asking) ? NAMES_PER_BULK : NAMES_PER_BATCH
    const statesOf = (some: readonly Mention[]) => {
      const actors = some.map(([actor]) => actor)
      return this.latest(actors, { ...asking, unless }, take(early, some))
    }
    const steps = stepsOf(mentions, { first: size, most: size })
    for await (const [some, found] of this.#portions(steps, asking, statesOf)) {
      const ahead: (readonly [ActorKey, Latest])[] = []
      const items = some.flatMap((mention, n): readonly FeedItem[] => {
        const [actor, , incarnation, sequence, block, , changedAt] = mention
        const latest = found[n]
        const isEarlier = before.first !== undefined && covers(before.first, changedAt ?? [ordinal, block])
        if (!latest || (isEarlier && !exists(latest) && !isHeld(latest))) return []
        // Never skip the record of a deletion: only a cursor beyond that record stays valid when the tombstone is forgotten.
        if (exists(latest) && latest[0] === incarnation && latest[1] > sequence) ahead.push([actor, latest])
        return [{ actor, latest, cursor: () => textAfter(mention) }]
      })
      const cursor = cursorAt(offsetAfter(some.at(-1)!))
      yield { items, cursor }
      // Advance only after the `yield`, so that a reader that fails in this batch gets it again [feed-misses-nothing].
      this.cursor = cursor
      for (const [actor, [incarnation, sequence]] of ahead)
        if (this.#ahead.size < MOST_AHEAD) this.#ahead.set(actor, [incarnation, sequence])
    }
  }
}

/** Cuts `entries` into steps of `first` entries, which grow up to `most`. */
function stepsOf<Entry>(
  entries: readonly Entry[],
  { first, most }: typeof WALK_STEP,
): readonly (readonly Entry[])[] {
  const steps: Entry[][] = []
  for (let from = 0, size = first; from < entries.length; from += size, size = Math.min(4 * size, most))
    steps.push(entries.slice(from, from + size))
  return steps
}

/** Starts `generator` now, instead of when its first value is wanted. */
function begun<Value>(generator: AsyncGenerator<Value>): AsyncIterable<Value> {
  const first = generator.next()
  first.catch(() => {}) // The reader may leave before it comes to this value.
  return (async function* () {
    for (let step = await first; !step.done; step = await generator.next()) yield step.value
  })()
}

/** Takes the early states for `mentions`, except those older than their mention, which lack a change [feed-misses-nothing]. */
function take(early: Early, mentions: readonly Mention[]): Map<ActorKey, Latest | null> {
  const taken = new Map<ActorKey, Latest | null>()
  for (const [actor, , incarnation, sequence] of mentions) {
    const latest = early.get(actor)
    if (latest?.[0] === incarnation && latest[1] >= sequence) taken.set(actor, latest)
    early.delete(actor)
  }
  return taken
}

function progressOf(read: JournalCut, { journals }: PassGoal): number {
  let [done, all] = [0, 0]
  for (const [, ordinal, end, bytes] of journals) {
    if (end > 0) done += bytes * Math.min(1, blockAt(reachOf(read, ordinal)) / end)
    all += bytes
  }
  return done / Math.max(1, all)
}
