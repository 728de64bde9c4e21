// The messages between a testnet and its peer processes, over the IPC channel (structured clone: Map, BigInt and bytes
// survive). Requests carry an ID and get one answer. Events and load reports need no request.

import type { Report } from '../mesh/registry/types.ts'
import type { MemberStatus, NodeStatus } from '../node/api/admin.ts'
import { type Executed, MeshError } from '../node/api/errors.ts'
import type { NodeEvents, NodeOptions } from '../node/api/node.ts'
import type { GroupStatus } from '../node/api/status.ts'
import type { WireError } from '../node/ops/control/wire.ts'
import type { OperationEvent } from './chaos/workload.ts'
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

export interface PeerRequest {
  readonly id: number
  /** The name of a handler in peer-process.ts. */
  readonly kind: string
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
  new MeshError(
    'BAD_INPUT',
    `${what} cannot pass between a test and a peer's process. Use plain data, and the name of an actor in place of a reference to it`,
    { executed, cause },
  )
