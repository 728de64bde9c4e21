// What the holder of a data directory and the processes that are attached to it ask each other (ADR 0078).

import type { Referent } from '../../checkpoint/records/reference.ts'
import type { BootId } from '../../mesh/ids.ts'
import type { ActorClass } from '../api/actor.ts'
import type { CallOptions } from '../api/call-options.ts'
import type { Change, ChangesOptions } from '../api/indexes.ts'
import type { MeshNode, NodeEvents } from '../api/node.ts'
import type { WatchState } from '../api/watch.ts'
import type { HandedOnCall } from '../kernel/call/forwarded.ts'
import type { CallSession } from '../kernel/call/internal-options.ts'
import type { Target } from '../kernel/call/target.ts'
import type { ErrorFrame } from '../kernel/messages/remote-error.ts'
import type { Commit } from '../kernel/transaction/app-transactions.ts'
import type { HostPath, PathNews } from '../modules/connections/host-path.ts'
import type { PassEnd } from '../modules/queries/feed/change-feed.ts'
import type { Selection } from '../modules/queries/query-requests.ts'
import type { OperationName, ViewName } from '../ops/operations.ts'
import type { MessageBatch } from '../web/http/streams.ts'
import type { SuccessionCandidate } from './succession.ts'

/** Rises with each change here that an earlier release of actor-mesh would misread. */
export const VERSION = 4

export interface Hello {
  readonly version: number
  readonly candidate: SuccessionCandidate
  readonly hasArchiveKey: boolean
  /** That of its invite. */
  readonly meshId: string | undefined
}

/** From this, an attached process answers the synchronous methods of its node. */
export type NodeView = { readonly [Name in ViewName]: ReturnType<MeshNode[Name]> } & {
  readonly dashboard: string | undefined
  readonly isCutOff: boolean
}

/** What a holder tells an attached process. */
export interface Notices {
  readonly view: NodeView
  /** How many come before it in the succession. Infinity if it must not take over. */
  readonly place: number
  /** `process`: the holder ends on purpose. `member`: an operator has ended the peer, so all its processes go. */
  readonly ending: 'process' | 'member'
  /** `mesh leave` is about to end the peer. The answer comes when the actors have the ends of the sockets that nobody can resume. */
  readonly leaving: undefined
  readonly batch: MessageBatch
}

/** Options as plain data. The channel carries their signal and their callback, which `callback` names. */
export type SentOptions = Omit<CallOptions, 'signal'> & {
  readonly session?: CallSession
  readonly callback?: 'onCost' | 'onProgress'
}

/** The type of a query. A class cannot leave its process, so it becomes its name and its version. */
export type Queried = string | ActorClass | readonly [name: string, version: number]

export interface ForwardedCall {
  readonly target: Referent
  readonly method: string
  readonly args: Uint8Array
}

export interface Indexed {
  readonly type: Queried
  readonly index: string
}

/** What a watch follows. */
export type WatchSource =
  | (ForwardedCall & { readonly isSynced?: true })
  | (Indexed & { readonly selection: Selection })

/** The next state of a watch, with a patch in place of its value; or what it has cost. */
export type WatchNews =
  | { readonly ms: number; readonly inputBytes: number | undefined }
  | readonly [state: Omit<WatchState<unknown>, 'value'>, patch: Uint8Array | undefined]

/** Comes with every request. */
export interface Envelope<Body = unknown> {
  readonly body: Body
  readonly options: SentOptions
  /** For a call. */
  readonly call: HandedOnCall | undefined
  /** The run of a transaction's function that has made it. */
  readonly run: number | undefined
}

/** The requests of an attached process, each with its body, and with what the holder asks back. */
export interface AttachRequests {
  /** Answers with the ID under which the process calls: the given one if it is still listed, or a new one. */
  readonly register: [BootId | undefined, never]
  /** The ID stays listed when this channel closes, because the process will attach again. */
  readonly keepId: [undefined, never]
  readonly call: [ForwardedCall, never]
  /** Asks back when the send is under way, and answers when it is over. */
  readonly send: [ForwardedCall & Pick<Target, 'workVersion'>, undefined]
  readonly history: [{ readonly target: Referent; readonly given: unknown }, never]
  /** `hasOptions`: they are its last argument. */
  readonly method: [
    { readonly name: OperationName; readonly args: readonly unknown[]; readonly hasOptions: boolean },
    never,
  ]
  readonly select: [Indexed & { readonly selection: Selection | undefined }, never]
  readonly states: [{ readonly type: Queried; readonly names: readonly string[] }, never]
  /** The first change of a finite pass comes with the end of that pass. */
  readonly changes: [
    { readonly type: Queried; readonly end: PassEnd | undefined } & Pick<ChangesOptions, 'after' | 'follow'>,
    readonly [readonly Change[], PassEnd | undefined],
  ]
  /** Asks back for a run of the function, by its number, and for the commit. */
  readonly transaction: [undefined, number | Commit]
  readonly commit: [Commit, never]
  readonly watch: [
    {
      readonly id: number
      readonly source: WatchSource
      readonly isRelay: boolean
    },
    WatchNews,
  ]
  readonly fresh: [{ readonly id: number }, never]
  /** Opens the way to an actor's host for the sockets of the process. Rejects if no host can take them. */
  readonly path: [{ readonly id: number; readonly target: Referent; readonly mayCreate: boolean }, PathNews]
  /** Sends `frame`, if any, along that path. Answers with the path's `queued()`. */
  readonly up: [{ readonly id: number; readonly frame?: Parameters<HostPath['send']> }, never]
  readonly events: [keyof NodeEvents, readonly [detail: object, error?: ErrorFrame]]
  readonly batch: [{ readonly peer: string; readonly batch: MessageBatch }, never]
  readonly page: [string, never]
}
export type AttachKind = keyof AttachRequests

/** Codes with which a holder refuses a request that it has not begun: it is ending, or the caller has to register again. */
export const ASK_NEXT_HOLDER = 'ASK_NEXT_HOLDER'
export const REGISTER_AGAIN = 'REGISTER_AGAIN'
/** Stands at the holder for what the function of a transaction has thrown. That itself stays in its process. */
export const WORK_THREW = 'WORK_THREW'
