import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { PublicError } from 'actor-mesh'
import { everyCrash } from 'actor-mesh/test'
import { Day, Trip } from './server.ts'
import { type Part, suppliers } from './suppliers.ts'

let asked: string[] = []
mock.method(suppliers, 'cancel', async (part: Part) => void asked.push(`cancel ${part}`))
mock.method(suppliers, 'book', async (part: Part, _trip: string, city: string) => {
  asked.push(`book ${part}`)
  if (part === 'hotel' && city === 'Paris') throw new PublicError('SOLD_OUT', 'There is no room.')
})

const BOOK = ['book flight', 'book car', 'book hotel']
const UNDO = ['cancel hotel', 'cancel car', 'cancel flight']

for (const { city, status, steps } of [
  { city: 'Lisbon', status: 'booked', steps: BOOK },
  { city: 'Paris', status: 'cancelled', steps: [...BOOK, ...UNDO] },
])
  test(`at every crash, all of a trip to ${city} is ${status}`, async (t) => {
    const options = { actors: { Trip, Day }, now: Date.parse('2030-05-01T12:00Z') }
    const crashes = await everyCrash(options, async (mesh, crash) => {
      asked = []
      await mesh.actor(Trip, 't1').book(city)
      await mesh.advance('1 minute')

      // Only the step that the crash interrupts may run again.
      const repeat = crash ? asked.findIndex((step, n) => step === asked[n - 1]) : -1
      assert.deepEqual(
        asked.filter((_, n) => n !== repeat),
        steps,
      )
      const [[, trip]] = await mesh.actor(Day, '2030-05-01').latest()
      assert.deepEqual([trip.status, trip.flight, trip.car, trip.hotel], [status, status, status, status])
    })
    t.diagnostic(`${crashes.length} crashes`)
  })
