// The plainest calls, which are the floors of most rows: a feature that stores something costs at least a change.

import { Actor, type MeshNode } from 'actor-mesh'
import { each } from '../harness/drive.ts'
import { type Floor, MANY } from './scene.ts'

/** Every stage has this class. */
export class Tally extends Actor {
  static readonly options = { methods: { count: { read: true }, plus: { read: true } } }
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
  count(): number {
    return this.state.count
  }
  plus(more: number): number {
    return this.state.count + more
  }
}

function calls(name: string, method: 'add' | 'count', items: number, inFlight: number): Floor {
  const work = (node: MeshNode) =>
    each(items, inFlight, (n) => node.actor(Tally, `floor ${n % inFlight}`)[method]())
  return { name, items, work }
}

export const CHANGE = { floor: calls('a change', 'add', 100, 1) }
export const READ = { floor: calls('a read', 'count', 200, 1) }
export const MANY_CHANGES = { floor: calls('one of many changes', 'add', 400, MANY) }
