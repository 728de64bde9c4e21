// Connects every pair of peers through proxies of the testnet, so that a link can be cut, slowed or reset without any
// privilege.
//
// - [proxy-per-pair] A proxy knows which peer connects to it: each peer has its own proxy for every other one
//   (redirect.ts).
// - [condition-per-direction] A condition belongs to a direction between two peers, whoever opened the connection.
// - [dead-proxy-refuses] The proxies of a dead peer refuse connections, as its own port does (target.ts).

import { ReservedPorts } from '../../node/peer/platform/reserved-ports.ts'
import type { PeerOptions } from '../ipc.ts'
import { type LinkChange, TestnetLinks } from './links.ts'
import { LinkProxy } from './proxy.ts'
import type { Route } from './redirect.ts'
import { LinkTarget } from './target.ts'

export class ProxiedLinks extends TestnetLinks {
  readonly ports: readonly number[]
  readonly #reserved: ReservedPorts
  readonly #targets: readonly LinkTarget[]
  readonly #proxies: readonly (readonly (LinkProxy | undefined)[])[]

  private constructor(ports: readonly number[], reserved: ReservedPorts) {
    super(ports.length)
    this.ports = ports
    this.#reserved = reserved
    this.#targets = ports.map((port, to) => new LinkTarget(port, (open) => void this.#reachable(to, open)))
    this.#proxies = ports.map((_, from) =>
      ports.map((__, to) =>
        from === to
          ? undefined
          : new LinkProxy({
              target: this.#targets[to]!,
              there: () => this.condition(from, to),
              back: () => this.condition(to, from),
            }),
      ),
    )
  }

  /** Reserves a port for each peer, and opens the proxies between them. */
  static async open(peers: number): Promise<ProxiedLinks> {
    const reserved = new ReservedPorts()
    const links = new ProxiedLinks(await reserved.takeMany(peers), reserved)
    // Opened once, so that each proxy gets a port. Then closed until its target listens.
    for (const proxy of links.#proxies.flat()) {
      await proxy?.open()
      proxy?.close()
    }
    for (const target of links.#targets) void target.look()
    return links
  }

  protected changed(changes: readonly LinkChange[]): void {
    if (changes.some(({ from, to }) => this.condition(from, to).loss > 0))
      throw new Error(
        "proxies lose no packets: make the testnet with `links: 'packets'` (docs/guide/testing.md)",
      )
    for (const { from, to } of changes) for (const proxy of this.#between(from, to)) proxy.changed()
    for (const peer of new Set(changes.flatMap(({ from, to }) => [from, to])))
      this.onRoutes(peer, this.routes(peer))
  }

  /** Ends the connections of two peers; they may dial again at once. */
  reset(a: number, b: number): void {
    for (const proxy of this.#between(a, b)) proxy.reset()
  }

  /** All bytes that one peer has sent to another. */
  bytes(from: number, to: number): number {
    return (this.#proxies[from]?.[to]?.bytes.there ?? 0) + (this.#proxies[to]?.[from]?.bytes.back ?? 0)
  }

  /** The open connections between two peers. */
  connections(a: number, b: number): number {
    return this.#between(a, b).reduce((sum, { connections }) => sum + connections, 0)
  }

  /** How a peer reaches the others at the moment. A connection needs both directions. */
  routes(from: number): readonly Route[] {
    return this.ports.flatMap((port, to) => {
      const proxy = this.#proxies[from]?.[to]
      if (proxy === undefined) return []
      const cut = this.condition(from, to).cut || this.condition(to, from).cut
      return [{ port, via: proxy.port, cut }]
    })
  }

  options(peer: number): Pick<PeerOptions, 'listen' | 'routes'> {
    return { listen: [`/ip4/127.0.0.1/tcp/${this.ports[peer]}`], routes: this.routes(peer) }
  }
  command(): readonly string[] {
    return []
  }

  end(): void {
    for (const target of this.#targets) target.end()
    for (const row of this.#proxies) for (const proxy of row) proxy?.end()
    this.#reserved.free()
  }

  #between(a: number, b: number): readonly LinkProxy[] {
    return [this.#proxies[a]?.[b], this.#proxies[b]?.[a]].filter((proxy) => proxy !== undefined)
  }

  async #reachable(to: number, open: boolean): Promise<void> {
    for (const [from, row] of this.#proxies.entries()) {
      const proxy = row[to]
      const before = proxy?.port
      if (open) await proxy?.open()
      else proxy?.close()
      if (proxy?.port !== before) this.onRoutes(from, this.routes(from))
    }
  }
}
