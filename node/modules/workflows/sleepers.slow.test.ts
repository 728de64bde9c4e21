// Steps that wait for a slot, on hosts with room for a few actors.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { Workflow } from '../../api/workflow-types.ts'

const ACTOR_BUDGET = 150_000
const HOUR = 3600_000
const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n)

async function stage(peers = 'a') {
  const seen = { starts: 0, replays: 0, posted: [] as number[] }
  const door = Promise.withResolvers<void>()
  class Ticket extends Actor {
    override state = { text: '' }
    override onActivate(): void {
      seen.starts++
    }
    announce(n: number): void {
      this.workflows.start(`${n}`, this._post, n)
    }
    cancel(n: number): void {
      this.workflows.cancel(`${n}`)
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
  for (const peer of peers) await mesh.add(peer, [Ticket], { limits: { actorBytes: ACTOR_BUDGET } })
  const { runtime } = mesh.node('a')
  const ticket = (n: number) => runtime.ref(Ticket, `${n}`)
  const inTurn = async (count: number, call: (n: number) => Promise<unknown>): Promise<void> => {
    for (const n of upTo(count)) await mesh.await(call(n))
    await mesh.clock.run(5000)
  }
  return { mesh, runtime, seen, door, ticket, inTurn }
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

test('[note-only-defers]: a sleeper goes on after a restart, a move and a crash', {
  tags: 'night',
}, async () => {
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

test('[bounded-slot-queues]: the steps beyond a full queue wait in their records, and all run', {
  tags: 'night',
}, async () => {
  const { mesh, seen, door, ticket, inTurn } = await stage()
  await inTurn(200, (n) => ticket(n).announce(n))
  await mesh.clock.run(100_000)
  door.resolve()
  await mesh.untilTrue(() => seen.posted.length === 200, 300_000)
  expect(seen.posted.slice(0, 150)).toEqual(upTo(150))
  expect(seen.posted).not.toEqual(upTo(200))
})
