// What a client learns if a method fails because its own call has.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { MeshError, PublicError } from '../../api/errors.ts'
import { Actor } from '../../index.ts'
import { about, passedOn } from '../../kernel/call/call-errors.ts'
import { executedOf } from '../../kernel/call/executed.ts'
import { createGateway } from './index.ts'
import { CODES, isForApp, problemOf, RequestRefused } from './problems.ts'
import { isPassing } from './protocol.ts'
import { connect, SESSION } from './test-support/served.ts'

class Game extends Actor {
  static readonly options = { methods: { constructor: { creates: true }, board: { read: true } } }
  board(): void {}
}

class Lobby extends Actor {
  static readonly options = { methods: { peek: { read: true } } }
  async peek(): Promise<void> {
    await this.context.actor(Game, 'secret').board()
  }
  join(): Promise<void> {
    return this.peek()
  }
  async joinNext(): Promise<void> {
    await this.context.actor(Lobby, 'next').join()
  }
  async wrap(): Promise<void> {
    await this.peek().catch((cause) => Promise.reject(new Error('a bug', { cause })))
  }
}

test('a missing actor behind a method is a 404 that names no actor, over HTTP and WebSocket', async () => {
  const mesh = await createTestMesh({ actors: { Game, Lobby }, peers: 1 })
  const gateway = createGateway(mesh.node, {
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({
      Lobby: expose(Lobby, { allow: () => true, methods: { peek: [], join: [], joinNext: [], wrap: [] } }),
    }),
    onError() {},
  })
  const server = createServer()
  gateway.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    await gateway.close()
    server.close().closeAllConnections()
    await mesh.close()
  })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
  const post = async (method: string) => (await fetch(`${url}/Lobby/a/${method}`, { method: 'POST' })).json()
  const missing = {
    title: 'Not Found',
    status: 404,
    code: 'NOT_FOUND',
    detail: 'Something that this needs does not exist.',
    executed: 'no',
  }
  expect([await post('join'), await post('joinNext')]).toEqual([missing, missing])
  expect(await post('wrap')).toMatchObject({ code: 'INTERNAL' })

  const client = await connect(url)
  client.send({ kind: 'hello', session: SESSION, token: 'ada' })
  await client.next()
  client.send({ kind: 'call', type: 'Lobby', name: 'a', n: 0, floor: 0, method: 'join' }, [])
  expect(await client.next()).toMatchObject({ kind: 'failed', body: missing })
  client.send({ kind: 'watch', type: 'Lobby', name: 'a', id: 0, method: 'peek' }, [])
  expect(await client.next()).toMatchObject({ kind: 'ended', body: missing })
})

test.each([
  [new MeshError('ACTOR_DIED', 'secret'), 'ACTOR_DIED'],
  [new MeshError('MAILBOX_FULL', 'secret'), 'DEPENDENCY_UNAVAILABLE'],
  [new MeshError('MESH_UNAVAILABLE', 'secret', { executed: 'no' }), 'DEPENDENCY_UNAVAILABLE'],
  [new MeshError('CALL_TIMEOUT', 'secret', { executed: 'no' }), 'DEPENDENCY_UNAVAILABLE'],
  [new MeshError('DISK_FULL', 'secret'), 'DISK_FULL'],
  ...(['STATE_FULL', 'TOO_LARGE', 'TASK_QUEUE_FULL', 'KV_FULL', 'TRANSACTION_LIMIT'] as const).map(
    (code): [MeshError, string] => [new MeshError(code, 'secret'), code],
  ),
  [new MeshError('KEY_REUSED', 'secret'), 'INTERNAL'],
])('a nested %s is %s, may have had effects, and is not repeated by clients', (inner, code) => {
  const lobby = actorKey('Lobby', 'a')
  const error = passedOn(about(actorKey('Game', 'secret'), inner), lobby, 'join')
  // As the host does for a method that has written before [executed-is-about-own-call].
  Object.assign(error as MeshError, { executed: executedOf(error as MeshError, true) })
  const problem = problemOf(error, 'unknown', lobby)
  expect(problem).toMatchObject({ code, status: CODES.get(code), executed: 'unknown' })
  expect([isPassing(problem), JSON.stringify(problem).includes('secret')]).toEqual([false, false])
})

test.each([
  ['NO_FUNDS', 'no', 'no'],
  ['NO_FUNDS', 'unknown', 'unknown'],
  ['TOO_MANY_REQUESTS', 'no', 'unknown'],
])(
  "a method's %s with executed %s is shown with %s, and is not repeated by clients",
  (code, executed, shown) => {
    const error = Object.assign(new PublicError(code), { executed })
    const problem = problemOf(error, 'unknown', actorKey('Lobby', 'a'))
    expect([problem.executed, isPassing(problem)]).toEqual([shown, false])
  },
)

test('users with very long IDs can call, and share no keys', async () => {
  class Counter extends Actor {
    override state = { count: 0 }
    add(): number {
      return ++this.state.count
    }
  }
  const mesh = await createTestMesh({ actors: { Counter }, peers: 1 })
  const gateway = createGateway(mesh.node, {
    user: ({ headers }) => ({ id: `${'x'.repeat(3000)}${headers.get('authorization')}` }),
    actors: (expose) => ({ Counter: expose(Counter, { allow: () => true, methods: { add: [] } }) }),
  })
  onTestFinished(async () => {
    await gateway.close()
    await mesh.close()
  })
  const add = async (authorization: string): Promise<unknown> => {
    const init = { method: 'POST', headers: { authorization, 'idempotency-key': 'one' } }
    return (await gateway.fetch(new Request('http://localhost/mesh/Counter/a/add', init))).json()
  }
  expect([await add('ada'), await add('bob'), await add('ada')]).toEqual([1, 2, 1])
})

test('the app hears of a value that is too large for the mesh, but not of one that the gateway refuses', () => {
  const errors = [new MeshError('TOO_LARGE', 'the user'), new RequestRefused('TOO_LARGE', 'the body')]
  expect(errors.map((error) => isForApp(error, problemOf(error, 'no')))).toEqual([true, false])
})
