// The demo's ledger, and three whose hosts and replicas are not left to chance. Each peer has its name as the label `at`.

import type { ActorOptions } from '../../node/index.ts'
import { Ledger } from '../../testnet/demo/actors.ts'

export { Ledger }

const pinned = (host: string, ...others: string[]): ActorOptions => ({
  labels: { at: host },
  replicas: { count: 1 + others.length, peers: [host, ...others] },
})

export class Spared extends Ledger {
  static readonly options = pinned('peer-0', 'peer-1')
}

/** A majority of two replicas is both, so peer-1 has every change that was acknowledged. */
export class Stranded extends Ledger {
  static readonly options = pinned('peer-2', 'peer-1')
}

export class Vanished extends Ledger {
  static readonly options = pinned('peer-3', 'peer-4')
}
