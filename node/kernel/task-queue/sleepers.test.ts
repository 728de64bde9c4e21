// Work that only waits, on hosts with room for a few actors.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { Workflow } from '../../api/workflow-types.ts'

const ACTOR_BUDGET = 150_000
const HOUR = 3600_000
const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n)

async function stage(peers = 'a') {
  const seen = { starts: 0, replays: 0, mostAwake: 0, posted: [] as number[], rung: 0 }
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
    announce(n: number): void {
      this.workflows.start(`${n}`, this._post, n)
    }
    cancel(n: number): void {
      this.workflows.cancel(`${n}`)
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
    async _post(flow: Workflow, n: number): Promise<void> {
      seen.replays++
      const post = (): Promise<void> => {
        seen.posted.push(n)
        return door.promise
      }
      await flow.step('post', post, { timeoutMs: HOUR, limit: { name: 'hooks', concurrency: 1 } })
    }
  }
  const mesh = runtimeMesh()
  for (const peer of peers) await mesh.add(peer, [Ticket, Inbox], { limits: { actorBytes: ACTOR_BUDGET } })
  const { runtime, clock } = mesh.node('a')
  const ticket = (n: number) => runtime.ref(Ticket, `${n}`)
  const inTurn = async (count: number, call: (n: number) => Promise<unknown>): Promise<void> => {
    for (const n of upTo(count)) await mesh.await(call(n))
    await mesh.clock.run(5000)
  }
  return { mesh, runtime, clock, seen, door, ticket, inTurn, inbox: runtime.ref(Inbox, 'main') }
}

test('actors sleep while they wait for a slot, keep their order, and give way when they are cancelled or deleted', async () => {
  const { mesh, runtime, seen, door, ticket, inTurn } = await stage()
  await inTurn(60, (n) => ticket(n).announce(n))
  await mesh.clock.run(60_000)
  expect(runtime.host.count).toBeLessThan(25)
  expect(seen.starts).toBe(60)
  await mesh.await(Promise.all([ticket(1).cancel(1), runtime.delete('Ticket', '2'), ticket(3).cancel(99)]))
  door.resolve()
  await mesh.clock.run(10_000)
  expect(seen.posted).toEqual([0, ...upTo(60).slice(3)])
})

test('[note-only-defers]: a sleeper goes on after a restart, a move and a crash', async () => {
  const { mesh, runtime, seen, door, ticket, inTurn } = await stage('abc')
  await inTurn(120, (n) => ticket(n).announce(n))
  await mesh.await(runtime.restart('Ticket', '1', {}))
  await mesh.await(mesh.move(`Ticket/${upTo(120).find((n) => n > 1 && mesh.hostOf(`Ticket/${n}`) === 'a')}`))
  await mesh.await(mesh.roll('b'))
  mesh.crash('c')
  await mesh.clock.run(20_000)
  door.resolve()
  await mesh.untilTrue(() => new Set(seen.posted).size === 120, 30_000)
})

test('[freed-slot-is-announced]: after a long wait, the slot passes from host to host at once', async () => {
  const { mesh, seen, door, ticket, inTurn } = await stage('abc')
  await inTurn(30, (n) => ticket(n).announce(n))
  await mesh.clock.run(70_000)
  door.resolve()
  await mesh.clock.run(4000)
  expect(seen.posted).toHaveLength(30)
})

test('[waiting-workflow-stays-dormant]: a busy actor keeps no waiting runs, and a call replays none', async () => {
  const { mesh, runtime, seen, door, ticket, inTurn } = await stage()
  await inTurn(140, (n) => ticket(n % 7).announce(n))
  await inTurn(21, (n) => ticket(n % 7).cancel(999))
  expect(seen.starts).toBeGreaterThan(7)
  expect(seen.replays).toBe(140)
  expect(runtime.host.awake('Ticket/0' as never)?.live?.companions).toMatchObject([{ size: 1 }])
  door.resolve()
  await mesh.untilTrue(() => seen.posted.length === 140)
  expect(seen.replays).toBeLessThan(280)
})

test('[bounded-slot-queues]: the steps beyond a full queue wait in their records, and all run', async () => {
  const { mesh, seen, door, ticket, inTurn } = await stage()
  await inTurn(200, (n) => ticket(n).announce(n))
  await mesh.clock.run(100_000)
  door.resolve()
  await mesh.untilTrue(() => seen.posted.length === 200, 300_000)
  expect(seen.posted.slice(0, 150)).toEqual(upTo(150))
  expect(seen.posted).not.toEqual(upTo(200))
})

test.each(['slow', 'broken', 'failing'])(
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
