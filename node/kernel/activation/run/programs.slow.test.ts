// Runs random programs of calls on the mesh, while hosts are lost and actors move, and on plain objects in memory. The
// answers must be the same. Each client has its own actors and makes one step after the other, so every answer is
// known.

import { expect, test } from 'vitest'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { seededRandom } from '../../../../testnet/random.ts'
import type { ActorRef } from '../../../api/actor.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { type ActorError, hasCode } from '../../../api/errors.ts'
import { Trouble } from '../../test-support/trouble.ts'

type Entry = readonly [key: string, value: number]

class Account extends Actor<{ values: Map<string, number>; friend: ActorRef<Account> | null }> {
  static readonly options: ActorOptions = { methods: { get: { read: true }, entries: { read: true } } }
  override state = { values: new Map<string, number>(), friend: null as ActorRef<Account> | null }
  add(key: string, by: number): number {
    const value = (this.state.values.get(key) ?? 0) + by
    this.state.values.set(key, value)
    return value
  }
  remove(key: string): boolean {
    return this.state.values.delete(key)
  }
  get(key: string): number | undefined {
    return this.state.values.get(key)
  }
  addThenThrow(key: string, by: number): never {
    this.add(key, by)
    throw new RangeError(`not ${by}`)
  }
  befriend(friend: ActorRef<Account>): void {
    this.state.friend = friend
  }
  /** Calls the actor through the reference in its state. */
  async move(key: string, by: number): Promise<readonly [own: number, theirs: number]> {
    const own = this.add(key, -by)
    return [own, (await this.state.friend?.add(key, by)) ?? 0]
  }
  entries(): Entry[] {
    return [...this.state.values]
  }
}

const PEERS = ['a', 'b', 'c', 'd', 'e']
const CLIENTS = ['a', 'b']
const KEYS = ['x', 'y', 'z']

/** The two accounts of one client, in the mesh and in memory. */
class Program {
  readonly #mesh: KernelMesh
  readonly #random: () => number
  readonly #client: string
  readonly #models: readonly Map<string, number>[] = [new Map(), new Map()]
  readonly counts = { steps: 0, cancelled: 0 }

  constructor(mesh: KernelMesh, random: () => number, client: string) {
    this.#mesh = mesh
    this.#random = random
    this.#client = client
  }

  async run(steps: number): Promise<void> {
    await this.#account(0).befriend(this.#account(1))
    await this.#account(1).befriend(this.#account(0))
    for (let step = 0; step < steps; step++) {
      await this.#step(this.#int(2), KEYS[this.#int(KEYS.length)]!, this.#int(10) + 1)
      this.counts.steps++
    }
    for (const which of [0, 1]) await this.#list(which)
  }

  #int(below: number): number {
    return Math.floor(this.#random() * below)
  }
  #account(which: number): ActorRef<Account> {
    const { runtime } = this.#mesh.node(this.#client)
    return runtime.ref(Account, `${this.#client}-${which}`).with({ timeoutMs: 60_000 })
  }
  #add(which: number, key: string, by: number): number {
    const value = (this.#models[which]!.get(key) ?? 0) + by
    this.#models[which]!.set(key, value)
    return value
  }

  async #step(which: number, key: string, by: number): Promise<void> {
    const account = this.#account(which)
    const model = this.#models[which]!
    const kind = this.#int(10)
    if (kind < 3) expect(await account.add(key, by)).toBe(this.#add(which, key, by))
    else if (kind === 3) expect(await account.get(key)).toBe(model.get(key))
    else if (kind === 4) expect(await account.remove(key)).toBe(model.delete(key))
    else if (kind === 5) {
      const error = (await account.addThenThrow(key, by).catch((caught: unknown) => caught)) as ActorError
      expect([error.name, error.message]).toEqual(['RangeError', `not ${by}`])
    } else if (kind === 6)
      expect(await account.move(key, by)).toEqual([this.#add(which, key, -by), this.#add(1 - which, key, by)])
    else if (kind === 7) await this.#list(which)
    else if (kind === 8) await this.#many(which, key, by)
    else await this.#cancel(which, key, by)
  }

  async #list(which: number): Promise<void> {
    expect(await this.#account(which).entries()).toEqual([...this.#models[which]!])
  }

  async #many(which: number, key: string, by: number): Promise<void> {
    const account = this.#account(which)
    const answers = await Promise.all(Array.from({ length: by }, () => account.add(key, 1)))
    const expected = Array.from({ length: by }, () => this.#add(which, key, 1))
    expect(answers.sort((a, b) => a - b)).toEqual(expected)
  }

  /** A failed call took effect or did not. From the first read on, the result stays the same. */
  async #cancel(which: number, key: string, by: number): Promise<void> {
    const giveUp = new AbortController()
    const call = this.#account(which).with({ signal: giveUp.signal }).add(key, by)
    this.#mesh.clock.set(this.#random() * 15, () => giveUp.abort())
    const before = this.#models[which]!.get(key)
    const answer: unknown = await call.catch((error: unknown) => error)
    if (hasCode(answer, 'CALL_CANCELLED')) {
      this.counts.cancelled++
      const now = await this.#account(which).add(key, 0)
      expect([before ?? 0, ...(answer.executed === 'no' ? [] : [(before ?? 0) + by])]).toContain(now)
      this.#models[which]!.set(key, now)
    } else expect(answer).toBe(this.#add(which, key, by))
  }
}

async function run(seed: number): Promise<Program[]> {
  const random = seededRandom(seed * 104_729)
  const mesh = kernelMesh(seed)
  for (const name of PEERS) await mesh.add(name, [Account])
  const programs = CLIENTS.map((client) => new Program(mesh, random, client))
  const actors = CLIENTS.flatMap((client) => [0, 1].map((which) => `Account/${client}-${which}` as ActorKey))
  const trouble = new Trouble({ mesh, random, peers: PEERS, callers: CLIENTS, actors })
  const running = Promise.all(programs.map((program) => program.run(40)))
  let over = false
  const end = (): void => {
    over = true
  }
  running.then(end, end)
  while (!over) {
    await mesh.clock.run(random() * 60)
    if (random() < 0.5) await trouble.next()
    if (random() < 0.1) await trouble.end()
  }
  await running
  return programs
}

test('[no-acknowledged-call-is-lost], [exactly-once-in-state], [atomic-calls]: random programs of calls with kills give the answers of plain objects', async () => {
  const seeds = Number(process.env['SEEDS'] ?? 10)
  const first = Number(process.env['SEED'] ?? 1)
  const total = { steps: 0, cancelled: 0 }
  for (let seed = first; seed < first + seeds; seed++) {
    const programs = await run(seed).catch((error: Error) => {
      throw new Error(`seed ${seed}: ${error.message}`, { cause: error })
    })
    for (const { counts } of programs) {
      total.steps += counts.steps
      total.cancelled += counts.cancelled
    }
  }
  expect(total.steps).toBe(seeds * CLIENTS.length * 40)
  expect(total.cancelled).toBeGreaterThan(0)
})
