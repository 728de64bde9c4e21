// A state that looks right in its class, but would not follow the calls, is refused.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, snapshot } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const withTotal = () => ({
  prices: [] as number[],
  get total() {
    return this.prices.reduce((sum, price) => sum + price, 0)
  },
})

class Cart extends Actor {
  override state = { lines: [] as unknown[], byName: new Map([['tea', { count: 0 }]]) }
  add(line: unknown = withTotal()) {
    return this.state.lines.push(line)
  }
}

async function cartOf(type: ActorClass<Cart>) {
  const mesh = await createTestMesh({ peers: 1, actors: { Cart: type }, log() {} })
  onTestFinished(() => mesh.close())
  return mesh.actor(type, 'ada')
}

test('a getter is refused in the first state and in a change, but arrives in an argument as its value', async () => {
  class Summing extends Cart {
    override state = { lines: [withTotal()] as unknown[], byName: new Map() }
  }
  const refusal = 'state.lines[0] is an object with the getter total'
  await expect((await cartOf(Summing)).add(1)).rejects.toThrow(refusal)
  const cart = await cartOf(Cart)
  await expect(cart.add()).rejects.toThrow(refusal)
  expect(await cart.add(withTotal())).toBe(1)
})

const keeping = (part: (state: Cart['state']) => unknown) =>
  class extends Cart {
    kept = part(this.state)
  }

test.each<[string, Parameters<typeof keeping>[0]]>([
  ['this.kept,', (state) => state],
  ['this.kept,', ({ lines }) => lines],
  ['this.kept,', ({ byName }) => byName.get('tea')],
  ['this.kept.lines,', ({ lines }) => ({ lines })],
])('a constructor must not keep a part of the first state in %s (%#)', async (place, part) => {
  await expect((await cartOf(keeping(part))).add(1)).rejects.toThrow(`first state in ${place}`)
})

test.each([snapshot, Object.freeze])('a constructor may keep a copy, or a constant (%#)', async (keep) => {
  expect(await (await cartOf(keeping(({ lines }) => (keep as typeof snapshot)(lines)))).add(1)).toBe(1)
})
