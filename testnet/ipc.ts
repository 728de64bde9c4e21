// The messages between a testnet and its peer processes, over the IPC channel (structured clone: Map, BigInt and bytes
// survive). Requests carry an ID and get one answer. Events and load reports need no request.

import type { Report } from '../mesh/registry/types.ts'
import type { DeleteOptions } from '../node/api/actor-options.ts'
import { BadInputError, type Executed } from '../node/api/errors.ts'
import type { LeaveOutcome, MemberStatus, NodeEvents, NodeOptions, NodeStatus } from '../node/api/node.ts'
import type { GroupStatus } from '../node/api/status.ts'
import type { WireError } from '../node/ops/control/wire.ts'
import type { DrivePlan, OperationEvent } from './chaos/workload.ts'
import type { Route } from './links/redirect.ts'

/** Options of one peer: the NodeOptions that can be sent to another process. */
export type PeerOptions = Omit<NodeOptions, 'actors' | 'logger'> & {
  /** URL of a module whose exports that extend Actor this peer can run. */
  readonly actors: string
  /** Dials to these ports go through proxies. */
  readonly routes?: readonly Route[]
}

/** Calls at a steady rate from one peer, each with a token of its own. */
export interface LoadPlan {
  readonly type: string
  readonly method: string
  readonly names: readonly string[]
  readonly perSecond: number
  /** Makes tokens unique: each start of a peer has another one. */
  readonly prefix: string
  readonly timeoutMs: number
}

/** One acknowledged call of a load. Times are wall-clock milliseconds: all peers are on one machine. */
export interface Ack {
  readonly name: string
  readonly token: string
  readonly sentAt: number
  readonly at: number
  /** The peer that executed the call, as the actor said. */
  readonly by: string
}

export interface LoadReport {
  readonly acks: readonly Ack[]
  readonly failures: readonly { readonly name: string; readonly token: string; readonly code: string }[]
  readonly inFlight: number
}

/** Everything one peer knows, for conditions and dumps. */
export interface PeerSnapshot {
  readonly status: NodeStatus
  readonly members: readonly MemberStatus[]
  readonly groups: readonly GroupStatus[]
  readonly reports: readonly Report[]
}

export interface PeerRequests {
  start: { readonly request: PeerOptions; readonly response: PeerSnapshot }
  snapshot: { readonly request: undefined; readonly response: PeerSnapshot }
  /** Serves the gateway that the module of the actors describes. Answers with its port. */
  serve: { readonly request: { readonly actors: string }; readonly response: number }
  invite: { readonly request: undefined; readonly response: string }
  rotate: { readonly request: undefined; readonly response: undefined }
  expel: { readonly request: { readonly peer: string }; readonly response: undefined }
  call: {
    readonly request: {
      readonly type: string
      readonly name: string
      readonly method: string
      readonly args: readonly unknown[]
      readonly timeoutMs?: number
    }
    readonly response: unknown
  }
  createActor: {
    readonly request: { readonly type: string; readonly name: string }
    readonly response: undefined
  }
  deleteActor: {
    readonly request: { readonly type: string; readonly name: string; readonly options: DeleteOptions }
    readonly response: undefined
  }
  load: { readonly request: LoadPlan; readonly response: undefined }
  /** Stops the load. Answers when the running calls have ended and are reported. */
  unload: { readonly request: undefined; readonly response: undefined }
  /** Starts clients of a workload. */
  drive: { readonly request: DrivePlan; readonly response: undefined }
  /** Stops the clients. Answers when their last operations have ended and are reported. */
  rest: { readonly request: undefined; readonly response: undefined }
  routes: { readonly request: readonly Route[]; readonly response: undefined }
  /** Makes every sync take longer. */
  disk: { readonly request: { readonly syncMs: number }; readonly response: undefined }
  /** The reason that `/servingz` would give. */
  whyNotServing: { readonly request: undefined; readonly response: string | undefined }
  leave: { readonly request: undefined; readonly response: LeaveOutcome }
  close: { readonly request: undefined; readonly response: undefined }
}
export type PeerRequestKind = keyof PeerRequests

export interface PeerRequest {
  readonly id: number
  readonly kind: PeerRequestKind
  readonly body: unknown
}

export type PeerEvent = {
  readonly [E in keyof NodeEvents]: {
    readonly event: E
    readonly detail: NodeEvents[E]
    /** Wall-clock milliseconds in the peer's process. */
    readonly at: number
  }
}[keyof NodeEvents]

export type PeerMessage =
  | { readonly kind: 'answer'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'failure'; readonly id: number; readonly error: WireError }
  | { readonly kind: 'event'; readonly event: PeerEvent }
  | { readonly kind: 'load'; readonly report: LoadReport }
  | { readonly kind: 'operation'; readonly event: OperationEvent }

/** The error for a value that the channel cannot copy. */
export const notForIpc = (what: string, executed: Executed, cause: unknown): Error =>
  new BadInputError(
    `${what} cannot pass between a test and a peer's process. Use plain data, and the name of an actor in place of a reference to it`,
    { executed, cause },
  )
