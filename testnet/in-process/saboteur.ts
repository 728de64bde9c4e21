// What `everyCrash` may do to a test mesh in the middle of its work.

import type { OnChange } from '../../checkpoint/records/actor-log.ts'
import type { AppWrappers, PeerNode } from './peer-node.ts'

export interface Saboteur extends AppWrappers {
  /** Until the first fault, only the last peer takes actors. */
  readonly isTogether: boolean
  /** Makes the listener for the changes at one peer. */
  readonly onChange: (victim: Victim) => OnChange
}

/** A peer of the mesh. */
export interface Victim {
  /** Undefined while it does not run. */
  node(): PeerNode | undefined
  /** Ends it in that way. It returns when the others have taken over. */
  end(how: 'crash' | 'leave'): void
  /** Runs `work` after the current event, and before any message arrives. */
  soon(work: () => void): void
}
