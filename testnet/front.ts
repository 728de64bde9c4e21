// One address in front of a testnet, as a load balancer is in front of real peers. It passes what is below /mesh to
// the gateways of the running peers in turn, and serves the files of a page.

import { createServer, request as httpRequest, type IncomingMessage, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { type Duplex, pipeline } from 'node:stream'
import { listenAt } from '../node/net/http/http-listening.ts'
import { refuseForeignHosts } from '../node/net/http/own-hosts.ts'
import { servePage } from '../node/web/http/page.ts'
import type { Peer } from './peer.ts'

export interface FrontOptions {
  /** On 127.0.0.1. Default: any free port. */
  readonly port?: number
  /** A folder with index.html and whatever that loads. */
  readonly page?: string
}

const HOST = '127.0.0.1'

export class Front {
  readonly #peers: readonly Peer[]
  readonly #options: FrontOptions
  readonly #server = createServer()
  readonly #sockets = new Map<Duplex | ServerResponse, number>()
  #turn = 0

  constructor(peers: readonly Peer[], options: FrontOptions) {
    this.#peers = peers
    this.#options = options
    const page = servePage(options.page)
    this.#server.on('upgrade', (request, socket, head) => this.#passSocket(request, socket, head))
    this.#server.on('request', (request, response) => {
      if (/^\/mesh([/?]|$)/.test(request.url!)) this.#pass(request, response)
      else page(request, response)
    })
    refuseForeignHosts(this.#server)
  }

  /** Of the page. The gateway is at `<url>/mesh`. */
  get url(): string {
    return `http://${HOST}:${(this.#server.address() as AddressInfo).port}`
  }

  /** The number of the peer that serves each open WebSocket or event stream, the oldest first. */
  get sockets(): readonly number[] {
    return [...this.#sockets.values()]
  }

  async listen(): Promise<void> {
    await listenAt(this.#server, { what: 'the testnet', host: HOST, port: this.#options.port ?? 0 })
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
    for (const socket of this.#sockets.keys()) socket.destroy()
  }

  #next(): Peer | undefined {
    const serving = this.#peers.filter(
      ({ state, httpPort }) => state.kind === 'running' && httpPort !== undefined,
    )
    return serving[this.#turn++ % serving.length]
  }

  #pass(request: IncomingMessage, response: ServerResponse): void {
    const fail = (): void => void (response.headersSent ? response.destroy() : response.writeHead(502).end())
    const peer = this.#next()
    if (peer === undefined) return fail()
    const { method, url: path, headers } = request
    const passed = httpRequest({ host: HOST, port: peer.httpPort, method, path, headers }, (answer) => {
      response.writeHead(answer.statusCode!, answer.headers).flushHeaders()
      if (answer.headers['content-type'] === 'text/event-stream') this.#sockets.set(response, peer.number)
      pipeline(answer, response, () => this.#sockets.delete(response))
    })
    request.pipe(passed).on('error', fail)
    response.on('close', () => passed.destroy())
  }

  #passSocket({ url, headers }: IncomingMessage, socket: Duplex, head: Buffer): void {
    const peer = this.#next()
    if (peer === undefined) return void socket.destroy()
    const passed = connect({ host: HOST, port: peer.httpPort!, noDelay: true })
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
    passed.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1')
    passed.write(head)
    this.#sockets.set(socket, peer.number)
    pipeline(socket, passed, socket, () => this.#sockets.delete(socket))
  }
}
