// The log of one actor at its home. When it is first needed, it is restored from its sources or from the place where it
// was passivated, or begun with the state from the constructor.
//
//  H1 The state comes from the actor's sources, or from its constructor if nothing was ever written. If a source cannot
//     be read, the actor waits for it, and never skips it.

import { isError } from '../../../checkpoint/realms.ts'
import { ActorLog, type Position } from '../../../checkpoint/records/actor-log.ts'
import { Agenda } from '../../../checkpoint/records/agenda.ts'
import { CallTable } from '../../../checkpoint/records/call-table.ts'
import type { Replayed, StoredState } from '../../../checkpoint/records/replay.ts'
import { invariant } from '../../../mesh/invariant.ts'
import type { ActorEntry, ShardMember } from '../../../mesh/registry/types.ts'
import { Backoff, sleep } from '../../timing.ts'
import { SourceUnreachable } from '../journal/journal-reader.ts'
import type { JournalSide } from '../journal/journal-writer.ts'
import type { Passive } from '../journal/passive.ts'
import { type Newest, type RestoredFrom, readBack, restore } from '../journal/restore.ts'
import { cipherFor, initOf } from '../messages/encryption.ts'
import type { Jobs } from './jobs.ts'
import type { HomeServices } from './services.ts'

/** Pauses between attempts to read a source: a missing peer returns in seconds, or not for a long time. */
const RETRY_FIRST_MS = 50
const RETRY_MOST_MS = 5000

export interface ActivationLogInit {
  readonly entry: ActorEntry
  readonly services: HomeServices
  /** What was kept of it when it was passivated here. */
  readonly passive: Passive | undefined
  /** Looks for its newest records in the sources that its group has by then. Undefined for a member that is being born. */
  readonly find: (() => Promise<Newest | undefined>) | undefined
  readonly jobs: Pick<Jobs, 'report'>
  /** Throws if the actor has ended here. */
  readonly check: () => void
}

/** How far an actor's records are acknowledged. */
export interface Saved {
  readonly durable: number
  /** Records beyond that. */
  readonly unsaved: number
}

export class ActivationLog {
  readonly #init: ActivationLogInit
  #restoring: Promise<(Replayed & Partial<RestoredFrom>) | undefined> | undefined
  #recovered: Pick<RestoredFrom, 'sequence' | 'source' | 'endsWithCall' | 'kind'> | undefined
  #log: ActorLog | undefined
  /** It is a copy whose state came too late, and must not begin any more (first-state N2). */
  isGivenUp = false

  constructor(init: ActivationLogInit) {
    this.#init = init
  }

  /** Undefined if it is not in memory, or nothing was ever written. */
  get now(): ActorLog | undefined {
    return this.#log
  }
  get position(): Position | undefined {
    return this.#log?.position ?? this.#init.passive
  }
  /** Undefined if it is not in memory. */
  get saved(): Saved | undefined {
    const log = this.#log
    return log && { durable: log.durable, unsaved: log.sequence - log.durable }
  }
  /** It was restored from another home, where its last record was a call. False once it has served here. */
  get endedWithCall(): boolean {
    return this.#recovered?.endsWithCall === true
  }
  /** It was awake at a former home, which did not release it. False once it has served here. */
  get wasLost(): boolean {
    return this.#recovered !== undefined && this.#recovered.kind !== 'release'
  }

  /** The encoded arguments of its constructor. */
  get init(): Uint8Array {
    return this.#log?.init ?? initOf(this.#init.entry, this.#init.services.cipher)
  }

  /** What an entry of its own would need to say. */
  get details(): Pick<ShardMember, 'init' | 'version'> {
    const { entry, find } = this.#init
    const log = this.#log
    // A first record that is not acknowledged may be lost, and the arguments with it.
    const isNew = find === undefined && log?.position === undefined
    return { ...(log && { version: log.version }), ...(isNew && { init: entry.init }) }
  }

  get side(): JournalSide {
    return this.#init.services.journals.side(this.#init.entry.options.class)
  }

  /** Restores the log if it is not in memory. Resolves with undefined if nothing was ever written. */
  async load(): Promise<ActorLog | undefined> {
    if (this.#log !== undefined) return this.#log
    this.#restoring ??= this.#restore()
    const restored = await this.#restoring
    this.#init.check()
    if (restored === undefined || this.#log !== undefined) return this.#log
    this.#restoring = undefined
    const { sequence, source, endsWithCall, kind, wakeAt } = restored
    if (source !== undefined && wakeAt === undefined)
      this.#recovered = { sequence, source, endsWithCall, kind }
    this.#log = this.#make(restored)
    return this.#log
  }

  /** The same, but an actor that is known to sleep is not read. */
  async loadIfAwake(): Promise<ActorLog | undefined> {
    const { passive, find } = this.#init
    if (this.#log !== undefined || passive !== undefined) return this.#log
    const newest = await find?.().catch(() => undefined)
    return newest?.wakeAt === undefined ? this.load() : this.#log
  }

  /** Resolves when all records so far are acknowledged, also those that were put off, or when the actor ends here. */
  async written(): Promise<void> {
    await this.#log?.whenDurable(this.#log.sequence).catch(() => {})
  }

  /** Makes a log for a first state of about that size. It counts only after `begin`. */
  fresh(first: StoredState, bytes: number): ActorLog {
    const tables = { calls: new CallTable(), agenda: new Agenda() }
    const { init } = this
    return this.#make({ ...first, ...tables, sequence: 0, bytes, init: init.length > 0 ? init : undefined })
  }

  /** Writes the first record. From then on, every start continues from it. */
  begin(log: ActorLog): void {
    const isNew = this.#log === undefined && this.position === undefined
    invariant(isNew, 'an actor with a record never begins anew', this.#init.services.mesh)
    this.#log = log
    this.#restoring = undefined
    void log.writeSnapshot().catch(() => {})
    this.#init.services.members.born(this.#init.entry, log)
  }

  /** Where the state was restored from. Returned once; undefined if it was here all the time. */
  takeRecovered(): Pick<RestoredFrom, 'sequence' | 'source'> | undefined {
    const recovered = this.#recovered
    this.#recovered = undefined
    return recovered
  }

  #make({
    state,
    version,
    fields,
    calls,
    agenda,
    sequence,
    unrecorded,
    keys,
    bytes,
    init,
    wakeAt,
  }: Omit<Replayed, 'kind' | 'endsWithCall'>): ActorLog {
    const { entry, passive, services } = this.#init
    const { isGone, makeRef } = services
    calls.forget(isGone)
    unrecorded?.forget(isGone)
    return new ActorLog({
      life: { actor: entry.key, incarnation: entry.incarnation, epoch: entry.epoch },
      state,
      version,
      fields,
      calls,
      agenda,
      keys,
      init,
      wakeAt,
      ...(unrecorded === undefined ? {} : { unrecorded }),
      sequence,
      bytes,
      peer: services.mesh,
      slicing: services.slicing,
      ...(passive === undefined ? {} : { snapshot: passive }),
      isGone,
      makeRef,
      cipher: cipherFor(entry, services.cipher),
      mark: this.side.mark,
      onChange: services.onChange,
    })
  }

  async #restore(): Promise<(Replayed & Partial<RestoredFrom>) | undefined> {
    const backoff = new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
    const { entry, passive, services, jobs, check } = this.#init
    if (entry.sources.length > 0) services.journals.prepare(entry.options.class)
    let last = ''
    for (;;) {
      check()
      try {
        const cipher = cipherFor(entry, services.cipher)
        if (passive !== undefined) return await readBack(services, entry, passive, cipher)
        return await restore(services, entry, await this.#init.find?.(), cipher)
      } catch (error) {
        const problem = isError(error) ? error.message : String(error)
        jobs.report(problem) // H1
        // Logged even if nobody waits: an absent peer can return, but an unreadable record does not repair itself.
        if (!(error instanceof SourceUnreachable) && problem !== last) {
          check() // A peer that ends closes its store, which is no reason for a warning.
          services.warn(entry, 'reading back an actor failed; it waits', error)
        }
        last = problem
      }
      await sleep(services.clock, backoff.next())
    }
  }
}
