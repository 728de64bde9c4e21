// Many users call one busy actor through one peer, as through a gateway.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type CallOptions } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

let opening = Promise.withResolvers<void>()

class Desk extends Actor {
  override state = { served: 0 }
  async serve(): Promise<number> {
    await opening.promise
    return this.state.served++
  }
  prepare(): void {}
}

async function closedDesk() {
  opening = Promise.withResolvers()
  const mesh = await createTestMesh({
    actors: { Desk },
    peers: [{}, { host: false, keep: false }],
    patienceMs: 10,
    log: () => {},
  })
  onTestFinished(() => mesh.close())
  const desk = mesh.peer(1).actor(Desk, 'a')
  await desk.prepare()
  return {
    mesh,
    serve: (options: CallOptions) =>
      desk
        .with(options)
        .serve()
        .catch(({ code }) => code),
  }
}

test('[users-take-turns]: each in its own order, with and without keys', async () => {
  const { mesh, serve } = await closedDesk()
  const many = [0, 1, 2, 3, 4, 5].map((n) =>
    serve({ keyOwner: 'rude', ...(n % 2 === 1 && { idempotencyKey: `${n}` }) }),
  )
  const others = [serve({ keyOwner: 'ada' }), serve({ keyOwner: 'bob', idempotencyKey: 'k' })]
  await mesh.advance(100)
  opening.resolve()
  expect(Math.max(...(await Promise.all(others)))).toBeLessThan(4)
  const places = await Promise.all(many)
  expect(places).toEqual(places.toSorted())
})

test.each([
  [1, expect.any(Number)],
  [600, 'OVERLOADED'],
])(
  'a newcomer is refused only behind a crowd: 600 late calls of %i users',
  { tags: 'night' },
  async (users, answer) => {
    const { mesh, serve } = await closedDesk()
    const late = Array.from({ length: 600 }, (_, n) => serve({ keyOwner: `${n % users}` }))
    await mesh.advance(7000)
    const newcomer = serve({ keyOwner: 'ada' })
    await mesh.advance(100)
    opening.resolve()
    expect(await newcomer).toEqual(answer)
    await Promise.all(late)
  },
)
