// The compiler runs these tests. The functions that hold mistakes are never called.

import { expect, expectTypeOf, test } from 'vitest'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { createNode, defineMesh, type MeshNode } from '../index.ts'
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
  static readonly options = { readOnly: ['last', 'slowly'], creates: ['say'] } as const
}
class Widened extends Room {
  static readonly options = { readOnly: ['lats'] }
}
class Annotated extends Room {
  static readonly options: ActorOptions = { readOnly: ['lats'] }
}
class Typo extends Room {
  static readonly options = { readOnly: ['lats'] } as const
}

type Verdict<Class> = Extract<CheckedClass<Class>, string>
type With<Options> = Verdict<typeof Room & { options: Options }>

test('each mistake in the options is named', () => {
  expectTypeOf<
    Verdict<typeof Typo>
  >().toEqualTypeOf<'options.readOnly names lats, which is not a public method'>()
  expectTypeOf<
    With<{ readOnly: ['title', '_tidy'] }>
  >().toEqualTypeOf<`options.readOnly names ${'title' | '_tidy'}, which is not a public method`>()
  expectTypeOf<
    With<{ creates: ['sya'] }>
  >().toEqualTypeOf<'options.creates names sya, which is not a public method'>()
  expectTypeOf<
    With<{ readOnly: ['last']; creates: ['last'] }>
  >().toEqualTypeOf<'options.creates names last, which is in readOnly'>()
  expectTypeOf<
    With<{ checkpointPerMethod: { sya: 'manual' } }>
  >().toEqualTypeOf<'options.checkpointPerMethod names sya, which is not a method'>()
  expectTypeOf<With<{ idleMs: 1; readonly: [] }>>().toEqualTypeOf<'options.readonly does not exist'>()
  expectTypeOf<
    With<{ retry: { factor: 2; atempts: 1 } }>
  >().toEqualTypeOf<'options.retry.atempts does not exist'>()
})

test('what is right, or cannot be known, passes', () => {
  expectTypeOf<
    Verdict<typeof Room | typeof Exact | typeof Widened | typeof Annotated | ActorClass>
  >().toBeNever()
  expectTypeOf<
    With<{ checkpointPerMethod: { _tidy: 'manual'; tick: 'manual' }; labels: { zone: 'a' }; replicas: 5 }>
  >().toBeNever()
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
    createNode({ ...defineMesh({ actors: { Room, Exact, Widened, Annotated } }), dataDir }),
  ]
  expectTypeOf(errors).toBeFunction()
})

test('only methods in readOnly can be watched', () => {
  const errors = (node: MeshNode, { context }: Room): unknown[] => [
    expectTypeOf(node.actor(Exact, 'a').watch.last).toEqualTypeOf<(count: number) => Watch<string[]>>(),
    // @ts-expect-error: it writes
    node.actor(Exact, 'a').watch.say(''),
    // @ts-expect-error: it writes
    context.actor(Exact, 'a').with({}).watch.say(''),
    node.actor(Exact, 'a').watch.slowly(),
    // @ts-expect-error: the class has no reads
    node.actor(Room, 'a').watch.last(1),
    node.actor(Widened, 'a').watch.say(''),
    node.actor(Annotated, 'a').watch.say(''),
    node.actor(Exact, 'a') satisfies ActorRef<Exact>,
    node.actor(Room, 'a') satisfies ActorRef<Room>,
  ]
  expectTypeOf(errors).toBeFunction()
})

test('actors that call themselves and each other need no return types', () => {
  const nameOf = (ref: ActorRef<Ping>): string | undefined => ref.status()?.name
  class Ping extends Actor<{ friend?: ActorRef<Pong> }> {
    static readonly options = { readOnly: ['count'] } as const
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
    expectTypeOf((await node.actorState(Room, 'a')).state).toEqualTypeOf<{ lines: string[] }>()
    expectTypeOf((await node.actorState('Room', 'a')).state).toEqualTypeOf<object>()
  }
  expectTypeOf(read).toBeFunction()
})
