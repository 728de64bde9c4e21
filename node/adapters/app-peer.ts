// A peer with its gateway, whose app can be replaced. The peer then leaves, and starts again on its directory.
// So an edit takes the path of every deployment, and needs no rules of its own.

import { asServer } from '../api/as-server.ts'
import type { Drainable } from '../api/before-leave.ts'
import { CLOSE } from '../api/close.ts'
import type { MeshNode, NodeOptions } from '../api/node.ts'
import type { ServicesOption } from '../api/services.ts'
import type { ReloadableNode } from '../attach/process-node.ts'
import type { App } from '../kernel/type/actors-module.ts'
import { rememberNames } from '../kernel/type/class-origins.ts'
import { createNode } from '../on-demand.ts'
import { type Gateway, gatewayOver } from '../web/http/gateway.ts'
import { GatewayGuard } from '../web/http/guard.ts'
import { type GatewayOptions, settingsOf } from '../web/http/options.ts'

const NO_GATEWAY: GatewayOptions = {
  actors: () => ({}),
  user() {
    throw new Error('the app has no gateway: write defineMesh({ actors, gateway: defineGateway({ … }) })')
  },
}

export class AppPeer {
  /** Its `leave` and `CLOSE` wait for a replacement that is under way. */
  readonly node: MeshNode & Drainable
  readonly gateway: Gateway
  readonly #node: ReloadableNode
  readonly #options: NodeOptions
  #app: App
  #guard: GatewayGuard
  #phase: 'serving' | 'replacing' | 'over' = 'serving'
  /** Replacements and the end, one after the other. Never rejects. */
  #turns: Promise<unknown> = Promise.resolve()
  #overtake = (): void => {}

  /** Rejects like `createNode`. */
  static async start(app: App, given: NodeOptions): Promise<AppPeer> {
    const options = asServer(given)
    gatewayOf(app)
    const node = (await createNode({ ...app, ...options })) as ReloadableNode
    try {
      return new AppPeer(node, app, options)
    } catch (error) {
      await node[CLOSE]()
      throw error
    }
  }

  private constructor(node: ReloadableNode, app: App, options: NodeOptions) {
    this.#node = node
    this.#options = options
    this.#app = app
    this.#guard = guardOf(node, app)
    const [leave, close] = [node.leave.bind(node), node[CLOSE].bind(node)]
    this.node = Object.assign(node, { leave: () => this.#end(leave), [CLOSE]: () => this.#end(close) })
    void node.closed.then(() => {
      this.#phase = 'over'
      return this.#guard.close()
    })
    const gateway = gatewayOver(() => this.#guard)
    this.gateway = {
      ...gateway,
      fetch: (request) => this.settled().then(() => gateway.fetch(request)),
      close: () => this.settled().then(gateway.close),
    }
  }

  /** Resolves when no replacement is under way. */
  async settled(): Promise<void> {
    if (this.#phase === 'replacing') await this.#turns
  }

  /** Ends the WebSockets and event streams of the gateway. It still answers calls. */
  async drain(): Promise<void> {
    await this.settled()
    await this.#guard.seats.drain()
  }

  /** Rejects if the app does not start. The last one then runs again. */
  replace(app: App): Promise<void> {
    return this.#inTurn(async (overtaken) => {
      if (this.#phase === 'over') return
      gatewayOf(app)
      const [last, next] = [
        { ...this.#app, ...this.#options },
        { ...app, ...this.#options },
      ]
      this.#phase = 'replacing'
      await this.#guard.close()
      let isLoaded = false
      try {
        await this.#node.reload(
          { ...next, ...(next.services && { services: unless(overtaken, next.services) }) },
          last,
        )
        isLoaded = true
        this.#guard = guardOf(this.#node, app)
        this.#app = app
      } catch (error) {
        if (isLoaded) await this.#node.reload(last, last)
        if (this.#phase === 'replacing') this.#guard = guardOf(this.#node, this.#app)
        throw error
      } finally {
        if (this.#phase === 'replacing') this.#phase = 'serving'
      }
    })
  }

  /** Does not wait for an earlier end, because `CLOSE` cuts a `leave` short. */
  async #end<T>(how: () => Promise<T>): Promise<T> {
    await this.#inTurn(async () => {
      this.#phase = 'over'
    })
    return how()
  }

  /** `overtaken` resolves when the next turn waits. */
  #inTurn(work: (overtaken: Promise<void>) => Promise<void>): Promise<void> {
    this.#overtake()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#overtake = resolve
    const done = this.#turns.then(() => work(promise))
    this.#turns = done.catch(() => {})
    return done
  }
}

/** Throws BAD_INPUT. */
const gatewayOf = (app: App) => settingsOf((app.gateway as GatewayOptions | undefined) ?? NO_GATEWAY)

function guardOf(node: MeshNode, app: App): GatewayGuard {
  const guard = new GatewayGuard(node, gatewayOf(app))
  rememberNames(app.actors)
  return guard
}

/** Services that wait for ever, as for a database that is down, must block neither the next edit nor the end. */
function unless(overtaken: Promise<void>, services: ServicesOption): ServicesOption {
  if (typeof services !== 'function') return services
  return async () => {
    const making = Promise.resolve(services())
    if (await Promise.race([making.then(() => true), overtaken.then(() => {})])) return making
    making.then((late) => (late as Partial<AsyncDisposable>)[Symbol.asyncDispose]?.()).catch(() => {})
    throw new Error('it was still waiting at the next edit, or at the stop')
  }
}
