// What a role inside the core may do: send, use the store, and emit events. There is one Env per core, and `now` is set
// at each step. A store operation takes a continuation for its result, which remembers what it was issued under and
// checks that [fence-late-messages].
//
// - [fence-late-messages] A late message or result is checked against the log, boot and epoch that it was issued under.
// - [safe-without-clocks] No safety decision depends on a clock. Time only decides when work begins.

import type { Door } from './door.ts'
import type { Effect, MeshEvent, StoreEffect, StoreResults } from './effect.ts'
import { type BootId, type LogKey, machineOf, type PeerId, type StoreId } from './ids.ts'
import { LargeMessages } from './large-messages.ts'
import type { Copied, HardStatePatch, LogHardState, RecordedLife } from './log-types.ts'
import type { MeshMessage } from './messages.ts'
import { HOSTS, isAmong } from './registry/roles.ts'
import type { EncodedRegistry, OldRules } from './registry/state.ts'
import { type PeerOpinions, Relays } from './relays.ts'
import type { MeshSettings } from './settings.ts'
import { TransferLags } from './transfer-lags.ts'
import { NEWEST_VERSION } from './versions.ts'

/** Making or verifying this many proofs blocks the event loop for some milliseconds, however small the blocks are. */
const MOST_PROOFS = 256

/** Encoding of registry blocks: injected, so that mesh/ imports no codec. Decoding may throw on foreign bytes. */
export interface Codec {
  encode(value: unknown): Uint8Array
  decode(bytes: Uint8Array): unknown
  /** The rules for a log that begins with this snapshot, if an earlier release has written it. */
  oldRulesOf?(snapshot: EncodedRegistry): OldRules | undefined
  /** Why a peer would refuse this issued command from the wire; undefined if it would not. */
  whyUnreadable(issued: unknown): string | undefined
  /** The distinct actors and epochs with records in these journal blocks. Only a rescue uses this. */
  livesIn(blocks: readonly Uint8Array[]): readonly RecordedLife[]
}

export interface Random {
  /** 128 random bits in hex. */
  id(): string
  /** Uniform in [0, 1). */
  number(): number
}

export class Env {
  now = 0
  /** Wall-clock milliseconds of this step, corrected if the machine's clock is wrong. For reports and invites. */
  wall = 0
  boot: BootId
  store: StoreId
  /** How this store was copied, until the registry has admitted it [copied-store-needs-all]. */
  copied: Copied | undefined
  /** The operator says that this disk is a copy, and that its original will never run again. */
  readonly moved: boolean
  readonly self: PeerId
  /** The newest mesh version that this peer works at. */
  readonly newestVersion: number
  readonly settings: MeshSettings
  readonly codec: Codec
  readonly random: Random
  /** Reads the hybrid logical clock, which is injected like the randomness. */
  readonly stamp: () => number
  readonly door: Door
  /** Machines with an open stream, and the boot at its other end. An attached process has the streams of its holder. */
  readonly connected = new Map<PeerId, BootId>()
  /** The processes that are attached to this peer. */
  readonly attached = new Set<PeerId>()
  readonly relays: Relays
  readonly transferLags = new TransferLags(this)
  readonly large = new LargeMessages(this)
  /** Counts the syncs and the changes of the hard state. */
  writes = 0
  #effects: Effect[] = []
  /** Messages to this very peer: handled in the same step, after the handler that sent them. */
  #local: MeshMessage[] = []
  #pending = new Map<number, (result: never) => void>()
  #nextOp = 1

  constructor(init: {
    self: PeerId
    boot: BootId
    store: StoreId
    copied?: Copied | undefined
    moved?: boolean | undefined
    newestVersion?: number | undefined
    settings: MeshSettings
    codec: Codec
    random: Random
    stamp: () => number
    door: Door
    opinions: PeerOpinions
  }) {
    this.self = init.self
    this.boot = init.boot
    this.store = init.store
    this.copied = init.copied
    this.moved = init.moved === true
    this.newestVersion = init.newestVersion ?? NEWEST_VERSION
    this.settings = init.settings
    this.codec = init.codec
    this.random = init.random
    this.stamp = init.stamp
    this.door = init.door
    this.relays = new Relays(this, init.opinions)
  }

  /** Marks every vote of a store that may have forgotten its promises. */
  get hearsay(): { readonly copied?: true } {
    return this.copied ? { copied: true } : {}
  }

  /** The peer's role lets it host. Only such peers become head, pass the registry on, and relay. */
  isHost(peer: PeerId): boolean {
    return isAmong(this.door.roleOf(peer), HOSTS)
  }

  emit(effect: Effect): void {
    this.#effects.push(effect)
  }

  event(event: MeshEvent): void {
    this.#effects.push({ type: 'event', event })
  }

  send(to: PeerId, message: MeshMessage): void {
    this.trySend(to, message)
  }

  /** False if there is no way to the peer. True does not promise that the message arrives. */
  trySend(to: PeerId, message: MeshMessage): boolean {
    if (to === this.self) {
      this.#local.push(message)
      return true
    }
    const sending = this.relays.sending(to, message)
    if (sending) this.#effects.push({ type: 'send', ...sending })
    return sending !== undefined
  }

  /** There is a direct link. Peers without one get no new tasks. */
  reaches(peer: PeerId): boolean {
    return machineOf(peer) === this.self || this.connected.has(machineOf(peer))
  }

  createLog(then: (key: LogKey) => void): void {
    this.#operation<'createLog'>((op) => ({ type: 'createLog', op }), then)
  }
  append(log: LogKey, block: Uint8Array, then: (result: StoreResults['append']) => void): void {
    this.#operation<'append'>((op) => ({ type: 'append', op, log, block }), then)
  }
  /** `overwrites`: the blocks that the store has are written anew, too [repair-in-place]. */
  ingest(
    log: LogKey,
    proofs: readonly Uint8Array[],
    then: (length: number | null) => void,
    overwrites = false,
  ): void {
    this.#operation<'ingest'>((op) => ({ type: 'ingest', op, log, proofs, overwrites }), then)
  }
  prove(log: LogKey, from: number, upTo: number, then: (proofs: readonly Uint8Array[]) => void): void {
    const maxBytes = this.settings.catchUpBytes
    const to = Math.min(upTo, from + MOST_PROOFS)
    this.#operation<'prove'>((op) => ({ type: 'prove', op, log, from, to, maxBytes }), then)
  }
  read(log: LogKey, from: number, to: number, then: (blocks: readonly Uint8Array[]) => void): void {
    this.#operation<'read'>((op) => ({ type: 'read', op, log, from, to }), then)
  }
  verify(log: LogKey, proofs: readonly Uint8Array[], then: (blocks: StoreResults['verify']) => void): void {
    this.#operation<'verify'>((op) => ({ type: 'verify', op, log, proofs }), then)
  }
  hash(log: LogKey, length: number, then: (hash: string) => void): void {
    this.#operation<'hash'>((op) => ({ type: 'hash', op, log, length }), then)
  }
  sync(then: () => void): void {
    this.writes++
    this.#operation<'sync'>((op) => ({ type: 'sync', op }), then)
  }
  persist(patch: HardStatePatch, then: () => void): void {
    this.writes++
    this.#operation<'persist'>((op) => ({ type: 'persist', op, patch }), then)
  }
  drop(log: LogKey, then: () => void = () => {}): void {
    this.#operation<'drop'>((op) => ({ type: 'drop', op, log }), then)
  }
  dropRetired(retired: LogHardState, then: () => void): void {
    this.#operation<'drop'>((op) => ({ type: 'drop', op, log: retired.key, retired }), then)
  }

  #operation<Type extends keyof StoreResults>(
    make: (op: number) => StoreEffect & { type: Type },
    then: (result: StoreResults[Type]) => void,
  ): void {
    const op = this.#nextOp++
    this.#pending.set(op, then as (result: never) => void)
    this.#effects.push(make(op))
  }

  /** Runs the continuation of a completed store operation. */
  completed(op: number, result: StoreResults[keyof StoreResults]): void {
    const then = this.#pending.get(op)
    this.#pending.delete(op)
    then?.(result as never)
  }

  /** The operation can never complete, so its continuation never runs. A missing answer counts for nothing. */
  voided(op: number): void {
    this.#pending.delete(op)
  }

  takeLocal(): MeshMessage | undefined {
    return this.#local.shift()
  }

  takeEffects(): Effect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }
}
