// The jobs of a peer with a gateway, for a chat, a game and counters. Each socket is a user with the default budget.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { z } from 'zod'
import { Actor, type Connection, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { createGateway } from '../../node/web/http/index.ts'

class Chat extends Actor {
  static readonly options = { idleMs: 2000 }
  override state = { messages: [] as { n: number; text: string }[] }

  protected override onConnect(connection: Connection): void {
    connection.send({ n: this.state.messages.length })
  }
  protected override onResume(): void {}
  protected override onMessage(_from: Connection, { text }: { text: string }): void {
    const message = { n: this.state.messages.length + 1, text }
    this.state.messages.push(message)
    this.connections.broadcast(message)
  }
}

class Game extends Actor {
  static readonly options = {
    methods: { _tick: { everyMs: 50, pacesMessages: true } },
    durability: { everyMs: 1000 },
    idleMs: 1000,
  }
  override state = { n: 0, players: Array.from({ length: 16 }, () => ({ seq: 0, x: 0, y: 0 })) }
  readonly #inputs = new Map<number, number>()

  protected override onResume(): void {}
  protected override onMessage(_from: Connection, { seat, seq }: { seat: number; seq: number }): void {
    this.#inputs.set(seat, seq)
  }
  _tick(): void {
    for (const [seat, seq] of this.#inputs)
      Object.assign(this.state.players[seat]!, { seq, x: (seq * 7) % 1000, y: (seq * 3) % 1000 })
    this.state.n++
    this.connections.broadcast(this.state)
  }
}

class Counter extends Actor {
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
}

const CALLERS = 1000

let node: MeshNode
let calls = 0

/** Resolves with the gateway's port. */
export async function start(options: Omit<NodeOptions, 'actors' | 'logger'>): Promise<number> {
  node = await createNode({ keep: true, ...options, actors: { Chat, Game, Counter } })
  const [server, allow] = [createServer(), () => true]
  createGateway(node, {
    // The calls of counters take turns among users. Otherwise the case would measure one user's budget.
    user: ({ headers }) => ({ id: headers.get('authorization') ?? `caller ${calls++ % CALLERS}` }),
    actors: (expose) => ({
      Chat: expose(Chat, { allow, methods: {}, connect: z.object({ text: z.string() }) }),
      Game: expose(Game, { allow, methods: {}, connect: z.object({ seat: z.number(), seq: z.number() }) }),
      Counter: expose(Counter, { allow, methods: { increment: [] } }),
    }),
  }).attach(server)
  server.keepAliveTimeout = 0 // A connection that is closed at rest could meet the next request.
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

export const invite = (): Promise<string> => node.admin.members.invite()
