// A peer with its gateway, whose app can be replaced (ADR 0064). The node then leaves, and another starts on its directory.
// So an edit takes the path of every deployment, and needs no rules of its own.

import type { App } from '../actors/type/actors-module.ts'
import { rememberNames } from '../actors/type/modules.ts'
import type { MeshNode, NodeEvents, NodeOptions } from '../api/node.ts'
import type { ServicesOption } from '../api/services.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { createNode } from '../peer/on-demand.ts'
import { type Gateway, gatewayOver } from '../web/http/gateway.ts'
import { Guard } from '../web/http/guard.ts'
import { type GatewayOptions, settingsOf } from '../web/http/options.ts'

interface Running {
  readonly app: App
  readonly node: MeshNode
  readonly guard: Guard
}

interface Subscription {
  readonly event: keyof NodeEvents
  readonly listener: (detail: never) => void
  end: () => void
}

const NO_GATEWAY: GatewayOptions = {
  actors: () => ({}),
  user() {
    throw new Error('the app has no gateway: write defineMesh({ actors, gateway: defineGateway({ … }) })')
  },
}

export class AppPeer {
  /** Always the present node. Its listeners and `closed` outlast replacements; references to actors do not. */
  readonly node: MeshNode
  readonly gateway: Gateway
  readonly #options: NodeOptions
  readonly #closed = Promise.withResolvers<void>()
  readonly #subscriptions = new Set<Subscription>()
  #running: Running
  #phase: 'serving' | 'replacing' | 'over' = 'serving'
  /** Replacements and the end, one after the other. Never rejects. */
  #turns: Promise<unknown> = Promise.resolve()
  #overtake = (): void => {}

  /** Rejects like `createNode`. */
  static async start(app: App, options: NodeOptions): Promise<AppPeer> {
    return new AppPeer(await run(app, options), options)
  }

  private constructor(running: Running, options: NodeOptions) {
    this.#options = options
    this.#running = running
    this.#adopt(running)
    const lasting: Partial<MeshNode> = {
      closed: this.#closed.promise,
      on: (event, listener) => this.#subscribe(event, listener),
      leave: () => this.#end((node) => node.leave()),
      close: () => this.#end((node) => node.close()),
    }
    this.node = new Proxy(lasting as MeshNode, {
      get: (_, key) => {
        const value = Reflect.get(Object.hasOwn(lasting, key) ? lasting : this.#running.node, key)
        return typeof value === 'function' ? value.bind(this.#running.node) : value
      },
    })
    const gateway = gatewayOver(() => this.#running.guard)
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

  /** Rejects if the app does not start. The last one then runs again. */
  replace(app: App): Promise<void> {
    return this.#inTurn(async (overtaken) => {
      if (this.#phase === 'over') return
      const last = this.#running
      this.#phase = 'replacing'
      await last.guard.close()
      await handOver(last.node)
      try {
        this.#adopt(await run(app, this.#options, overtaken))
      } catch (error) {
        await run(last.app, this.#options).then(
          (running) => this.#adopt(running),
          (cause) => this.#fail(`neither the edited app nor the last one starts: ${cause}`),
        )
        throw error
      }
    })
  }

  #adopt(running: Running): void {
    this.#running = running
    this.#phase = 'serving'
    for (const each of this.#subscriptions) each.end = running.node.on(each.event, each.listener as never)
    void running.node.closed.then(() => {
      if (this.#running !== running || this.#phase === 'replacing') return
      this.#phase = 'over'
      this.#closed.resolve()
    })
  }

  #fail(text: string): void {
    this.#phase = 'over'
    for (const { event, listener } of this.#subscriptions)
      if (event === 'warning') listener({ code: 'STOPPED', text } as never)
    this.#closed.resolve()
  }

  #subscribe(event: Subscription['event'], listener: Subscription['listener']): () => void {
    const subscription = { event, listener, end: this.#running.node.on(event, listener as never) }
    this.#subscriptions.add(subscription)
    return () => {
      this.#subscriptions.delete(subscription)
      subscription.end()
    }
  }

  /** Does not wait for an earlier end, because `close` cuts a `leave` short. */
  async #end<T>(how: (node: MeshNode) => Promise<T>): Promise<T> {
    await this.#inTurn(async () => {
      this.#phase = 'over'
    })
    return how(this.#running.node)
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

async function run(app: App, options: NodeOptions, overtaken?: Promise<void>): Promise<Running> {
  const settings = settingsOf((app.gateway as GatewayOptions | undefined) ?? NO_GATEWAY)
  const { services, ...rest } = { ...app, ...options }
  const node = await createNode({
    ...rest,
    ...(services && { services: overtaken ? unless(overtaken, services) : services }),
  })
  try {
    const guard = new Guard(node, settings)
    void node.closed.then(() => guard.close())
    rememberNames(app.actors)
    return { app, node, guard }
  } catch (error) {
    await node.close()
    throw error
  }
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
