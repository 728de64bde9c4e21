import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Fifo } from './fifo.ts'

test('a Fifo behaves like an array', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.nat(), { freq: 2 }), { size: 'medium' }), (steps) => {
      const [fifo, array] = [new Fifo<number>(), [] as number[]]
      for (const step of steps) {
        if (step === null) expect(fifo.shift()).toBe(array.shift())
        else for (const queue of [fifo, array]) queue.push(step)
        expect([fifo.size, fifo.first, fifo.toArray()]).toEqual([array.length, array[0], array])
      }
    }),
  )
})
