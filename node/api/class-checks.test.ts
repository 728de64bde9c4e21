// The compiler runs these tests. The functions that hold mistakes are never called.

import { expect, expectTypeOf, test } from 'vitest'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { createNode, defineMesh, type MeshNode } from '../index.ts'
import { statusOfRef } from '../kernel/test-support/refs.ts'
import { Actor, type ActorClass, type ActorRef } from './actor.ts'
import type { ActorOptions } from './actor-options.ts'
import type { CheckedClass, RESERVED_METHODS } from './class-checks.ts'
import type { Watch } from './watch.ts'

class Room extends Actor<{ lines: string[] }> {
  override state = { lines: [] as string[] }
  title = ''
  say(text: string) {
    return this.state.lines.push(text)
  }
  last(count: number) {
    return this.state.lines.slice(-count)
  }
  async slowly() {}
  _tidy() {}
  protected tick() {}
}
class Exact extends Room {
  static readonly options = {
    methods: { last: { read: true }, slowly: { read: true }, say: { creates: true, durability: 'manual' } },
    owner: 'head',
  }
}
class Annotated extends Room {
  static readonly options: ActorOptions = { methods: { lats: { read: true } } }
}
class Typo extends Room {
  static readonly options = { methods: { lats: { read: true } } }
}

type Verdict<Class> = Extract<CheckedClass<Class>, string>
type With<Options> = Verdict<typeof Room & { options: Options }>

test('each mistake in the options is named', () => {
  expectTypeOf<Verdict<typeof Typo>>().toEqualTypeOf<'options.methods names lats, which is not a method'>()
  expectTypeOf<
    With<{ methods: { title: { read: boolean }; _tidy: { read: boolean } } }>
  >().toEqualTypeOf<`options.methods.${'title' | '_tidy'} is a read, but not a public method`>()
  expectTypeOf<
    With<{ methods: { say: { volatile: boolean } } }>
  >().toEqualTypeOf<'options.methods.say is volatile, but not a read'>()
  expectTypeOf<
    With<{ methods: { say: { creates: boolean; transactoin: boolean } } }>
  >().toEqualTypeOf<'options.methods.say.transactoin does not exist'>()
  expectTypeOf<With<{ idleMs: 1; readonly: [] }>>().toEqualTypeOf<'options.readonly does not exist'>()
  expectTypeOf<
    With<{ retry: { factor: 2; atempts: 1 } }>
  >().toEqualTypeOf<'options.retry.atempts does not exist'>()
})

test('what is right, or cannot be known, passes', () => {
  expectTypeOf<Verdict<typeof Room | typeof Exact | typeof Annotated | ActorClass>>().toBeNever()
  expectTypeOf<
    With<{
      methods: { _tidy: { everyMs: number }; tick: { durability: string } }
      labels: { zone: 'a' }
      replicas: 5
    }>
  >().toBeNever()
  expectTypeOf<With<{ methods: { constructor: { creates: boolean } } }>>().toBeNever()
})

test('a reserved name is refused for a method, and not for a field', async () => {
  class Awaited extends Actor {
    status = 'a field'
    // biome-ignore lint/suspicious/noThenProperty: it is the mistake
    then() {}
    send() {}
    watch() {}
  }
  expectTypeOf<Verdict<typeof Awaited>>().toEqualTypeOf<"a method can't be named then: rename it">()
  expectTypeOf<Exclude<keyof ActorRef<Actor>, (typeof RESERVED_METHODS)[number]>>().toEqualTypeOf<
    'send' | 'watch'
  >()
  // @ts-expect-error: reserved
  await expect(createTestMesh({ actors: { Awaited } })).rejects.toThrow("Awaited.then can't be called")
})

test('mistakes are reported where the classes are given', () => {
  const errors = (dataDir: string): unknown[] => [
    // @ts-expect-error: a typo
    defineMesh({ actors: { Exact, Typo } }),
    // @ts-expect-error: a typo
    createNode({ dataDir, actors: { Exact, Typo } }),
    // @ts-expect-error: a typo, in a list
    createNode({ dataDir, actors: [Exact, Typo] }),
    // @ts-expect-error: a typo
    createTestMesh({ actors: { Typo } }),
    // @ts-expect-error: no actor
    createTestMesh({ actors: { Date } }),
    // @ts-expect-error: no such option
    createTestMesh({ actors: { Exact }, pears: 3 }),
    createNode({ ...defineMesh({ actors: { Room, Exact, Annotated } }), dataDir }),
  ]
  expectTypeOf(errors).toBeFunction()
})

test('only reads can be watched', () => {
  const errors = (node: MeshNode, { context }: Room): unknown[] => [
    expectTypeOf(node.actor(Exact, 'a').watch.last).toEqualTypeOf<(count: number) => Watch<string[]>>(),
    // @ts-expect-error: it writes
    node.actor(Exact, 'a').watch.say(''),
    // @ts-expect-error: it writes
    context.actor(Exact, 'a').with({}).watch.say(''),
    node.actor(Exact, 'a').watch.slowly(),
    // @ts-expect-error: the class has no reads
    node.actor(Room, 'a').watch.last(1),
    node.actor(Annotated, 'a').watch.say(''),
    node.actor(Exact, 'a') satisfies ActorRef<Exact>,
    node.actor(Room, 'a') satisfies ActorRef<Room>,
  ]
  expectTypeOf(errors).toBeFunction()
})

test('actors that call themselves and each other need no return types', () => {
  const nameOf = (ref: ActorRef<Ping>): string | undefined => statusOfRef(ref)?.name
  class Ping extends Actor<{ friend?: ActorRef<Pong> }> {
    static readonly options = { methods: { count: { read: true } } } as const
    count() {
      return 1
    }
    own() {
      return this.context.actor(Ping, 'b').count()
    }
    async other() {
      this.state.friend = this.context.actor(Pong, 'b')
      return (await this.context.actor(Pong, 'b').back()) + 1
    }
    watched() {
      return this.context.actor(Ping, 'b').watch.count()
    }
    passed() {
      return nameOf(this.context.actor(Ping, 'b'))
    }
  }
  class Pong extends Actor {
    back() {
      return this.context.actor(Ping, 'a').own()
    }
  }
  const { actors } = defineMesh({ actors: { Ping, Pong } })
  expectTypeOf(actors.Ping).toEqualTypeOf<typeof Ping>()
  expectTypeOf<Ping['other']>().toEqualTypeOf<() => Promise<number>>()
  expectTypeOf<Ping['watched']>().toEqualTypeOf<() => Watch<number>>()
  expectTypeOf<Ping['passed']>().toEqualTypeOf<() => string | undefined>()
})

test('actorState has the state of the class', () => {
  const read = async (node: MeshNode) => {
    expectTypeOf((await node.admin.actors.state(Room, 'a')).state).toEqualTypeOf<{ lines: string[] }>()
    expectTypeOf((await node.admin.actors.state('Room', 'a')).state).toEqualTypeOf<object>()
  }
  expectTypeOf(read).toBeFunction()
})
