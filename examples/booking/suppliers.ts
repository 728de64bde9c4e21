// Stands for the APIs of an airline, a car rental and a hotel. Real ones get the trip's ID as their reference.
// They must book a reference only once, and never after it was cancelled, even if the cancellation came first.

import { setTimeout } from 'node:timers/promises'
import { PublicError } from 'actor-mesh'

export type Part = 'flight' | 'car' | 'hotel'

const SOLD_OUT = { flight: 'Atlantis', car: 'Venice', hotel: 'Paris' }

export const suppliers = {
  async book(part: Part, _trip: string, city: string) {
    await setTimeout(1500)
    // A step is tried again after any error but a PublicError.
    if (SOLD_OUT[part] === city) throw new PublicError('SOLD_OUT', `There is no ${part} for ${city}.`)
  },
  async cancel(_part: Part, _trip: string) {
    await setTimeout(1000)
  },
}
