// Everything that outgoing calls need from their runtime.

import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import type { StoredCall } from '../type/stored-work.ts'
import type { CallNumbers } from './call-numbers.ts'
import type { Exchange } from './exchange.ts'
import type { UnusedShards } from './locate.ts'
import type { Repeats } from './repeats.ts'
import type { Target } from './target.ts'

export interface CallServices {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly exchange: Exchange
  readonly unused: UnusedShards
  readonly numbers: CallNumbers
  readonly repeats: Repeats
  /** Makes references in results and errors usable. */
  readonly makeRef: MakeRef
  readonly closed: () => boolean
  /** Throws if the node is closed. */
  readonly checkOpen: () => void
  /** A send of the app has failed. `args` are encoded, and `seed` names the attempt. */
  readonly sendFailed: (
    send: StoredCall & { readonly target: Target },
    error: unknown,
    seed: Seed | undefined,
    wasInterrupted: boolean,
  ) => void
}
