// A deployment lets running work finish under the code with which it began. The next release makes one more call, so that release
// would fail each rerun of a checkout.

import { expect, test } from 'vitest'
import { Actor, type Workflow } from '../node/index.ts'
import { leave } from '../node/peer/leave.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'

const BANK_MS = 8000

/** `old` has all shards and the old release. `app` hosts nothing. */
async function stage() {
  const app = nameOf(0)
  const old = nameOf(1)
  /** The work that has begun, each time. */
  const begun: string[] = []
  const pause = (ms: number): Promise<void> => new Promise((resolve) => void at.mesh.clock.set(ms, resolve))

  class Cart extends Actor {
    static readonly actorName = 'Ledger'
    override state = { held: 0 }
    reserve(): void {
      this.state.held++
    }
    async checkout(ms = BANK_MS): Promise<string> {
      begun.push(this.context.name)
      await this.context.actor(Cart, `seat of ${this.context.name}`).reserve()
      await pause(ms)
      await this.context.actor(Cart, `ticket of ${this.context.name}`).reserve()
      return 'paid'
    }
    plan(ms: number): void {
      this.schedule.after(0, this.checkout, ms)
    }
    ship(ms: number): void {
      this.workflows.start('shipping', this._ship, ms)
    }
    async _ship(flow: Workflow, ms: number): Promise<void> {
      await flow.step('pack', () => {
        begun.push('step')
        return pause(ms)
      })
    }
  }
  class NextCart extends Cart {
    override async checkout(ms = BANK_MS): Promise<string> {
      await this.context.actor(Cart, 'visits').reserve()
      return super.checkout(ms)
    }
  }

  const at: ActorMesh = await meshOf(4, {
    types: (id) => [id === old || id === app ? Cart : NextCart],
    settings: { tickMs: 100, shards: 2, rebalanceMoves: 0 },
    describe: (id) => ({ canHost: id !== app }),
  })
  const { mesh } = at
  const cart = (name: string) => at.runtimes.get(app)!.ref(Cart, name)
  for (const name of 'abcdefgh') {
    await mesh.await(cart(name).reserve())
    if (at.owner(name) !== old) await at.move(name, old)
  }
  const deploy = (): Promise<void> => mesh.await(leave(mesh.peers.get(old)!.driver, at.runtimes.get(old)!))
  const moveAway = async (name: string): Promise<void> => {
    const to = nameOf(2)
    const { key: shard, epoch } = at.entry(name)!
    await mesh.await(mesh.peers.get(app)!.driver.command({ kind: 'move', shard, epoch, to }))
    await mesh.until('the shard has moved', () => at.owner(name) === to)
  }
  /** A new customer begins a checkout every half second. The result stops that, and resolves with the different outcomes. */
  const customers = (): (() => Promise<string[]>) => {
    const outcomes: Promise<string>[] = []
    let isOpen = true
    const arrive = (): void => {
      if (!isOpen) return
      outcomes.push(code(cart(`cart ${outcomes.length}`).checkout()))
      mesh.clock.set(500, arrive)
    }
    arrive()
    return async () => {
      isOpen = false
      return [...new Set(await mesh.await(Promise.all(outcomes)))]
    }
  }
  const repeated = (): string[] => begun.filter((work, index) => begun.indexOf(work) !== index)
  return { at, mesh, cart, deploy, moveAway, customers, begun, repeated }
}

test.each(['leave', 'move'])(
  '[bounded-drain]: a %s lets a call, a send, an alarm and a step of twenty seconds finish',
  async (how) => {
    const { at, mesh, cart, deploy, moveAway, begun } = await stage()
    const answer = code(cart('a').checkout(20_000))
    await mesh.await(Promise.all([cart('b').send.checkout(20_000), cart('c').plan(20_000)]))
    await mesh.await(cart('d').ship(20_000))
    await mesh.clock.run(500)
    if (how === 'leave') await deploy()
    else await moveAway('d')
    expect(await mesh.await(answer)).toBe('"paid"')
    await mesh.clock.run(5000)
    expect([begun.toSorted(), at.failed]).toEqual([['a', 'b', 'c', 'step'], []])
  },
)

test('[slow-methods-begin-elsewhere]: new customers neither keep the peer, nor lose their checkouts', async () => {
  const { mesh, deploy, customers, repeated } = await stage()
  const close = customers()
  await mesh.clock.run(BANK_MS)
  const began = mesh.clock.now
  await deploy()
  expect(mesh.clock.now - began).toBeLessThan(1.5 * BANK_MS)
  expect([await close(), repeated()]).toEqual([['"paid"'], []])
})

test('[fifo-per-caller]: a quick call does not pass the slow one that a leave holds back', async () => {
  const { at, mesh, cart, begun } = await stage()
  const old = at.owner('a')!
  const [first, second, third] = [...'abcdefgh'].filter((name) => at.entry(name)!.key === at.entry('a')!.key)
  for (const name of [first!, second!]) watch(cart(name).checkout())
  await mesh.clock.run(1000)
  const deployed = leave(mesh.peers.get(old)!.driver, at.runtimes.get(old)!)
  await mesh.clock.run(3000)
  const slow = cart(third!).checkout(0)
  const hasSlowBegun = cart(third!)
    .reserve()
    .then(() => begun.includes(third!))
  await mesh.await(deployed)
  expect(await mesh.await(Promise.all([slow, hasSlowBegun]))).toEqual(['paid', true])
})

test('[slow-work-holds-only-its-shard]: a step that outlasts the leave costs no checkout', async () => {
  const { at, mesh, cart, deploy, customers, repeated } = await stage()
  await mesh.await(cart('a').ship(60_000))
  const close = customers()
  await mesh.clock.run(BANK_MS)
  await deploy()
  expect(await close()).toEqual(['"paid"'])
  await mesh.clock.run(5000)
  expect([repeated(), at.failed]).toEqual([['step'], []])
})

test('[hold-in-proportion]: a call that hangs does not hold up its method at other actors', async () => {
  const { at, mesh, cart, deploy } = await stage()
  const neighbour = [...'bcdefgh'].find((name) => at.entry(name)!.key === at.entry('a')!.key)!
  watch(cart('a').checkout(60_000))
  await mesh.clock.run(1000)
  const waits: number[] = []
  const buyOften = async (): Promise<void> => {
    for (const end = mesh.clock.now + 20_000; mesh.clock.now < end;) {
      const began = mesh.clock.now
      await cart(neighbour).checkout(100)
      waits.push(mesh.clock.now - began)
    }
  }
  const buying = buyOften()
  await deploy()
  await buying
  expect(Math.max(...waits)).toBeLessThan(1000)
})
