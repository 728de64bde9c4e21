// The app of the rolling tests, for the release that this process runs.

import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { z } from 'zod'
import type { Connection, MeshNode, Workflow } from '../../../node/index.ts'
import { http, library } from './library.ts'

const { Actor } = library

class List extends Actor<{ ids: string[] }> {
  static readonly options = { methods: { length: { read: true } } }
  override state = { ids: [] as string[] }
  add(id: string): number {
    return this.state.ids.push(id)
  }
  length(): number {
    return this.state.ids.length
  }
  all(): string[] {
    return this.state.ids
  }
}

class Job extends Actor {
  begin(list: string, id: string): void {
    this.workflows.start('add', this._add, list, id)
  }
  async _add(flow: Workflow, list: string, id: string): Promise<void> {
    await flow.sleep('pause', 500)
    await flow.step('add', () => this.context.actor(List, list).add(id))
  }
}

/** Each entry also goes to four lists: by a nested call, a send, an alarm and a workflow. */
class Ledger extends Actor<{ ids: string[] }> {
  static readonly options = { methods: { addAtomically: { transaction: true } } }
  override state = { ids: [] as string[] }
  async add(id: string): Promise<void> {
    this.state.ids.push(id)
    await this._list('called').add(id)
    await this._list('sent').send.add(id)
    this.schedule.after(500, this._ring, id)
    await this.context.actor(Job, `${this.context.name} ${id}`).send.begin(`stepped-${this.context.name}`, id)
  }
  addAtomically(id: string): Promise<void> {
    return this.add(id)
  }
  async _ring(id: string): Promise<void> {
    await this._list('rung').add(id)
  }
  _list(way: string) {
    return this.context.actor(List, `${way}-${this.context.name}`)
  }
  all(): string[] {
    return this.state.ids
  }
}

class Box extends Actor<{ value: unknown; rings: number }> {
  override state = { value: undefined as unknown, rings: 0 }
  put(value: unknown): void {
    this.state.value = value
  }
  get(): unknown {
    return this.state.value
  }
  ring(): void {
    this.state.rings++
  }
  fail(): never {
    throw Object.assign(new RangeError('too much'), { limit: 3 })
  }
}

class Arena extends Actor<{ inputs: Record<string, number[]> }, { user: string; receives: number }> {
  static readonly options = { methods: { _tick: { everyMs: 50, pacesMessages: true } } }
  override state = { inputs: {} as Record<string, number[]> }
  protected override onConnect({ user }: Connection<{ user: string }>): void {
    this.state.inputs[user] = []
  }
  protected override onMessage({ user }: Connection<{ user: string }>, input: number): void {
    this.state.inputs[user]!.push(input)
  }
  _tick(): void {
    this.connections.broadcast(this.state.inputs)
  }
}

/** Sends the numbers below `count`. Resolves with the user's inputs, once a tick has broadcast the last. */
export async function play(node: MeshNode, arena: string, user: string, count: number): Promise<number[]> {
  const socket = node.actor(Arena, arena).connect({ user })
  const heard = new Promise<number[]>((resolve) =>
    socket.subscribe((message) => {
      const inputs = (message as Arena['state']['inputs'])[user]!
      if (inputs.includes(count - 1)) resolve(inputs)
    }),
  )
  await socket.opened
  for (let input = 0; input < count; input++, await sleep(7)) socket.send(input)
  const closed = socket.ended.then(({ code }) => assert.fail(`${arena} has closed with ${code}`))
  return Promise.race([heard, closed]).finally(() => socket.close())
}

export const actors = { List, Job, Ledger, Box, Arena }

export const gateway = http.defineGateway({
  user: () => ({ id: 'page' }),
  actors: (expose) => ({
    List: expose(List, { allow: () => true, methods: { add: [z.string()], length: [] } }),
  }),
})

const VALUE = {
  map: new Map([['a', [1, 2]]]),
  set: new Set(['x']),
  when: new Date(86_400_000),
  long: -(2n ** 70n),
  bytes: Uint8Array.of(1, 2),
}

/**
 * Uses everything besides plain calls that needs the host of an actor. Several peers may do so at once. Throws if an
 * answer is wrong.
 */
export async function exercise(node: MeshNode, name: string): Promise<void> {
  await node.call('Box', name, 'put', [VALUE], { durability: 'synced' })
  await assert.rejects(node.call('Box', name, 'fail', []), { name: 'RangeError', message: 'too much' })
  assert.deepEqual(await node.call('Box', name, 'get', []), VALUE)
  // A peer without the journal has to ask its replicas.
  const { records, unreadable } = await node.admin.actors.history('Box', name)
  assert.ok(records.length > 0, `${name} has no history: ${unreadable}`)
  await node.kv.put(name, VALUE)
  assert.deepEqual((await node.kv.get(name))?.value, VALUE)
}
