// The node:diagnostics_channel channels of a peer. Nothing is measured without a subscriber. All nodes of a process
// share a channel, so each message names its peer.

import { channel } from 'node:diagnostics_channel'
import type { ActorName } from './status.ts'

interface Measured {
  /** ID of the peer where it happened. */
  readonly peer: string
  readonly durationMs: number
}

/** A call from this peer has ended. The duration includes retries. */
export interface CallEnded extends ActorName, Measured {
  readonly method: string
  /** Code of the error, or its class name if it has no code; missing if there was none. */
  readonly error?: string
  /** The method itself threw the error, so its run has the error as well. */
  readonly hasThrown?: true
}

/** A method of an actor on this peer has returned or thrown. The change that it made may not be durable yet. */
export interface MethodRan extends ActorName, Measured {
  readonly method: string
  /** Milliseconds that the call waited in the mailbox before. */
  readonly waitedMs: number
  /** The cause of the run. One run of a watch serves all its watchers. */
  readonly by: 'call' | 'alarm' | 'interval' | 'connection' | 'watch'
  /** As in {@link CallEnded.error}. `INTERRUPTED`: its worker was lost, and the call is retried. */
  readonly error?: string
  /** The message of the error, which may contain data of the app. */
  readonly errorText?: string
}

/** A majority of the replicas has acknowledged a block, which can have the changes of many calls. */
export interface BlockAppended extends Measured {
  readonly bytes: number
}

/** An actor was loaded into the memory of this peer, and answers calls. */
export interface ActorActivated extends ActorName, Measured {
  /** Its state came from a log, and not from its constructor. */
  readonly restored: boolean
}

/** The mesh has decided what becomes of the actors of a lost peer. Every peer publishes it. */
export interface PeerRecovered {
  /** ID of the peer that publishes. */
  readonly peer: string
  /** ID of the lost peer. */
  readonly lost: string
  /** Since this peer first missed the other one; undefined if it did not. */
  readonly durationMs: number | undefined
  /** Actors by outcome. Those in `waiting` are recovered later, when their replicas return. */
  readonly actors: Readonly<Record<'recovered' | 'uncertain' | 'lost' | 'waiting', number>>
}

/** A gateway on this peer has answered a client. The answer to a watch is its first value. */
export interface GatewayAnswered extends Measured {
  readonly transport: 'http' | 'websocket'
  /** `other`: it is about a login, or was refused before it named something that is exposed. */
  readonly kind: 'call' | 'watch' | 'connect' | 'other'
  readonly type: string | undefined
  readonly method: string | undefined
  /** As in HTTP: 200, or that of the problem. */
  readonly status: number
}

/** A transaction that this peer has coordinated has ended. That of a method has its `type`, `name` and `method`. */
export interface TransactionEnded extends Partial<ActorName>, Measured {
  readonly method?: string
  /** `aborted`: it has failed, or this peer has given it up without knowing its outcome. */
  readonly outcome: 'committed' | 'aborted'
  /** 1, and one more for each conflict. The duration includes all of them. */
  readonly attempts: number
}

/** A transaction has got the lock of an actor on this peer. The duration is how long it has waited for that. */
export interface LockTaken extends ActorName, Measured {}

/** The channels with their messages. */
export interface ChannelMessages {
  readonly 'actor-mesh:call': CallEnded
  readonly 'actor-mesh:execute': MethodRan
  readonly 'actor-mesh:append': BlockAppended
  readonly 'actor-mesh:activation': ActorActivated
  readonly 'actor-mesh:recovery': PeerRecovered
  readonly 'actor-mesh:gateway': GatewayAnswered
  readonly 'actor-mesh:transaction': TransactionEnded
  readonly 'actor-mesh:lock': LockTaken
}

/** The publishing side of a channel. Ask `hasSubscribers` before anything is measured for a message. */
interface Publisher<Message> {
  readonly hasSubscribers: boolean
  publish(message: Message): void
}

const publisher = <Name extends keyof ChannelMessages>(name: Name): Publisher<ChannelMessages[Name]> =>
  channel(name)

export const callEnded = publisher('actor-mesh:call')
export const methodRan = publisher('actor-mesh:execute')
export const blockAppended = publisher('actor-mesh:append')
export const actorActivated = publisher('actor-mesh:activation')
export const peerRecovered = publisher('actor-mesh:recovery')
export const gatewayAnswered = publisher('actor-mesh:gateway')
export const transactionEnded = publisher('actor-mesh:transaction')
export const lockTaken = publisher('actor-mesh:lock')
