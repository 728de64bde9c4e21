// What a testnet in the background is started with, and what it says about itself.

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
  { readonly kind: 'up' } | { readonly kind: 'failed'; readonly code: string; readonly message: string }
