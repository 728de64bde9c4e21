// The result of a rescue.

import type { PeerId } from '../ids.ts'

/** What a rescue would do, or has done. Terms are numbered as in the registry (generation.ts). */
export interface RescueAccount {
  readonly term: number
  readonly records: number
  /** The peer that has the copy. */
  readonly holder: PeerId
  readonly replicas: readonly PeerId[]
  readonly missing: readonly PeerId[]
}

export type RescueResult =
  | { readonly ok: true; readonly done: boolean; readonly account: RescueAccount }
  | {
      readonly ok: false
      readonly why: 'not-needed' | 'busy' | 'nothing-found' | 'failed'
      readonly detail: string
    }
