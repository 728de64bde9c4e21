// A web shop whose carts are actors. Each instance of the app is a peer of the mesh, and can answer for any cart. If an
// instance dies, the others take over its carts, with every answered change.
// It has no logins and no limits, so it listens on loopback. For the public, use a gateway (docs/guide/gateway.md).
//
//   DATA_DIR=./a PORT=8001 node examples/http-app.ts
//   DATA_DIR=./b PORT=8002 INVITE="$(mesh members invite --data-dir ./a --json | …)" node examples/http-app.ts
//
//   curl -X POST localhost:8001/carts/42 -d '{"sku":"A1","n":2}'
//   curl localhost:8002/carts/42

import { createServer, type IncomingMessage, type Server } from 'node:http'
import { Actor, createNode, MeshError, type MeshNode } from 'actor-mesh'
import { isProgram, print } from './program.ts'

export class Cart extends Actor<{ items: Record<string, number> }> {
  override state = { items: {} as Record<string, number> }

  add(sku: string, n: number): Record<string, number> {
    if (!Number.isSafeInteger(n) || n < 1) throw new RangeError('n must be a whole number from 1')
    this.state.items[sku] = (this.state.items[sku] ?? 0) + n
    return this.state.items
  }

  items(): Record<string, number> {
    return this.state.items
  }
}

/** An HTTP server whose state is in the mesh. */
export function createApp(node: MeshNode): Server {
  return createServer(async (request, response) => {
    const answer = (status: number, body: unknown): void => {
      response
        .writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' })
        .end(JSON.stringify(body))
    }
    // Any site can point its own name at 127.0.0.1, and would then reach the carts through your browser.
    if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(request.headers.host ?? ''))
      return answer(403, { error: 'this server is only for localhost' })
    try {
      const [, kind, id] = (request.url ?? '').split('/')
      if (kind === 'health') return answer(node.admin.status().admitted ? 200 : 503, node.admin.status())
      if (kind !== 'carts' || !id) return answer(404, { error: 'there are only /carts/<id> and /health' })
      const cart = node.actor(Cart, decodeURIComponent(id))
      if (request.method !== 'POST') return answer(200, await cart.items())
      const { sku, n } = await json(request)
      return answer(200, await cart.add(String(sku), Number(n)))
    } catch (error) {
      // The mesh may be able to answer later. All other errors come from the request.
      const later =
        error instanceof MeshError &&
        ['ACTOR_UNAVAILABLE', 'MESH_UNAVAILABLE', 'CALL_TIMEOUT'].includes(error.code)
      return answer(later ? 503 : 400, { error: error instanceof Error ? error.message : String(error) })
    }
  })
}

async function json(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const chunks: Buffer[] = []
  for await (const chunk of request) chunks.push(chunk as Buffer)
  return JSON.parse(Buffer.concat(chunks).toString('utf8')) as Record<string, unknown>
}

export async function main(env: NodeJS.ProcessEnv): Promise<void> {
  const node = await createNode({
    dataDir: env['DATA_DIR'] ?? './mesh-data',
    actors: { Cart },
    keep: true, // each instance is a server, and keeps copies
    control: true, // for `mesh status`, `mesh members invite`, … beside the app
    ...(env['INVITE'] !== undefined && { invite: env['INVITE'] }),
  })
  const server = createApp(node)
  server.listen(Number(env['PORT'] ?? 8001), '127.0.0.1', () =>
    print(`listening on ${JSON.stringify(server.address())}`),
  )
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, async () => {
      server.close()
      await node.leave()
      process.exit(0)
    })
  }
}

if (isProgram(import.meta.url)) await main(process.env)
