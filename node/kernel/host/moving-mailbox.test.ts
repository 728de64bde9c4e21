// A move waits for the actor's running write, which may wait for a call to that same actor.

import { expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'

/** Methods wait at this gate once they have their actor's turn, until the moves have begun. */
let gate = Promise.withResolvers<void>()

/** Each account has a shard of its own, whose move waits for a write without any limit. */
class Account extends Actor<{ cents: number }> {
  static readonly options: ActorOptions = {
    resources: {},
    methods: { look: { read: true }, transfer: { transaction: true } },
  }
  override state = { cents: 100 }
  look(): number {
    return this.state.cents
  }
  /** Each actor passes the cent on to the next one of `way`. */
  async take(...way: string[]): Promise<void> {
    const [next, ...rest] = way
    if (next === undefined) this.state.cents++
    else await this.context.actor(Account, next).take(...rest)
  }
  async give(to: string, ...way: string[]): Promise<void> {
    this.state.cents--
    await gate.promise
    await this.context.actor(Account, to).take(...way)
  }
  async transfer(to: string): Promise<void> {
    await this.give(to)
  }
}

async function accounts(): Promise<KernelMesh> {
  gate = Promise.withResolvers()
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [Account])
  for (const name of ['ada', 'bob', 'cem']) await mesh.await(account(mesh, name).take())
  return mesh
}

const account = (mesh: KernelMesh, name: string) => mesh.node('a').runtime.ref(Account, name)

/** Resolves when the actor has begun to leave its host, and gives that host. */
async function beginMove(mesh: KernelMesh, name: string): Promise<string> {
  const key = `Account/${name}` as ActorKey
  const from = mesh.hostOf(key)
  await mesh.clock.run(100)
  await mesh.await(mesh.move(key))
  await mesh.untilTrue(() => mesh.node(from).runtime.host.awake(key)?.isLeaving === true)
  return from
}

/** Opens the gate in the midst of the moves. Everything has to end long before a time-out. Gives the errors of the calls. */
async function errorsDuringMoves(
  mesh: KernelMesh,
  moving: readonly string[],
  calls: readonly Promise<unknown>[],
): Promise<readonly unknown[]> {
  const settled = Promise.allSettled(calls)
  const hosts = new Map<string, string>()
  for (const name of moving) hosts.set(name, await beginMove(mesh, name))
  gate.resolve()
  const outcomes = await mesh.await(settled, 2000)
  for (const [name, from] of hosts) await mesh.untilTrue(() => mesh.hostOf(`Account/${name}`) !== from, 2000)
  let cents = 0
  for (const name of ['ada', 'bob', 'cem']) cents += await mesh.await(account(mesh, name).look())
  expect(cents).toBe(303)
  return outcomes.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
}

const REFUSED = { code: 'REENTRANT_CALL', executed: 'no' }

test.each([[['ada']], [['bob']], [['ada', 'bob']]])(
  '[mailbox-outlasts-drain] two actors call each other while %j move: one call is refused',
  async (moving) => {
    const mesh = await accounts()
    const calls = [account(mesh, 'ada').give('bob'), account(mesh, 'bob').give('ada')]
    expect(await errorsDuringMoves(mesh, moving, calls)).toMatchObject([REFUSED])
  },
)

test.each([
  ['ada', []],
  ['bob', ['cem', 'ada']],
])('a call that comes back to its moving actor is refused: to %s, and on to %j', async (to, way) => {
  const mesh = await accounts()
  const errors = await errorsDuringMoves(mesh, ['ada'], [account(mesh, 'ada').give(to, ...way)])
  expect(errors).toMatchObject([{ code: 'REENTRANT_CALL' }])
})

test.each(['ada', 'bob'])('two transactions deadlock while %s moves: both commit', async (moving) => {
  const mesh = await accounts()
  const older = account(mesh, 'ada').transfer('bob')
  await mesh.clock.run(50)
  expect(await errorsDuringMoves(mesh, [moving], [older, account(mesh, 'bob').transfer('ada')])).toEqual([])
})

test('[no-false-deadlock] calls that only wait for the move run at the next owner, once', async () => {
  const mesh = await accounts()
  const first = account(mesh, 'ada').give('cem')
  await beginMove(mesh, 'ada')
  const behind = account(mesh, 'bob').take('ada')
  await mesh.clock.run(10_000)
  expect(await mesh.await(account(mesh, 'ada').look())).toBe(101)
  gate.resolve()
  await mesh.await(Promise.all([first, behind]), 2000)
  expect(await mesh.await(account(mesh, 'ada').look())).toBe(101)
  expect(await mesh.await(account(mesh, 'cem').look())).toBe(102)
})
