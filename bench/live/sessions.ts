// The jobs of a peer whose gateway looks up each user's session in an actor.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Actor, createNode } from '../../node/index.ts'
import { createGateway } from '../../node/web/http/index.ts'

class Session extends Actor {
  static readonly options = { methods: { isValid: { read: true } } }
  override state = { isValid: false }
  begin(): void {
    this.state.isValid = true
  }
  isValid(): boolean {
    return this.state.isValid
  }
}

let checks = 0

/** Resolves with the gateway's port. The tokens are the numbers below `users`. */
export async function start(options: {
  dataDir: string
  users: number
  renewMs: number | undefined
}): Promise<number> {
  const { dataDir, users, renewMs } = options
  const node = await createNode({ dataDir, actors: { Session } })
  for (let from = 0; from < users; from += 100)
    await Promise.all(Array.from({ length: 100 }, (_, n) => node.actor(Session, `${from + n}`).begin()))
  const server = createServer()
  createGateway(node, {
    async user({ headers }) {
      checks++
      const id = headers.get('authorization')!.replace('Bearer ', '')
      return (await node.actor(Session, id).isValid()) ? { id } : undefined
    },
    actors: (expose) => ({ Session: expose(Session, { allow: () => true, methods: { isValid: [] } }) }),
    limits: renewMs === undefined ? {} : { renewMs },
  }).attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

export const checksSoFar = (): number => checks
