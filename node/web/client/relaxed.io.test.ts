// What a client sees of an actor with relaxed durability.

import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor } from '../../index.ts'
import { createGateway } from '../http/index.ts'
import { createClient } from './index.ts'
import { balance } from './test-support/balancer.ts'

const SOON = { timeout: 30_000 }

class Game extends Actor {
  static readonly options = {
    methods: { view: { read: true }, buy: { durability: 'synced' } },
    durability: 'manual',
  }
  override state = { x: 0, swords: 0 }
  move() {
    this.state.x++
  }
  buy() {
    this.state.swords++
  }
  view() {
    return `${this.state.x} steps, ${this.state.swords} swords`
  }
}

test.each(['stays', 'breaks'])(
  'a crash takes back moves, with a notice, and no purchase, if the connection %s',
  async (fate) => {
    const mesh = await createTestMesh({ peers: 3, actors: { Game } })
    onTestFinished(() => mesh.close())
    let isOpen = Promise.resolve(true)
    const gateway = createGateway(mesh.node, {
      user: () => ({ id: 'ada' }),
      actors: (expose) => ({
        Game: expose(Game, { allow: () => isOpen, methods: { move: [], buy: [], view: [] } }),
      }),
    })
    const server = createServer()
    gateway.attach(server)
    const { url, cut } = await balance([server], 'pass')
    const client = createClient<typeof gateway>({ url, token: 'ada' })
    onTestFinished(client.close)
    const game = client.actor('Game', 'x')
    const watch = game.watch.view()
    watch.subscribe(() => {})
    for (const method of ['move', 'buy', 'move'] as const) await game[method]()
    await expect.poll(() => watch.state, SOON).toMatchObject({ value: '2 steps, 1 swords', restarts: 0 })
    const crashed = Promise.withResolvers<boolean>()
    isOpen = crashed.promise // The next connection's watch begins only after the crash.
    if (fate === 'breaks') cut()
    await expect.poll(() => watch.state.live, SOON).toBe(fate === 'stays')
    await mesh.crash(mesh.hostOf(mesh.actor(Game, 'x')))
    crashed.resolve(true)
    await mesh.advance('20s')
    await expect.poll(() => watch.state, SOON).toMatchObject({ value: '1 steps, 1 swords', restarts: 1 })
  },
)
