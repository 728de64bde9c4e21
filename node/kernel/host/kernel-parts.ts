// The parts of a kernel that its modules use. Unlike a `Hosting`, they last through all boots of the peer.

import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { CallServices } from '../call/call-init.ts'
import type { CallClient } from '../call/client.ts'
import type { Inventories } from '../storage/inventory/inventories.ts'
import type { StoredKind } from '../type/stored-kind.ts'
import type { Hosting, PeerParts } from './hosting.ts'

export interface KernelParts extends PeerParts, CallServices {
  readonly store: LogStore
  readonly inventories: Inventories
  readonly client: CallClient
  /** All that is stored beside the states. */
  readonly kinds: readonly StoredKind[]
  /** The host and journals of the current boot. */
  readonly hosting: () => Hosting
}
