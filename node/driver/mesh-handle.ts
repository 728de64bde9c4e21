// The parts of the protocol that the actor runtime uses: the committed registry, commands, journals, the frames of
// calls, and requests to other peers. The driver (driver.ts) implements them.

import type { ShapeReader } from '../../checkpoint/shapes.ts'
import type { RequestKind, Service } from '../../mesh/grants.ts'
import type { ActorKey, BootId, LogKey, PeerId, StoreId } from '../../mesh/ids.ts'
import type { Stoppable } from '../../mesh/invariant.ts'
import { must } from '../../mesh/invariant.ts'
import type { Ancestor, JournalClass, LogHardState, Pointer } from '../../mesh/log-types.ts'
import type { Member } from '../../mesh/membership/types.ts'
import type { HostCandidate } from '../../mesh/placement/fit.ts'
import type { Role } from '../../mesh/registry/roles.ts'
import type { Command, CommandResult, RegistryState } from '../../mesh/registry/types.ts'
import type { MeshSettings } from '../../mesh/settings.ts'
import { MeshError } from '../api/errors.ts'
import type { Flow, ServiceFrame } from '../ports/ports.ts'
import type { Background } from '../scheduling/background.ts'
import type { HybridClock } from './hybrid-clock.ts'
import type { Quota } from './quota.ts'
import type { RetainedLogs } from './retained-logs.ts'

/** How another peer can be reached now: over a link, not at all, or through other peers, where frames may get lost. */
export type Reachability = 'link' | 'none' | 'forwarding'

export type ServiceListener = (from: PeerId, boot: BootId, body: unknown) => void

/** For a service with many frames. */
export interface Packing {
  /** Turns frequent bodies into bytes, which is also how the listener gets them. Returns undefined for other bodies. */
  readonly pack: (body: unknown) => Uint8Array | undefined
  /** Gets packed bodies of this peer back that have certainly reached nobody. */
  readonly unsent: (body: Uint8Array) => void
}

/** One kind of request between peers, with the readers that check what arrives. Both directions carry plain data. */
export interface RequestType<Body, Answer> {
  /** Its row in mesh/grants.ts says who may ask [closed-by-default]. */
  readonly kind: RequestKind
  readonly body: ShapeReader<Body>
  readonly answer: ShapeReader<Answer>
  /** Those that are asked in one turn cross to each other machine in one frame (requests.ts). */
  readonly goesToEachHost?: boolean
}

export const requestType = <Body, Answer>(
  kind: RequestKind,
  body: ShapeReader<Body>,
  answer: ShapeReader<Answer>,
): RequestType<Body, Answer> => ({ kind, body, answer })

/** A {@link requestType} that is often asked of all hosts at once. */
export const requestToEachHost: typeof requestType = (...args) => ({
  ...requestType(...args),
  goesToEachHost: true,
})

/** The key under which a node has its {@link MeshHandle}, for parts of the package that get the node from an app. */
export const MESH = Symbol.for('actor-mesh.mesh')

/** One open journal of this boot. */
export interface OpenJournal {
  readonly key: LogKey
  readonly class: JournalClass
  /**
   * Appends one block. Several can be on their way, and take effect in the order of the calls. Resolves with the
   * block's number when a majority of the replicas has it on disk. Rejects with {@link Fenced} if this boot lost
   * its journals; then nobody knows whether the block survives. Never settles if the journal was rolled and closed
   * without the block: its records must then be written again into the next journal.
   * `largeBytes` is the size of a large record that is being written meanwhile. The journal is not rolled for its size then.
   */
  append(block: Uint8Array, largeBytes?: number): Promise<number>
  /** Starts a confirmation round. Resolves when a majority of the replicas has said that the log is not sealed. */
  confirm(): Promise<void>
  /** True once the journal was rolled: then append to `journal(class)` again instead. */
  readonly rolled: boolean
}

export type OutgoingFrame = Pick<ServiceFrame, 'service' | 'body'> & {
  readonly flow?: Flow | undefined
  /** See `valuesAt` of ServiceFrame. */
  readonly hasValues?: boolean
}

export interface MeshHandle extends Stoppable {
  /** Why this peer has stopped by itself, such as a failed disk. */
  readonly failure: Error | undefined
  readonly self: PeerId
  /** The current boot; changes when this peer is fenced. */
  readonly boot: BootId
  /**
   * The committed registry, as far as this peer has applied it; undefined before the first record. A new object after
   * each change.
   */
  readonly registry: RegistryState | undefined
  /** Older releases must not read what this peer stores, although the registry's `version` may still be lower (mesh/version-mark.ts). */
  readonly markedVersion: number
  /** The newest log of the registry that this peer knows, with its replicas. */
  readonly pointer: Pointer | undefined
  /** All its ancestors, oldest first. */
  readonly ancestors: readonly Ancestor[]
  /** The committed blocks of that log, as far as they are applied here. */
  readonly registryBlocks: readonly Uint8Array[]
  /** The logs whose blocks this store has not deleted. */
  readonly logsOnDisk: readonly LogHardState[]
  /** `store` has never acknowledged more blocks of the log. Infinity unless that is this peer's store, and may vote on the log. */
  mostAcknowledged(log: LogKey, store: StoreId): number
  /** True once this boot is admitted in the registry. */
  readonly admitted: boolean
  /** This peer knows that it has no majority (majority-watch.ts). */
  readonly isCutOff: boolean
  /** Only an attached peer has this. While its holder does not answer, it returns a sentence that names the holder and the remedy. */
  readonly silentHolder?: (() => string | undefined) | undefined
  readonly settings: MeshSettings
  /** This peer's budget for work that no call waits for. */
  readonly background: Background
  readonly quota: Quota
  /** The logs that this peer has kept after their retirement. */
  readonly retained: RetainedLogs
  /** The mesh's time in wall-clock milliseconds. It follows a jump only after a while [follow-settled-time]. */
  settledWall(): number
  readonly stamps: HybridClock
  members(): readonly Member[]
  /** As far as this peer knows; undefined for a peer that does not belong. */
  roleOf(peer: PeerId): Role | undefined
  head(): PeerId | undefined
  /** Why the actor has no owner, in words; empty if it has one, or is about to get one. */
  whyNoOwner(actor: ActorKey): string
  /** Another peer that can run the actor and passes that test; undefined if there is none. */
  ownerWith(actor: ActorKey, isAble: (host: HostCandidate) => boolean): PeerId | undefined
  /**
   * Has the head commit a command, and retries under one ID through any number of heads. Rejects with MESH_UNAVAILABLE
   * after `timeoutMs`; the command may still take effect then.
   */
  command(command: Command, timeoutMs?: number): Promise<CommandResult>
  /** Resolves when this peer has applied everything that was committed before the call [quorum-read-meets-commit]. */
  catchUp(timeoutMs?: number): Promise<void>
  /** This boot's open journal of that class, opened on first use. Rejects with {@link Fenced} or MESH_UNAVAILABLE. */
  journal(wanted: JournalClass): Promise<OpenJournal>
  /** Has a journal of this boot continued in a new one, if possible. */
  roll(journal: LogKey): void

  /** While `by` copies journals, this peer, if it is the head, retires none for `ms`. 0 ends the hold. */
  keepJournals(by: string, ms: number): void

  /** Answers that request from now on. If `handler` throws, the asker gets the message. */
  answer<Body, Answer>(
    request: RequestType<Body, Answer>,
    handler: (body: Body, from: PeerId) => Answer | Promise<Answer>,
  ): void
  /**
   * Asks a peer once, which may be this one. Rejects with {@link SilentPeer}, or with an error whose message says why
   * the peer has no answer. Neither is meant for apps.
   */
  ask<Body, Answer>(
    peer: PeerId,
    request: RequestType<Body, Answer>,
    body: Body,
    timeoutMs: number,
  ): Promise<Answer>

  /**
   * Sends over the link, or through a peer in between. False: neither is possible now. True promises nothing. `isLate`:
   * the frame was sent before and not answered in time, so it takes both ways. Frames without a `flow` may overtake large ones.
   */
  sendService(to: PeerId, frame: OutgoingFrame, isLate?: boolean): boolean
  /** Hands waiting frames to the system now, and not at the end of this turn of the event loop. */
  flush(): void
  queued(to: PeerId): number
  /** What to add to the time-out for an answer of that peer, because a transfer is running (mesh/transfer-lags.ts). */
  lagMs(peer: PeerId): number
  onService(service: Service, listener: ServiceListener, packing?: Packing): void
  onRegistry(listener: (state: RegistryState) => void): void
  /** Asked before an actor of this host is moved only to even out the load. By default, every actor may move. */
  onSuggestedMove(mayMove: (actor: ActorKey) => boolean): void
  /** Unanswered frames to that peer may be lost. `forwarding` is reported again and again. */
  onWay(listener: (peer: PeerId, way: Reachability) => void): void
  /** {@link isCutOff} has become true. */
  onCutOff(listener: () => void): void
  /** This boot was fenced: drop every actor at once, and acknowledge nothing more. `boot` is the new one. */
  onFenced(listener: (old: BootId, boot: BootId) => void): void
  /** A journal was rolled: actors whose newest record is in `from` should be copied into the next journal in the background. */
  onRolled(listener: (from: LogKey) => void): void
  /** This store has sealed a journal, because the head recovers its writer. It may be reported again. */
  onSealed(listener: (journal: LogKey) => void): void
  /** Reports a bug that has halted one actor [bug-halts-one-actor]. */
  survived(error: unknown): void
}

/** This boot may not write any more. Nobody knows whether appends that were on their way survive. */
export class Fenced extends Error {
  override name = 'Fenced'
  constructor(boot: BootId) {
    super(`boot ${boot} was fenced, and its journals are sealed`)
  }
}

/** The peer is unreachable or has timed out, so further requests to it are pointless for now. */
export class SilentPeer extends Error {
  override name = 'SilentPeer'
  readonly isConnected: boolean
  constructor(isConnected: boolean) {
    super(isConnected ? 'does not answer' : 'is not connected')
    this.isConnected = isConnected
  }
}

/** For code that runs only after the first record of the registry has come, such as that of a host with a shard. */
export const registryOf = (mesh: Pick<MeshHandle, 'registry'>): RegistryState =>
  must(mesh.registry, 'the registry')

/** The refusal of a closed node. `failure`: as in {@link MeshHandle}. */
export const nodeClosed = (failure: Error | undefined): Error =>
  new MeshError(
    'MESH_UNAVAILABLE',
    failure
      ? `this node has stopped: ${failure.message}`
      : 'this node is closed: try again once a new one runs',
    { executed: 'no', ...(failure && { cause: failure }) },
  )
