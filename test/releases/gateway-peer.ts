// A peer of any release with a gateway on a free port, which it prints. It ends with its standard input.
//
//     gateway-peer.ts <the folder of the release> <a data directory>

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { z } from 'zod'
import type * as Mesh from '../../node/index.ts'
import type * as Http from '../../node/web/http/index.ts'

const [release, dataDir] = process.argv.slice(2) as [string, string]
const load = (file: string) => import(pathToFileURL(join(release, file)).href)
const { Actor, createNode, PublicError }: typeof Mesh = await load('node/index.ts')
const http: typeof Http = await load('node/web/http/index.ts')

class Room extends Actor<{ said: string[] }> {
  static readonly options = { methods: { all: { read: true }, echo: { read: true } } }
  override state = { said: [] as string[] }
  say({ id }: { id: string }, text: string): number {
    return this.state.said.push(`${id}: ${text}`)
  }
  all(): string[] {
    return this.state.said
  }
  echo(value: unknown): unknown {
    return value
  }
  refuse(): void {
    throw new PublicError('FULL', 'the room is full', { status: 409, data: { until: new Date(5) } })
  }
  fail(): void {
    throw new Error('a secret')
  }
  protected override onMessage(connection: Mesh.Connection, message: unknown): void {
    if (message === 'foul') throw new PublicError('FOUL', 'not here')
    if (message === 'bye') connection.close(4000, 'bye')
    else connection.send({ echo: message })
  }
}

const node = await createNode({ dataDir, listen: ['127.0.0.1:0'], actors: { Room } })
const gateway = http.createGateway(node, {
  user(request) {
    const id = request.headers.get('authorization')?.slice('Bearer '.length)
    return id === undefined ? undefined : { id }
  },
  actors: (expose) => ({
    Room: expose(Room, {
      allow: (_user, { name }) => name !== 'private',
      methods: { say: [http.USER, z.string()], all: [], echo: [z.unknown()], refuse: [], fail: [] },
      connect: z.unknown(),
    }),
  }),
  onError: () => {},
})

export type RoomGateway = typeof gateway

const server = createServer()
gateway.attach(server)
server.listen(0, '127.0.0.1', () => process.stdout.write(`${(server.address() as AddressInfo).port}\n`))
process.stdin.resume().on('end', () => process.exit())
