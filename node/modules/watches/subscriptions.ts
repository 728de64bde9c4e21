// The watches that this peer has begun, one subscription for equal actor, method and arguments. Also delivers the frames
// of watches, to these subscriptions and to the host.

import { GRANTS } from '../../../mesh/grants.ts'
import type { BootId, PeerId } from '../../../mesh/ids.ts'
import { HOSTS, isAmong } from '../../../mesh/registry/roles.ts'
import { MeshError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { notAllowed, refusalAsCaller, tokenOf } from '../../driver/rights.ts'
import { isForCallers } from '../../kernel/call/plain-calls.ts'
import type { Target } from '../../kernel/call/target.ts'
import { toFrame, typeOfError } from '../../kernel/messages/remote-error.ts'
import { Debounce, PacedDebounce } from '../../ports/timing.ts'
import { tracing } from '../../ports/tracing.ts'
import type { HostedWatches } from './hosted-watches.ts'
import type { FollowedInput, WatchRelay } from './reader.ts'
import {
  NO_COMMITS,
  NOT_BEGUN,
  Subscription,
  type SubscriptionInit,
  TICK_MS,
  type WatcherServices,
  type WatchFollower,
} from './subscription.ts'
import {
  keyOfWatch,
  readWatchFrame,
  type ToHost,
  type ToWatcher,
  WATCH_SERVICE,
  type WatchQuery,
} from './watch-frames.ts'

export class Subscriptions {
  readonly #services: WatcherServices
  /** The host's side of watches, for the current boot. */
  readonly #hosted: () => HostedWatches
  readonly #all = new Map<string, Subscription>()
  readonly #streams = new Map<string, Subscription>()
  readonly #ticks: Debounce
  readonly #sweep: PacedDebounce

  constructor(services: WatcherServices, hosted: () => HostedWatches) {
    const { mesh, clock } = services
    this.#services = services
    this.#hosted = hosted
    this.#ticks = new Debounce(clock, TICK_MS, () => {
      this.#ticks.ask()
      for (const subscription of [...this.#all.values()]) subscription.tick()
    })
    this.#sweep = new PacedDebounce(clock, 0, () => {
      const refusal = refusalAsCaller(mesh, 'a watch')
      for (const subscription of [...this.#all.values()])
        if (refusal) subscription.end(refusal)
        else subscription.registryChanged()
    })
    mesh.onService(WATCH_SERVICE, (from, boot, body) => {
      const frame = readWatchFrame(body)
      if (frame !== undefined) this.#receive(from, boot, frame)
    })
    mesh.onRegistry(() => {
      if (this.#all.size > 0) this.#sweep.ask()
    })
    mesh.onWay((peer, way) => {
      if (way !== 'none') for (const subscription of this.#all.values()) subscription.wayChanged(peer)
    })
  }

  get size(): number {
    return this.#all.size
  }

  /** Calls `hear` with a value that is as fresh as a read, and with each state after that. Never calls it synchronously. */
  follow(
    target: Target,
    query: WatchQuery,
    hear: WatchFollower['hear'],
    relay: WatchRelay | undefined,
  ): FollowedInput {
    // The span lasts until the first value.
    let span = tracing.tracer?.call({ type: target.type, method: query.method })
    const endSpan = (error: unknown): void => {
      span?.end(error === undefined ? undefined : typeOfError(error))
      span = undefined
    }
    let subscription: Subscription | undefined
    const join = (): void => {
      const error = this.#services.closed() ? closed() : refusalAsCaller(this.#services.mesh, 'a watch')
      subscription = error ? undefined : this.#subscription({ target, query, trace: span?.headers })
      subscription?.add(follower)
      if (error) queueMicrotask(() => follower.hear({ ...NOT_BEGUN, isOver: true, error }))
    }
    const follower: WatchFollower = {
      hear: (state) => {
        endSpan(state.error)
        hear(state)
      },
      missed: join,
      onCost: relay?.onCost,
    }
    outside(join)
    return {
      fresh: () => outside(() => subscription?.fresh(follower, relay === undefined) ?? Promise.resolve()),
      why: () => subscription?.why ?? '',
      commits: () => subscription?.commits ?? NO_COMMITS,
      stop: () => {
        endSpan(undefined)
        outside(() => subscription?.remove(follower))
      },
    }
  }

  /** The node has closed. */
  close(): void {
    for (const subscription of [...this.#all.values()]) subscription.end(closed())
  }

  #subscription(wanted: Pick<SubscriptionInit, 'target' | 'query' | 'trace'>): Subscription {
    const { target, query } = wanted
    const key = keyOfWatch(target, query)
    const known = this.#all.get(key)
    if (known !== undefined) return known
    const subscription = new Subscription({
      services: this.#services,
      ...wanted,
      send: (to, frame, isLate) => this.#send(to, frame, isLate),
      streams: this.#streams,
      ended: () => {
        this.#all.delete(key)
        if (this.#all.size > 0) return
        this.#ticks.stop()
        this.#sweep.stop()
      },
    })
    this.#all.set(key, subscription)
    this.#ticks.ask()
    return subscription
  }

  /** Frames to this peer itself take the same path, without the network. */
  #send(to: PeerId, frame: ToHost | ToWatcher, isLate = false): boolean {
    const { mesh } = this.#services
    if (to !== mesh.self)
      return mesh.sendService(to, { service: WATCH_SERVICE, body: frame, flow: frame.token }, isLate)
    queueMicrotask(() => this.#receive(to, mesh.boot, frame))
    return true
  }

  #receive(from: PeerId, boot: BootId, frame: ToHost | ToWatcher): void {
    const { mesh, closed: isClosed } = this.#services
    if (isClosed()) return
    const { token } = frame
    const role = mesh.roleOf(from)
    // Only live queries give a depth, and they run at hosts.
    const isForHosts = frame.kind === 'watch' && (frame.depth || !isForCallers(frame.actor))
    const granted = isForHosts ? HOSTS : GRANTS.frame.watch[frame.kind]
    if (!isAmong(role, granted)) {
      if (frame.kind !== 'watch') return
      const error = toFrame(notAllowed(mesh, 'this watch', from, granted))
      return void this.#send(from, { kind: 'over', token, why: '', error })
    }
    if (frame.kind === 'update' || frame.kind === 'waiting' || frame.kind === 'over')
      return this.#streams.get(token)?.hear(frame)
    this.#hosted().receive(isAmong(role, HOSTS) ? frame : { ...frame, token: tokenOf(from, token) }, {
      watcher: boot,
      send: (answer) => {
        if (isAmong(mesh.roleOf(from), granted)) this.#send(from, { ...answer, token }) // [role-holds-until-answer]
      },
      queued: () => (from === mesh.self ? 0 : mesh.queued(from)),
    })
  }
}

const closed = (): Error =>
  new MeshError('MESH_UNAVAILABLE', 'this node was closed. Watch again once a new one runs', {
    executed: 'no',
  })
