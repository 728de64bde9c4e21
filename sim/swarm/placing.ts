// Placement conditions of actors, and the offers of peers, in some seeds. Three peers are always enough for every
// actor, because three stay to the end.

import type { PlacementDemands } from '../../mesh/placement/occupancy.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { Ledger, LOOSELY, OwnLedger, OwnWideLedger, WideLedger } from '../ledger.ts'
import type { Lives } from '../lives.ts'
import { SIM_ISOLATION } from '../sim-worker.ts'

/**
 * Drawn once per seed. The peers have zones in each case. With `dedicated`, each ledger has its own shard. With `slots`, it
 * also needs a scarce resource. With `head`, it lives on the head.
 */
export type Placing = 'zones' | 'dedicated' | 'slots' | 'head'

/** Number of peers that are always there. */
const STAYING = 3

interface Work {
  readonly placing: Placing | undefined
  /** Number of actors of all types together. */
  readonly actors: number
}

const ASKS: Readonly<Record<Placing, PlacementDemands>> = {
  zones: {},
  dedicated: { resources: {} },
  slots: { resources: { slots: 0.1 } },
  head: { owner: 'head' },
}

/** The offers of a peer, by the number in its name. */
export function offers({ placing, actors }: Work, number: number) {
  if (!placing) return {}
  return {
    labels: { zone: 'abc'[number % 3]! },
    resources: { slots: Math.ceil(actors / STAYING) / 10 },
  }
}

interface Ways {
  /** Plain ledgers answer before they write. */
  readonly loose: boolean
  /** Ledgers keep their state in their own fields. */
  readonly own: boolean
  /** Ledgers run in threads of their own. */
  readonly isolated: boolean
}

/** The classes for a seed, under their usual names. */
export function ledgersOf(
  placing: Placing | undefined,
  { loose, own, isolated }: Ways,
  lives: Lives,
): readonly (typeof Ledger)[] {
  const options = { ...(placing && ASKS[placing]), ...(isolated && { isolation: SIM_ISOLATION }) }
  return [
    ledgerOf(
      'Ledger',
      own ? OwnLedger : Ledger,
      { ...options, ...(loose && { durability: LOOSELY }) },
      lives,
    ),
    ledgerOf('WideLedger', own ? OwnWideLedger : WideLedger, options, lives),
  ]
}

/** A subclass with further options, whose incarnations lives.ts can check. */
export const ledgerOf = (
  type: string,
  Base: typeof Ledger,
  options: ActorOptions,
  lives: Lives,
): typeof Ledger =>
  class DrawnLedger extends Base {
    static readonly actorName = type
    static override readonly options = { ...Base.options, ...options }
    constructor() {
      super()
      this.state.life = lives.name(this.context)
    }
  }
