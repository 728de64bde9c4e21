// The requests to a testnet in the background, and their answers: routes on a local socket.

import type { DeployStep } from '../deploy.ts'
import type { FrontOptions } from '../front.ts'

export interface BackgroundPeer {
  readonly number: number
  readonly name: string
  /** Missing while it has no process. */
  readonly pid?: number
  /** `running`, `frozen`, or why it stopped, such as `SIGKILL`. */
  readonly process: string
  readonly peerId?: string
  readonly dataDir: string
  /** This and the rest comes from the peer itself, and is missing if it does not answer. */
  readonly isHead?: boolean
  readonly actors?: number
  /** Members that it sees, itself included. */
  readonly sees?: number
}

export interface BackgroundStatus {
  readonly dir: string
  /** Of the supervisor. */
  readonly pid: number
  /** Of the page and the gateways, if it has them. */
  readonly url?: string
  readonly peers: readonly BackgroundPeer[]
  /** Directions in which nothing gets through. */
  readonly cuts: readonly { readonly from: number; readonly to: number }[]
}

export interface BackgroundMethods {
  'GET /v1/testnet': { readonly request: undefined; readonly response: BackgroundStatus }
  'POST /v1/kill': { readonly request: { readonly peer: number }; readonly response: EmptyAnswer }
  'POST /v1/freeze': { readonly request: { readonly peer: number }; readonly response: EmptyAnswer }
  'POST /v1/thaw': { readonly request: { readonly peer: number }; readonly response: EmptyAnswer }
  /** Answers when the peer takes part again. */
  'POST /v1/start': {
    readonly request: { readonly peer: number; readonly wipe: boolean }
    readonly response: EmptyAnswer
  }
  /** Answers when every peer runs the new code. */
  'POST /v1/deploy': {
    readonly request: undefined
    readonly response: { readonly deployed: readonly DeployStep[] }
  }
  /** Nothing gets from `from` to `to` any more, and nothing back, unless `oneWay`. */
  'POST /v1/cut': {
    readonly request: { readonly from: number; readonly to: number; readonly oneWay: boolean }
    readonly response: EmptyAnswer
  }
  'POST /v1/heal': { readonly request: undefined; readonly response: EmptyAnswer }
  /** Answers when every process has ended and every file is removed. */
  'POST /v1/down': { readonly request: undefined; readonly response: EmptyAnswer }
}
export type EmptyAnswer = Readonly<Record<string, never>>
export type BackgroundRoute = keyof BackgroundMethods

/** The one message over IPC to a new supervisor. */
export interface UpRequest {
  readonly dir: string
  readonly peers: number
  /** URL of the module with the actors. */
  readonly actors: string
  readonly http?: FrontOptions
}
/** The supervisor's answer: the last message is one of these. */
export type UpAnswer =
  | { readonly kind: 'up' }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
