import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorRef } from '../../node/index.ts'
import { Counter } from '../../node/kernel/test-support/types.ts'
import { createTestMesh } from './index.ts'

describe('the collections of a state find a reference by its actor', () => {
  type Member = ActorRef<Counter>
  class Club extends Actor {
    static readonly options = { methods: { has: { read: true } } }
    override state = { set: new Set<Member>(), dues: new Map<Member, number>(), list: [] as Member[] }
    join(...members: Member[]) {
      const { set, dues, list } = this.state
      for (const member of members) {
        set.add(member)
        dues.set(member, (dues.get(member) ?? 0) + 1)
        if (!list.includes(member)) list.push(member)
      }
      return [set.size, [...dues.values()], list.length]
    }
    leave(name: string) {
      const { set, dues, list } = this.state
      const member = this.context.actor(Counter, name).with({ timeoutMs: 5 })
      const places = [list.indexOf(member), list.lastIndexOf(member), list.indexOf(member, 1)]
      this.state.list = list.filter((_, at) => at !== places[0])
      return [set.delete(member), dues.delete(member), set.has(member), ...places]
    }
    has(member: Member) {
      return this.state.set.has(member)
    }
  }

  async function club() {
    const mesh = await createTestMesh({ actors: { Club, Counter } })
    onTestFinished(() => mesh.close())
    return { mesh, club: mesh.actor(Club, 'chess'), member: (name: string) => mesh.node.actor(Counter, name) }
  }

  test('within a call, in later calls, and after a crash', async () => {
    const { mesh, club: chess, member } = await club()
    expect(await chess.join(member('ada'), member('bob'), member('ada'))).toEqual([2, [2, 1], 2])
    expect(await chess.join(mesh.node.actor(Counter, 'bob', 7))).toEqual([2, [2, 2], 2])
    await mesh.crash(mesh.hostOf(chess))
    expect(await chess.leave('ada')).toEqual([true, true, false, 0, 0, -1])
    expect(await chess.leave('ada')).toEqual([false, false, false, -1, -1, -1])
    expect(await chess.join(member('bob'), member('ada'))).toEqual([2, [3, 1], 2])
  })

  test('a watch follows such a look-up', async () => {
    const { mesh, club: chess, member } = await club()
    await chess.join(member('bob'))
    const seen: (boolean | undefined)[] = []
    const watch = chess.watch.has(member('ada'))
    watch.subscribe(({ value }) => value === seen.at(-1) || seen.push(value))
    for (const change of [() => {}, () => chess.join(member('ada')), () => chess.leave('ada')]) {
      await change()
      await mesh.settle()
    }
    watch.close()
    expect(seen).toEqual([false, true, false])
  })
})
