// The rescue of a registry whose majority is lost for good, on one peer and only on an operator's command (ADR 0009).
// This peer asks every connected peer what it knows, makes the longest copy the first log of a new generation, and stores
// it at a set of replicas. The states follow each other:
//
//     idle → asking → reading → writing → storing → idle    (before writing, a refusal leads back to idle at any point)
//
// - [no-rescue-with-majority] No rescue runs while a majority of the registry's replicas may be alive. A majority that
//   answers, or one peer that hears a head, is enough for a refusal.
// - [one-rescue-at-a-time] One rescue at a time among connected peers: of two, the one on the peer with the higher ID
//   gives up. Otherwise there are two meshes at once.
// - [rescue-seals-nothing] Nothing is sealed or voted on: peers that return later follow, unless they have more, or a
//   head [follow-own-history], [head-outranks-rescue]. Otherwise a rescue that fails half-way has spoilt a registry
//   whose majority may return.
// - [rescue-done-when-synced] A rescue is done, and reported as done, once its pointer is on this disk. Until then, the
//   end of this process undoes it. Part of [sync-before-reply].
// - [rescue-from-complete-copy] A copy counts only if it may have everything that was committed. For the term of the
//   pointer, only the log that the pointer names counts, because a candidate that lost that term wrote an older table.
//   If a copy turns out to be incomplete, the next one is tried.

import type { Env } from '../env.ts'
import { firstOf } from '../generation.ts'
import { compareIds, type LogKey, type PeerId, type StoreId } from '../ids.ts'
import { lineageAfter } from '../lineage.ts'
import type { ChosenLog, Pointer, Replica, Successor } from '../log-types.ts'
import { formerLength, type KeptLogs, soundLength } from '../logs/kept-logs.ts'
import { LogReading } from '../logs/log-reading.ts'
import type { JournalCopy, LogMessage, RegistryCopy, RegistryMessage } from '../messages.ts'
import type { PointerStore } from '../pointer.ts'
import { majority } from '../quorum.ts'
import type { Follower } from '../registry/follower.ts'
import { addFoundJournals, type FoundJournal } from '../registry/found-journals.ts'
import { rescueRegistry } from '../registry/rescued.ts'
import type { RegistryTable } from '../registry/state.ts'
import { JournalSearch } from './journal-search.ts'
import { NextLog } from './next-log.ts'
import type { RescueAccount, RescueResult } from './rescue-result.ts'

/** `at`: when the reply arrived. */
type SurveyReply = RegistryMessage & { kind: 'surveyed' } & { readonly at: number }

/** A copy of the registry, and the peer that has it. `follower`: the blocks that this peer has applied, which are only in memory. */
interface HeldRegistryCopy extends RegistryCopy {
  readonly holder: PeerId
  readonly follower: boolean
}

interface RescueRequest {
  readonly token: number
  readonly acceptLoss: boolean
}

type State =
  | { readonly kind: 'idle' }
  | { readonly kind: 'asking'; readonly request: RescueRequest; readonly answers: Map<PeerId, SurveyReply> }
  | {
      readonly kind: 'reading'
      readonly request: RescueRequest
      readonly answers: ReadonlyMap<PeerId, SurveyReply>
      readonly account: RescueAccount
      /** First the registry, then the journals. */
      readonly reading: LogReading | JournalSearch
    }
  | {
      readonly kind: 'writing'
      readonly request: RescueRequest
      readonly account: RescueAccount
      readonly table: RegistryTable
      readonly next: NextLog
    }
  | {
      readonly kind: 'storing'
      readonly request: RescueRequest
      readonly account: RescueAccount
      readonly log: LogKey
    }

export interface RescueDelegate {
  /** This peer continues as a new boot, because no boot survives a rescue. */
  fence(): void
  chooseReplicas(table: RegistryTable, avoid: ReadonlySet<StoreId>): readonly Replica[]
  /** The head had its majority a moment ago, and its process has not ended since. */
  hearsHead(): boolean
  holds(log: LogKey, term: number, then: () => void): void
  chosen(log: ChosenLog, length: number): void
}

export class Rescue {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #follower: Follower
  readonly #logs: KeptLogs
  readonly #delegate: RescueDelegate
  #state: State = { kind: 'idle' }
  #since = 0
  #askedAt = 0
  #id = 0
  /** The greatest length offered for the pointer's log. A peer with more missed the survey [follow-own-history]. */
  #longest = 0
  readonly #slow = new Set<StoreId>()
  /** Copies that turned out to be incomplete, by holder and log [rescue-from-complete-copy]. */
  readonly #parts = new Set<string>()

  constructor(
    env: Env,
    parts: { pointers: PointerStore; follower: Follower; logs: KeptLogs },
    delegate: RescueDelegate,
  ) {
    this.#env = env
    this.#pointers = parts.pointers
    this.#follower = parts.follower
    this.#logs = parts.logs
    this.#delegate = delegate
  }

  get active(): boolean {
    return this.#state.kind !== 'idle'
  }

  /** Without `acceptLoss`, only finds out what a rescue would do. */
  begin(request: RescueRequest): void {
    if (this.active)
      return this.#answer(request, {
        ok: false,
        why: 'busy',
        detail: 'this peer is already carrying out a rescue. Wait for its end',
      })
    if (!this.#pointers.current)
      return this.#answer(request, {
        ok: false,
        why: 'nothing-found',
        detail: 'this peer has never been in a mesh, so there is nothing to rescue',
      })
    // Such a store would never acknowledge the new log [copied-store-needs-all].
    if (this.#env.copied === 'torn')
      return this.#answer(request, {
        ok: false,
        why: 'failed',
        detail:
          'this data directory was copied from a peer that was running or had crashed. If the original will never run again, start this peer with moved: true (--moved), and run the rescue again',
      })
    this.#id++
    this.#slow.clear()
    this.#parts.clear()
    this.#become({ kind: 'asking', request, answers: new Map() })
    this.#ask()
  }

  /** A newer term is known: either this rescue's own, or another peer's. */
  reset(): void {
    const state = this.#state
    if (state.kind === 'idle') return
    if (state.kind === 'storing' && this.#pointers.current?.key === state.log) {
      this.#state = { kind: 'idle' }
      return this.#answer(state.request, { ok: true, done: true, account: state.account }) // [rescue-done-when-synced]
    }
    this.#refuse('not-needed', 'the registry has a new head')
  }

  /** Answers another peer that considers a rescue. */
  survey(from: PeerId, { id }: RegistryMessage & { kind: 'survey' }): void {
    const pointer = this.#pointers.current
    this.#env.send(from, {
      kind: 'surveyed',
      id,
      store: this.#env.store,
      term: pointer?.term ?? -1,
      hearsHead: this.#delegate.hearsHead(),
      rescuing: this.#state.kind !== 'idle' && this.#state.request.acceptLoss,
      damaged: this.#isDamaged(),
      copies: this.#stored(),
      journals: this.#journals(),
    })
  }

  surveyed(from: PeerId, message: RegistryMessage & { kind: 'surveyed' }): void {
    if (this.#state.kind === 'asking' && message.id === this.#id)
      this.#state.answers.set(from, { ...message, at: this.#env.now })
  }

  handle(from: PeerId, message: LogMessage): void {
    const state = this.#state
    if (state.kind === 'reading' && message.kind === 'fetched') state.reading.handle(from, message)
    else if (state.kind === 'writing' && message.log === state.next.key) state.next.handle(message)
  }

  reconnected(peer: PeerId): void {
    if (this.#state.kind === 'writing') this.#state.next.reconnected(peer)
  }

  tick(): void {
    const { now, settings } = this.#env
    const state = this.#state
    if (state.kind === 'idle' || state.kind === 'storing') return
    const late = now - this.#since >= settings.stepTimeoutMs
    const due = now - this.#askedAt >= settings.resendMs
    if (state.kind === 'asking') {
      const isInTime = now - this.#since < 2 * settings.stepTimeoutMs
      const waits = isInTime && [...state.answers.values()].some((answer) => this.#isOldNews(answer))
      if (late && !waits) this.#decide(state)
      else if (due) this.#ask()
    } else if (state.kind === 'reading') {
      if (late)
        this.#refuse('failed', `${state.reading.holder} stopped sending its replica. Run the rescue again`)
      else if (due) {
        this.#askedAt = now
        state.reading.ask()
      }
    } else if (late) this.#writeAgain(state, state.next.missing())
    else state.next.tick()
  }

  #become(state: State): void {
    this.#state = state
    this.#since = this.#env.now
    this.#askedAt = this.#env.now
  }

  #ask(): void {
    this.#askedAt = this.#env.now
    for (const peer of this.#env.connected.keys()) this.#env.send(peer, { kind: 'survey', id: this.#id })
  }

  /** The reply may refer to a heartbeat from before the survey, so the head may be gone. */
  #isOldNews({ hearsHead, at }: SurveyReply): boolean {
    return hearsHead && at - this.#since < this.#env.settings.headTimeoutMs
  }

  /** All peers have had time to answer. */
  #decide(state: State & { kind: 'asking' }): void {
    const refusal = this.#refusal(state, this.#pointers.current!)
    if (refusal) return this.#refuse(refusal.why, refusal.detail)
    this.#choose(state)
  }

  #choose({ request, answers }: State & { kind: 'asking' | 'reading' }): void {
    const pointer = this.#pointers.current!
    const found = this.#best(answers)
    if (!found)
      return this.#refuse(
        'nothing-found',
        'no connected peer has a readable replica of the registry. Start the peers that kept it, or make a new mesh from a backup with "mesh restore"',
      )
    const offered = [found, ...this.#stored(), ...[...answers.values()].flatMap(({ copies }) => copies)]
    this.#longest = Math.max(0, ...offered.map(({ log, length }) => (log === pointer.key ? length : 0)))
    const present = this.#present(answers, pointer)
    const account: RescueAccount = {
      term: found.term,
      records: found.length,
      holder: found.holder,
      replicas: pointer.replicas.map(({ peer }) => peer),
      missing: pointer.replicas.filter(({ store }) => !present.has(store)).map(({ peer }) => peer),
    }
    if (request.acceptLoss) return this.#read(request, answers, account, found)
    this.#answer(request, { ok: true, done: false, account })
    this.#state = { kind: 'idle' }
  }

  /** [no-rescue-with-majority], [one-rescue-at-a-time]. */
  #refusal(
    { answers }: State & { kind: 'asking' },
    pointer: Pointer,
  ): { why: 'not-needed' | 'busy'; detail: string } | undefined {
    const { self } = this.#env
    const ahead = [...answers].find(([, { term }]) => term > pointer.term)?.[0]
    if (ahead)
      return {
        why: 'not-needed',
        detail: `${ahead} knows of a newer head. Run "mesh status" in a moment`,
      }
    const hearing = [...answers].filter(([, { hearsHead }]) => hearsHead)
    const hears = this.#delegate.hearsHead()
      ? self
      : hearing.find(([, answer]) => !this.#isOldNews(answer))?.[0]
    const silent = hearing[0]?.[0]
    if (!hears && silent)
      return {
        why: 'busy',
        detail: `${silent} heard the head a few seconds ago, and has not answered since. Try again in a few seconds`,
      }
    if (hears)
      return {
        why: 'not-needed',
        detail: `${hears} hears the head, so the registry has its majority and needs no rescue`,
      }
    const present = this.#present(answers, pointer)
    if (present.size >= majority(pointer.replicas.length))
      return {
        why: 'not-needed',
        detail: `${present.size} of the registry's ${pointer.replicas.length} replicas are here, which is a majority. They will continue by themselves`,
      }
    const other = [...answers].find(([peer, { rescuing }]) => rescuing && compareIds(peer, self) < 0)?.[0]
    return other && { why: 'busy', detail: `${other} is already carrying out a rescue. One is enough` }
  }

  /** The replicas that can take part in a new term. A damaged copy would be repaired by now if another one had its blocks. */
  #present(answers: ReadonlyMap<PeerId, SurveyReply>, pointer: Pointer): ReadonlySet<StoreId> {
    const all = [{ store: this.#env.store, damaged: this.#isDamaged() }, ...answers.values()]
    const here = new Set(all.flatMap(({ store, damaged }) => (damaged ? [] : store)))
    return new Set(pointer.replicas.flatMap(({ store }) => (here.has(store) ? store : [])))
  }

  #isDamaged(): boolean {
    const key = this.#pointers.current?.key
    const log = key && this.#logs.get(key)
    return log !== undefined && soundLength(log) < formerLength(log)
  }

  /** The longest copy of the newest term. A log that only a candidate wrote also has everything that was committed before it. */
  #best(answers: ReadonlyMap<PeerId, SurveyReply>): HeldRegistryCopy | undefined {
    const { self } = this.#env
    const pointer = this.#pointers.current!
    const own: HeldRegistryCopy[] = this.#stored().map((copy) => ({ ...copy, holder: self, follower: false }))
    const { applied } = this.#follower
    if (this.#follower.stateTerm === pointer.term)
      own.push({ log: pointer.key, term: pointer.term, length: applied, holder: self, follower: true })
    const others = [...answers].flatMap(([holder, { copies }]) =>
      copies.map((copy) => ({ ...copy, holder, follower: false })),
    )
    const newer = (a: HeldRegistryCopy, b: HeldRegistryCopy) => a.term - b.term || a.length - b.length
    const counts = ({ holder, log, term }: HeldRegistryCopy) =>
      (term !== pointer.term || log === pointer.key) && !this.#parts.has(`${holder} ${log}`) // [rescue-from-complete-copy]
    return [...own, ...others]
      .filter(counts)
      .reduce<HeldRegistryCopy | undefined>(
        (best, copy) => (best && newer(best, copy) >= 0 ? best : copy),
        undefined,
      )
  }

  /** Registry logs with blocks in this store. */
  #stored(): readonly RegistryCopy[] {
    return this.#logs
      .held()
      .filter(
        (log) => log.hardState.class === 'registry' && log.hardState.ordinal >= 0 && soundLength(log) > 0,
      )
      .map((log) => ({ log: log.hardState.key, term: log.hardState.ordinal, length: soundLength(log) }))
  }

  #journals(): readonly JournalCopy[] {
    return this.#logs
      .held()
      .filter(
        (log) => log.hardState.class !== 'registry' && log.hardState.ordinal > 0 && soundLength(log) > 0,
      )
      .map((log) => ({ log: log.hardState.key, ordinal: log.hardState.ordinal, length: soundLength(log) }))
  }

  #read(
    request: RescueRequest,
    answers: ReadonlyMap<PeerId, SurveyReply>,
    account: RescueAccount,
    { log, length, holder, follower }: HeldRegistryCopy,
  ): void {
    const failed = () => {
      this.#parts.add(`${holder} ${log}`) // [rescue-from-complete-copy]
      const state = this.#state
      if (state.kind === 'reading') this.#choose(state)
    }
    const done = (blocks: readonly Uint8Array[]) => {
      const table = this.#follower.replay(log, blocks)
      return table ? this.#search(request, answers, account, table) : failed()
    }
    if (follower) return done(this.#follower.blocks)
    const reading = new LogReading(this.#env, {
      log,
      length,
      known: [],
      holder,
      id: this.#id,
      progressed: () => {
        this.#since = this.#env.now
      },
      done,
      failed,
    })
    this.#become({ kind: 'reading', request, answers, account, reading })
  }

  #search(
    request: RescueRequest,
    answers: ReadonlyMap<PeerId, SurveyReply>,
    account: RescueAccount,
    table: RegistryTable,
  ): void {
    const own = { peer: this.#env.self, store: this.#env.store, journals: this.#journals() }
    const reading = new JournalSearch(this.#env, {
      registry: table,
      disks: [own, ...[...answers].map(([peer, { store, journals }]) => ({ peer, store, journals }))],
      id: this.#id,
      progressed: () => {
        this.#since = this.#env.now
      },
      done: (found) => this.#rescue(request, account, table, found),
    })
    this.#become({ kind: 'reading', request, answers, account, reading })
    reading.next()
  }

  #rescue(
    request: RescueRequest,
    account: RescueAccount,
    table: RegistryTable,
    found: readonly FoundJournal[],
  ): void {
    const env = this.#env
    const pointer = this.#pointers.current!
    const cause = `the registry lost the majority of its replicas. It was rescued from the replica on ${account.holder}, up to record ${account.records} of term ${account.term}. Later changes are lost, unless a remaining journal has them`
    env.event({ kind: 'warning', code: 'RESCUE', text: cause })
    addFoundJournals(table, found, env.boot) // this boot ends now
    this.#delegate.fence()
    rescueRegistry(table, { generation: this.#generation(pointer), boot: env.boot, at: env.wall, cause })
    this.#write(request, account, table)
  }

  #generation(pointer: Pointer): number {
    return pointer.rescues.length + 1
  }

  #write(request: RescueRequest, account: RescueAccount, table: RegistryTable): void {
    const pointer = this.#pointers.current!
    const again = (slow: readonly StoreId[]) => {
      const state = this.#state
      if (state.kind === 'writing') this.#writeAgain(state, slow)
    }
    const next = new NextLog(this.#env, {
      table,
      term: firstOf(this.#generation(pointer)),
      replicas: this.#delegate.chooseReplicas(table, this.#slow),
      parent: null,
      lineage: lineageAfter(this.#env.door, pointer, this.#longest),
      holds: (log, term, then) => this.#delegate.holds(log, term, then),
      ready: (successor, length) => this.#done(request, account, successor, length),
      failed: again,
    })
    this.#become({ kind: 'writing', request, account, table, next })
  }

  /** Leaves out replicas that do not answer. This peer's own store always answers. */
  #writeAgain(
    { request, account, table, next }: State & { kind: 'writing' },
    slow: readonly StoreId[],
  ): void {
    next.stop()
    for (const store of slow) if (store !== this.#env.store) this.#slow.add(store)
    this.#write(request, account, table)
  }

  #done(request: RescueRequest, account: RescueAccount, successor: Successor, length: number): void {
    const { meshId, rescues } = this.#pointers.current!
    this.#become({ kind: 'storing', request, account, log: successor.key })
    this.#delegate.chosen({ ...successor, meshId, rescues: [...rescues, successor.key] }, length)
  }

  #refuse(why: 'not-needed' | 'busy' | 'nothing-found' | 'failed', detail: string): void {
    const state = this.#state
    if (state.kind === 'idle') return
    if (state.kind === 'reading') state.reading.stop()
    else if (state.kind === 'writing') state.next.stop()
    this.#state = { kind: 'idle' }
    this.#answer(state.request, { ok: false, why, detail })
  }

  #answer({ token }: RescueRequest, result: RescueResult): void {
    this.#env.emit({ type: 'rescued', token, result })
  }
}
