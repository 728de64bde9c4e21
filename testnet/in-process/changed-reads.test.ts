// A deployment turns a read into a write, or a write into a read, while methods of both releases call it.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass } from '../../node/api/actor.ts'
import type { ActorOptions, MethodOptions } from '../../node/api/actor-options.ts'
import { createTestMesh } from './index.ts'

/** Only the peer with the label runs the class, so each call goes from one release to the other. */
const on = (role: string): ActorOptions => ({ labels: { role } })

function release(price: MethodOptions, namesCreators: boolean) {
  class Shop extends Actor {
    static readonly options: ActorOptions = {
      ...on('shop'),
      methods: { price, open: namesCreators ? { creates: true } : {} },
    }
    open() {}
    price() {
      return 5
    }
  }
  class Clerk extends Actor {
    static readonly options: ActorOptions = on('clerk')
    override state = { price: 0 }
    ask() {
      return this.context.actor(Shop, 'main').price()
    }
    async askAndThrowOnce() {
      this.state.price = await this.ask()
      if (++world.attempts === 1) throw new Error('no paper')
    }
    known() {
      return this.state.price
    }
  }
  return { Shop, Clerk } satisfies Record<string, ActorClass>
}

const world = { attempts: 0 }

async function stage(atClerk: MethodOptions, atShop: MethodOptions, namesCreators = false) {
  const ofClerk = release(atClerk, namesCreators)
  const mesh = await createTestMesh({ peers: 3, actors: ofClerk, log: () => {} })
  onTestFinished(() => mesh.close())
  await mesh.restart(0, { actors: ofClerk, labels: { role: 'clerk' } })
  await mesh.restart(1, { actors: release(atShop, namesCreators), labels: { role: 'shop' } })
  await mesh.actor(ofClerk.Shop, 'main').open()
  return { mesh, clerk: mesh.actor(ofClerk.Clerk, 'one') }
}

test.for([
  [{ read: true }, false],
  [{ read: true }, true],
  [{ read: true, replay: false }, false],
] as const)(
  '[write-anywhere-is-a-write]: a caller with %o reaches a host at which it writes',
  async ([atClerk, namesCreators]) => {
    const { clerk } = await stage(atClerk, {}, namesCreators)
    expect(await clerk.ask()).toBe(5)
  },
)

test('[write-anywhere-is-a-write]: a read that was called as a write prevents no retry', async () => {
  const { mesh, clerk } = await stage({}, { read: true })
  world.attempts = 0
  await clerk.send.askAndThrowOnce()
  await mesh.advance('5s')
  expect([await clerk.known(), await mesh.node.admin.deadLetters.list()]).toEqual([5, []])
})
