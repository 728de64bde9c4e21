import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Lru } from './lru.ts'

test('agrees with a list on the oldest item and the weight', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(4), fc.nat(3)), { size: 'medium' }), (steps) => {
      const lru = new Lru<number>()
      let list: typeof steps = []
      for (const [item, weight] of steps) {
        list = list.filter(([other]) => other !== item)
        if (weight === 0) lru.delete(item)
        else lru.use(item, weight, list.push([item, weight]))
        const sum = list.reduce((all, [, each]) => all + each, 0)
        expect([lru.oldest?.item, lru.size, lru.weight]).toEqual([list[0]?.[0], list.length, sum])
      }
    }),
  )
})
