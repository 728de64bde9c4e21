// A type of cell for each host, so that a case can put actors on the host that it is going to lose.

import type { ActorOptions } from '../../node/index.ts'
import { Cell } from './actors.ts'

/** The hosts of the meshes that lose one. */
const SEATS = 5

export const cellAt = (seat: number): string => `Cell${seat}`

export const seatedActors = Object.fromEntries(
  Array.from({ length: SEATS }, (_, seat) => [
    cellAt(seat),
    class extends Cell {
      static readonly options: ActorOptions = { preferLabels: { seat: `${seat}` } }
    },
  ]),
)
