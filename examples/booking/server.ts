import { hash } from 'node:crypto'
import { Actor, type Workflow } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { type Part, suppliers } from './suppliers.ts'

export type Summary = {
  city?: string
  status?: 'booking' | 'booked' | 'undoing' | 'cancelled'
  failed?: Part
} & { [part in Part]?: 'booked' | 'cancelled' }

export class Trip extends Actor<{ day: string }> {
  override state = { day: '' }

  book(city: string) {
    if (this.state.day) return // each trip is booked once
    this.state.day = new Date().toISOString().slice(0, 10)
    this.workflows.start('book', this._book, this.context.name, city)
  }

  async _book(flow: Workflow, trip: string, city: string) {
    const show = (name: string, news: Summary) =>
      flow.turn(name, () => void this.context.actor(Day, this.state.day).send.note(trip, news))

    await show('booking', { city, status: 'booking' })
    const tried: Part[] = []
    try {
      for (const part of ['flight', 'car', 'hotel'] as const) {
        tried.push(part) // before the step: one that fails may have booked all the same
        await flow.step(`book ${part}`, () => suppliers.book(part, trip, city))
        await show(`${part} booked`, { [part]: 'booked' })
      }
      await show('booked', { status: 'booked' })
    } catch {
      await show('undoing', { status: 'undoing', failed: tried.at(-1) })
      for (const part of tried.toReversed()) {
        await flow.step(`cancel ${part}`, () => suppliers.cancel(part, trip), { attempts: Infinity })
        await show(`${part} cancelled`, { [part]: 'cancelled' })
      }
      await show('cancelled', { status: 'cancelled' })
    }
  }
}

/** The index of one day's trips, by UTC. The sends of a trip arrive once, and in order. */
export class Day extends Actor<{ trips: Map<string, Summary> }> {
  static readonly options = { methods: { latest: { read: true } } }
  override state = { trips: new Map<string, Summary>() }

  note(trip: string, news: Summary) {
    this.state.trips.set(trip, { ...this.state.trips.get(trip), ...news })
  }
  latest() {
    return [...this.state.trips].slice(-100)
  }
}

export const gateway = defineGateway({
  // A browser makes up a secret, so no visitor can act as another. But anybody can be many visitors, so all share a budget.
  // Before real trips are booked, check a login here.
  user(request) {
    const secret = request.headers.get('authorization')?.match(/^Bearer ([\w-]{32,64})$/)?.[1]
    return secret ? { id: hash('sha256', secret).slice(0, 32), budgetGroup: 'visitors' } : undefined
  },
  actors: (expose) => ({
    // Nobody can guess a new trip's name, and a known one is booked already.
    Trip: expose(Trip, {
      allow: (_user, { name }) => z.uuid().safeParse(name).success,
      methods: { book: [z.string().trim().min(1).max(40)] },
    }),
    // The index is public, so it names no visitor.
    Day: expose(Day, {
      allow: (_user, { name }) => z.iso.date().safeParse(name).success,
      methods: { latest: [] },
    }),
  }),
})

export type Api = typeof gateway
