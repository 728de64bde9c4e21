// A workflow ends, and has each effect once. Orders are used again and count on, so an effect that is repeated much later still shows.

import { EFFECTS, Order, Tally } from '../actors.ts'
import { check, PATIENCE_MS, type Stage, type Story, type Used } from '../stage.ts'

export function workflows({ node, drawMs, sleep }: Stage): Story {
  /** One whose run has failed never returns here, because its count is unknown. */
  const free: Used[] = []

  async function checkOrder({ name, count }: Used): Promise<void> {
    // The effects come first, because the order is still asleep then.
    check(`effects of ${name}`, await node.actor(Tally, name).read(), EFFECTS * count)
    check(`ended workflows of ${name}`, await node.actor(Order, name).read(), count)
  }

  return {
    async run(round) {
      const order = free.shift() ?? { name: `order-${round}`, count: 0 }
      const waitMs = drawMs()
      check(`start of ${order.name}`, await node.actor(Order, order.name).place(waitMs), true)
      order.count++
      await sleep(waitMs + PATIENCE_MS) // An earlier look would wake the actor.
      await checkOrder(order)
      free.push(order)
    },
    async finish() {
      await Promise.all(free.map(checkOrder))
    },
  }
}
