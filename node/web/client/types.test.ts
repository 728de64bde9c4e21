// The compiler runs these tests: the types that lead from `user` and a class through a gateway to a client.

import { expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { Actor, defineMesh, index, type MeshNode } from '../../index.ts'
import { createGateway, defineGateway, USER } from '../http/index.ts'
import type { Client, ClientWatch } from './types.ts'

interface Member {
  id: string
  team: string
}

class Room extends Actor {
  static readonly options = { methods: { view: { read: true }, slowly: { read: true } } }
  static readonly indexes = { byTeam: index(() => ({ key: ['a' as string, 1 as number] })) }
  say(_from: Member, _text: string) {}
  view() {
    return 1
  }
  async slowly() {}
}

test('allow and range know the user, and a client knows the reads', () => {
  const gateway = defineGateway({
    async user(request) {
      return request.url ? { id: 'ada', team: 'red', loginExpiresAt: new Date() } : undefined
    },
    actors: (expose) => ({
      Room: expose(Room, {
        allow(user, { method }) {
          expectTypeOf(user).toEqualTypeOf<Member>()
          expectTypeOf(method).toEqualTypeOf<'say' | 'view' | 'slowly'>()
          return true
        },
        methods: { say: [USER, z.string().refine((text) => text !== '')], view: [], slowly: [] },
      }),
    }),
    lists: (exposeIndex) => ({
      ours: exposeIndex(Room, 'byTeam', { range: (user) => ({ prefix: [user.team] }) }),
    }),
  })
  const app = defineMesh({ actors: { Room }, gateway })
  const errors = (client: Client<typeof app.gateway>, node: MeshNode): unknown[] => [
    expectTypeOf(client.actor('Room', 'a').watch.view()).toEqualTypeOf<ClientWatch<number>>(),
    // @ts-expect-error: it writes
    client.actor('Room', 'a').watch.say(''),
    expectTypeOf(client.actor('Room', 'a').watch.slowly()).toEqualTypeOf<ClientWatch<void>>(),
    createGateway(node, app.gateway).recheck({ list: 'ours' }),
  ]
  expectTypeOf(errors).toBeFunction()
})

test('a user that returns its former result keeps its type', () => {
  defineGateway({
    user: (request, _node, former?: Member) => former ?? { id: request.url, team: 'red' },
    actors: (expose) => ({ Room: expose(Room, { allow: (user) => user.team === 'red', methods: {} }) }),
  })
})

test('a user must have what allow and the methods need', () => {
  defineGateway({
    user: (request) => ({ id: request.url }),
    actors: (expose) => ({
      Room: expose(Room, {
        // @ts-expect-error: this user has no team
        allow: (user) => user.team === 'red',
        // @ts-expect-error: which `say` needs, too
        methods: { say: [USER, z.string()] },
      }),
    }),
  })
  // @ts-expect-error: no ID
  defineGateway({ user: () => ({ name: 'Ada' }), actors: () => ({}) })
})

test('the user and the schema must fit the connections of a class, and a client knows their messages', () => {
  type Sent = { type: 'frame'; at: number } | { type: 'won' | 'lost'; by: string }
  class Arena extends Actor<object, { user: Member; receives: number; sends: Sent }> {
    protected override onMessage() {}
  }
  const gateway = defineGateway({
    user: () => ({ id: 'ada', team: 'red' }),
    actors: (expose) => ({
      Arena: expose(Arena, {
        allow: (_, { method }) => expectTypeOf(method).toEqualTypeOf<'connect'>(),
        methods: {},
        connect: z.string().transform(Number),
      }),
      Raw: expose(Arena, { allow: () => true, methods: {}, connect: { raw: z.string().transform(Number) } }),
      Room: expose(Room, { allow: () => true, methods: {} }),
      // @ts-expect-error: it takes numbers
      Wrong: expose(Arena, { allow: () => true, methods: {}, connect: z.string() }),
    }),
  })
  defineGateway({
    user: () => ({ id: 'ada' }),
    // @ts-expect-error: this user has no team
    actors: (expose) => ({ Arena: expose(Arena, { allow: () => true, methods: {}, connect: z.number() }) }),
  })
  const errors = (client: Client<typeof gateway>, connection = client.actor('Arena', 'a').connect()) => [
    expectTypeOf(connection.send).parameter(0).toEqualTypeOf<string>(),
    expectTypeOf(client.actor('Raw', 'a').connect().send).parameter(0).toEqualTypeOf<string>(),
    connection.on('won', ({ by }) => expectTypeOf(by).toEqualTypeOf<string>()),
    // @ts-expect-error: no such message
    connection.on('drawn', () => {}),
    // @ts-expect-error: it takes no connections
    client.actor('Room', 'a').connect(),
  ]
  expectTypeOf(errors).toBeFunction()
})
