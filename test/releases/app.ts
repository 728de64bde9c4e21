// The app of rolling.alone.test.ts.

import { strict as assert } from 'node:assert'
import { Actor, type MeshNode } from '../../node/index.ts'

class List extends Actor<{ ids: string[] }> {
  override state = { ids: [] as string[] }
  add(id: string): number {
    return this.state.ids.push(id)
  }
  all(): string[] {
    return this.state.ids
  }
}

/** Each entry also goes to two lists: by a nested call, and by a send. */
class Ledger extends Actor<{ ids: string[] }> {
  override state = { ids: [] as string[] }
  async add(id: string): Promise<void> {
    this.state.ids.push(id)
    await this.context.actor(List, `called-${this.context.name}`).add(id)
    await this.context.actor(List, `sent-${this.context.name}`).send.add(id)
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

export const actors = { List, Ledger, Box }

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
