// Sends and alarms that only wait, on hosts with room for a few actors.

import { expect, test } from 'vitest'
import { sweep } from '../../../test/sweep.ts'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'

const ACTOR_BUDGET = 150_000
const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n)

async function stage(peers = 'a') {
  const seen = { starts: 0, mostAwake: 0, rung: 0 }
  const door = { ...Promise.withResolvers<void>(), trouble: '' }
  class Inbox extends Actor {
    static readonly options = { maxRestarts: 20, retry: { delayMs: 90_000, maxDelayMs: 90_000 } }
    override state = { got: [] as number[] }
    override onActivate(): void {
      if (door.trouble === 'broken') throw new Error('down')
    }
    async take(n: number): Promise<void> {
      if (door.trouble === 'failing') throw new Error('down')
      await door.promise
      this.state.got.push(n)
    }
    got(): number[] {
      return this.state.got
    }
  }
  class Ticket extends Actor {
    override state = { text: '' }
    override onActivate(): void {
      seen.starts++
      seen.mostAwake = Math.max(seen.mostAwake, runtime.host.count)
    }
    async tell(n: number): Promise<void> {
      for (const each of [2 * n, 2 * n + 1]) await this.context.actor(Inbox, 'main').send.take(each)
    }
    remind(at: number): void {
      this.state.text = 'x'.repeat(5000)
      this.schedule.at(new Date(at), this._ring)
    }
    _ring(): void {
      seen.rung++
    }
  }
  const mesh = kernelMesh()
  for (const peer of peers) await mesh.add(peer, [Ticket, Inbox], { limits: { actorBytes: ACTOR_BUDGET } })
  const { runtime, clock } = mesh.node('a')
  const ticket = (n: number) => runtime.ref(Ticket, `${n}`)
  const inTurn = async (count: number, call: (n: number) => Promise<unknown>): Promise<void> => {
    for (const n of upTo(count)) await mesh.await(call(n))
    await mesh.clock.run(5000)
  }
  return { mesh, runtime, clock, seen, door, ticket, inTurn, inbox: runtime.ref(Inbox, 'main') }
}

sweep(['slow', 'broken', 'failing'])(
  '[probes-are-paced]: the senders to a %s target sleep, and their sends arrive once and in order',
  async (trouble) => {
    const { mesh, runtime, seen, door, ticket, inTurn, inbox } = await stage('abc')
    await mesh.await(inbox.got())
    door.trouble = trouble
    await mesh.await(runtime.restart('Inbox', 'main', {}))
    await inTurn(150, (n) => ticket(n).tell(n))
    await mesh.clock.run(20_000)
    expect(runtime.host.count).toBeLessThan(20)
    expect(seen.starts).toBeLessThan(150 + 50)
    expect([...mesh.nodes.values()].reduce((sum, each) => sum + each.runtime.host.taskQueue.sends, 0)).toBe(
      300,
    )
    mesh.crash('c')
    await mesh.clock.run(20_000)
    door.trouble = ''
    door.resolve()
    await mesh.await(runtime.restart('Inbox', 'main', {}))
    await mesh.clock.run(trouble === 'failing' ? 120_000 : 20_000)
    const got = await mesh.await(inbox.got())
    expect(got.toSorted((a, b) => (a >> 1) - (b >> 1))).toEqual(upTo(300))
  },
)

test('[herd-wakes-within-budget]: alarms for one moment do not bring all their actors into memory', async () => {
  const { mesh, clock, seen, ticket, inTurn } = await stage()
  const at = clock.wall() + 60_000
  await inTurn(200, (n) => ticket(n).remind(at))
  seen.mostAwake = 0
  await mesh.untilTrue(() => seen.rung === 200, 90_000)
  expect(seen.mostAwake).toBeLessThan(30)
})
