// Reads of a slightly old state. This peer answers them from a copy of the actor's state, if the actor's host has
// recently confirmed it.
//
//  D1 A copy is as old as the request for it, by this peer's monotonic clock. The host answers with its newest
//     acknowledged record, after a majority of its journal's keepers has confirmed, in a round that began later, that
//     it was not replaced. So the copy has everything that was acknowledged before the request.
//  D2 A copy has only acknowledged changes (guarantees R10): it is the state as of exactly that record.
//  D3 The age is checked when the answer is ready, because the method may be slow, or the process may have been frozen.
//  D4 Reads never go back in time: a copy is not used if it is older than an answer that this peer has received or
//     given.
//
// All other reads are ordinary calls.

import { decodeUser } from '../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { replay, type StoredState } from '../../checkpoint/records/replay.ts'
import { type ActorKey, peerOfBoot } from '../../mesh/ids.ts'
import type { ActorEntry } from '../../mesh/registry/types.ts'
import type { ActorContext, AnyActor } from '../api/actor.ts'
import type { CallOptions } from '../api/call-options.ts'
import { BadInputError } from '../api/errors.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { within } from '../timing.ts'
import { decodeInit } from './activation/system-calls.ts'
import { about, passedOn } from './call/call-errors.ts'
import { Cancellation } from './call/cancellation.ts'
import { CallScope, currentScope } from './call/scope.ts'
import type { Target } from './call/target.ts'
import { encodeArguments } from './call/target.ts'
import { Draft } from './execute/draft.ts'
import type { WatchRun } from './execute/executor.ts'
import { makeInstance } from './execute/instance.ts'
import { explain, refuseChange } from './execute/method-errors.ts'
import { withNewFields } from './execute/migration.ts'
import type { JournalReader } from './journal/journal-reader.ts'
import type { Newest } from './messages/journal-frames.ts'
import { fromFrame, toFrame } from './messages/remote-error.ts'
import type { TypeInfo } from './type/type-info.ts'

/** The number of states kept here. The least recently read one is dropped. */
const MAX_COPIES = 200
/** Time limit for the host's answer. The ordinary call that follows has its own limit. */
const REFRESH_MS = 1000
const MAX_LAG_MS = 3_600_000
const METHOD_MS = 30_000

interface Copy extends StoredState {
  /** When the host was asked for the copy (D1). */
  readonly asOf: number
  readonly newest: Newest
  readonly entry: ActorEntry
}

interface Known {
  copy: Copy | undefined
  /** Copies from before this time are not used (D4). */
  floor: number
  refreshing: Promise<void> | undefined
}

export type Life = Pick<ActorEntry, 'key' | 'incarnation' | 'epoch'>

export interface BoundedReadsInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly reader: JournalReader
  readonly watchRun?: WatchRun | undefined
  readonly makeRef: MakeRef
  /** The newest record of an actor that lives here, as its host reports it to other peers (D1). */
  readonly newest: (life: Life) => Promise<Newest | undefined>
  readonly context: (entry: ActorEntry) => ActorContext
  readonly strayed: (actor: ActorKey, error: unknown) => void
}

export class BoundedReads {
  readonly #init: BoundedReadsInit
  readonly #known = new Map<ActorKey, Known>()

  constructor(init: BoundedReadsInit) {
    this.#init = init
  }

  /** `ask` makes the call at the actor's host. */
  async read(
    target: Target,
    method: string,
    args: readonly unknown[],
    { reads, signal, receipt, durability }: CallOptions,
    ask: () => Promise<unknown>,
  ): Promise<unknown> {
    const maxLagMs = checkLag(reads?.maxLagMs)
    const { info, key } = target
    if (info?.methods.has(method) && !info.readOnly.has(method))
      throw new BadInputError(
        `${info.name}.${method} can't be called with maxLagMs, because it is not listed in ${info.name}.options.readOnly`,
      )
    // A method that runs again must read the same state. And only the host can issue a receipt.
    const isPlain = currentScope() === undefined && receipt !== true && durability === undefined
    if (info?.methods.has(method) !== true || !isPlain || signal?.aborted || !canCopy(info)) return ask()
    const known = this.#knownOf(key)
    if (!this.#isFresh(known, maxLagMs)) await this.#refresh(key, known)
    else if (!this.#isFresh(known, maxLagMs / 2)) void this.#refresh(key, known)
    const { copy } = known
    // During an upgrade, the host may have another version of the class than this peer.
    if (copy?.version === info.version && this.#isFresh(known, maxLagMs)) {
      const answer = await this.#run(info, copy, method, encodeArguments(args, `${key}.${method}`))
      if (this.#isFresh({ copy, floor: known.floor }, maxLagMs)) return answer() // D3
    }
    return ask()
  }

  /** The actor answered a call from here. */
  answered(key: ActorKey): void {
    const known = this.#known.get(key)
    if (known !== undefined) known.floor = this.#init.clock.now() // D4
  }

  #knownOf(key: ActorKey): Known {
    const known = this.#known.get(key) ?? {
      copy: undefined,
      floor: Number.NEGATIVE_INFINITY,
      refreshing: undefined,
    }
    this.#known.delete(key)
    this.#known.set(key, known)
    const [oldest] = this.#known.keys()
    if (this.#known.size > MAX_COPIES) this.#known.delete(oldest!)
    return known
  }

  #isFresh({ copy, floor }: Pick<Known, 'copy' | 'floor'>, maxLagMs: number): boolean {
    if (copy === undefined || copy.asOf < floor) return false // D4
    return this.#init.clock.now() - copy.asOf <= maxLagMs
  }

  /** Asks the host for its newest record. Always resolves, and within {@link REFRESH_MS}. */
  #refresh(key: ActorKey, known: Known): Promise<void> {
    known.refreshing ??= this.#copyOf(key, known)
      .then(
        (copy) => {
          // An earlier question may be answered after a later one.
          if (copy !== undefined && copy.asOf >= (known.copy?.asOf ?? copy.asOf)) known.copy = copy
        },
        () => {},
      )
      .finally(() => {
        known.refreshing = undefined
      })
    return within(this.#init.clock, known.refreshing, REFRESH_MS, undefined)
  }

  async #copyOf(key: ActorKey, known: Known): Promise<Copy | undefined> {
    const { mesh, clock, reader, makeRef } = this.#init
    const entry = mesh.registry?.actors.get(key)
    if (entry?.home == null || entry.options.keyId !== undefined) return undefined
    const asOf = clock.now() // D1
    const newest = await this.#ask(entry, entry.home)
    if (newest === undefined) return undefined
    const { incarnation, epoch } = entry
    const { copy } = known
    const isSame =
      copy?.newest.sequence === newest.sequence &&
      copy.entry.epoch === epoch &&
      copy.entry.incarnation === incarnation
    if (isSame) return { ...copy, asOf }
    const life = { actor: key, incarnation, epoch }
    const source = { journal: newest.journal, length: newest.index + 1, epoch, order: 0 }
    const blocks = await reader.readUpTo(source, life, newest.sequence)
    const restored = replay(life, blocks, makeRef, undefined, newest.sequence) // D2
    if (restored?.sequence !== newest.sequence) return undefined
    const { state, version, fields } = restored
    return { asOf, newest, entry, state, version, fields }
  }

  async #ask(
    { key, incarnation, epoch }: ActorEntry,
    home: NonNullable<ActorEntry['home']>,
  ): Promise<Newest | undefined> {
    const { mesh, reader, newest } = this.#init
    if (home === mesh.boot) return newest({ key, incarnation, epoch })
    const answer = await reader.ask(peerOfBoot(home), { kind: 'newest', actor: key, incarnation, epoch })
    return answer.kind === 'newest' ? answer : undefined
  }

  /** Runs the method on the copy. Resolves with a function that returns its result, or throws its error. */
  async #run(info: TypeInfo, copy: Copy, method: string, args: Uint8Array): Promise<() => unknown> {
    const { makeRef, clock, context } = this.#init
    const strayed = (error: unknown): void => this.#init.strayed(copy.entry.key, error)
    let draft: Draft | undefined
    try {
      const init = decodeInit(copy.entry.init, makeRef).args
      const { actor, initial } = makeInstance(info, context(copy.entry), init, strayed)
      const { state } = withNewFields(copy, decodeUser(initial(), makeRef) as object)
      draft = new Draft(state)
      const run = {
        id: undefined,
        floors: { own: 0, all: 0 },
        chain: [copy.entry.key],
        deadline: clock.now() + METHOD_MS,
        cancellation: new Cancellation(),
        gate: () => Promise.resolve(),
        agenda: undefined,
      }
      const scope = new CallScope(run, actor, draft, strayed)
      try {
        const methods = actor as AnyActor & Record<string, (...args: unknown[]) => unknown>
        const given = decodeUser(args, makeRef) as unknown[]
        const returned = scope.run(() => methods[method]!(...given))
        const watched = this.#init.watchRun?.({ kind: 'read', method, scope: run }, returned)
        const result = draft.encodeResult(await (watched ?? returned))
        refuseChange(info, method, draft.finish(state))
        return () => decodeUser(result, makeRef)
      } finally {
        scope.open = false
      }
    } catch (error) {
      const frame = toFrame(passedOn(explain(info, method, error), copy.entry.key, method))
      draft?.discard() // comes last, because the error may contain a part of the state
      return () => {
        throw about(copy.entry.key, fromFrame(frame, makeRef))
      }
    }
  }
}

/**
 * Whether reads of a copy are the same as at the host. They are not if the class needs onActivate, has its own fields
 * or a thread, or answers calls before their changes are written.
 */
const canCopy = ({ hooks, ownState, isolation, methods, relaxed }: TypeInfo): boolean =>
  !hooks.has('onActivate') &&
  !ownState &&
  isolation === undefined &&
  [...methods].every((method) => relaxed(method) === undefined)

function checkLag(maxLagMs: unknown): number {
  if (typeof maxLagMs === 'number' && maxLagMs > 0 && maxLagMs <= MAX_LAG_MS) return maxLagMs
  throw new BadInputError(
    `reads.maxLagMs is ${maxLagMs}: give milliseconds above 0, at most ${MAX_LAG_MS} (an hour)`,
  )
}
