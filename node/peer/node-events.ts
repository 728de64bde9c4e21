// The events of a node, in the app's terms, derived from those of the protocol. If the app has no listener for a failure,
// the log gets it, so that no app is cut off, or loses an actor, without a message.

import { EventEmitter } from 'node:events'
import type { MeshEvent } from '../../mesh/effect.ts'
import { withinGeneration } from '../../mesh/generation.ts'
import {
  type ActorKey,
  isHashed,
  nameOfActor,
  type PeerId,
  peerId,
  peerOfBoot,
  typeOfActor,
} from '../../mesh/ids.ts'
import { withNames } from '../../mesh/peer-names.ts'
import type { RegistryState, Report } from '../../mesh/registry/types.ts'
import { peerRecovered } from '../api/channels.ts'
import { MeshError } from '../api/errors.ts'
import type { ActorHere, NodeEvents } from '../api/node.ts'
import { outside } from '../api/running-call.ts'
import type { ActorName, PeerRef } from '../api/status.ts'
import { REMOVED_CONSUMERS_TYPE } from '../kernel/type/reserved.ts'
import type { RuntimeEvents } from '../ports/runtime-events.ts'

const nameOf = (key: ActorKey): ActorName => ({ type: typeOfActor(key), name: nameOfActor(key) })

/** Explains {@link NodeEvents.fenced} to people. */
export const FENCED_TEXT =
  'the other peers considered this one lost. Its actors now run elsewhere, and it joins the mesh again'

/** At most this many actors are named in one line of the log. */
const MAX_LISTED = 5

const EVENTS: Readonly<Record<keyof NodeEvents, true>> = {
  'actor:error': true,
  'actor:passivated': true,
  'actor:recovered': true,
  'actor:activated': true,
  'actor:left': true,
  'alarm:failed': true,
  'workflow:failed': true,
  audit: true,
  fenced: true,
  'head:changed': true,
  'peer:joined': true,
  'peer:lost': true,
  'send:failed': true,
  warning: true,
}

/** Runs the listener outside of the call or the protocol step that emits the event, and catches its errors. Throws BAD_INPUT. */
export function guardedListener<E extends keyof NodeEvents>(
  event: E,
  listener: (detail: NodeEvents[E]) => void,
  warn: (detail: object, text: string) => void,
): (detail: NodeEvents[E]) => void {
  if (!Object.hasOwn(EVENTS, event))
    throw new MeshError(
      'BAD_INPUT',
      `there is no event ${String(event)}. The events are ${Object.keys(EVENTS).join(', ')}`,
    )
  if (typeof listener !== 'function')
    throw new MeshError('BAD_INPUT', `the listener is not a function: write on('${event}', (detail) => …)`)
  const failed = (err: unknown): void => warn({ err }, `a listener of ${event} failed`)
  return (detail) => void outside(async () => listener(detail)).catch(failed)
}

export class NodeEventSource {
  readonly #emitter = new EventEmitter()
  readonly #self: PeerId
  readonly #describe: (peer: PeerId) => PeerRef
  readonly #unheard: (detail: object, text: string) => void
  /** The last report that was emitted. Reports that are older than the first known registry are history. */
  #reported: number | undefined
  /** When peers that are not alive were first missed, in monotonic milliseconds. */
  readonly #missedAt = new Map<PeerId, number>()

  /** `unheard` gets failures for which there is no listener. */
  constructor(
    self: PeerId,
    describe: (peer: PeerId) => PeerRef,
    unheard: (detail: object, text: string) => void,
  ) {
    this.#self = self
    this.#describe = describe
    this.#unheard = unheard
    this.#emitter.setMaxListeners(0)
  }

  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    const hear = guardedListener(event, listener, this.#unheard)
    this.#emitter.on(event, hear)
    return () => this.#emitter.off(event, hear)
  }

  /** Returns whether anybody listens. */
  emit<E extends keyof NodeEvents>(event: E, detail: NodeEvents[E]): boolean {
    return this.#emitter.emit(event, detail)
  }

  /** Emits the events of the actors here. */
  get ofActors(): RuntimeEvents {
    return {
      sendFailed: ({ from, ...event }) => this.emit('send:failed', { from: from && nameOf(from), ...event }),
      alarmFailed: ({ actor, id, method, attempt, willRetry, error }) =>
        this.emit('alarm:failed', { ...nameOf(actor), id, method, attempt, willRetry, error }),
      workflowFailed: ({ actor, ...event }) => this.emit('workflow:failed', { ...nameOf(actor), ...event }),
      started: ({ restored, ...event }) => this.emit('actor:activated', { ...here(event), restored }),
      strayed: ({ error, ...event }) => this.emit('actor:error', { ...here(event), error }),
      passivated: (event) => this.emit('actor:passivated', here(event)),
      stopped: ({ reason, ...event }) => this.emit('actor:left', { ...here(event), reason }),
    }
  }

  mesh(event: MeshEvent): unknown {
    switch (event.kind) {
      case 'head':
        return this.emit('head:changed', {
          head: this.#describe(event.peer),
          term: withinGeneration(event.term),
        })
      case 'fenced':
        return this.#fenced({ boot: event.boot })
      case 'peer': {
        if (event.peer === this.#self) return undefined
        if (event.after === 'alive') this.#missedAt.delete(event.peer)
        else if (!this.#missedAt.has(event.peer)) this.#missedAt.set(event.peer, performance.now())
        const was = ['alive', 'suspect', 'busy'].includes(event.before)
        if (event.after === 'alive' && !was) return this.emit('peer:joined', this.#describe(event.peer))
        if (event.after === 'dead' || event.after === 'left')
          return this.emit('peer:lost', { ...this.#describe(event.peer), liveness: event.after })
      }
    }
    return undefined
  }

  registry(state: Pick<RegistryState, 'reports' | 'nextReport'>): void {
    const from = this.#reported ?? state.nextReport - 1
    this.#reported = state.nextReport - 1
    for (const report of state.reports) {
      if (report.id <= from) continue
      if (peerRecovered.hasSubscribers && report.kind === 'lost') this.#publish(report)
      this.#recovered(report)
    }
  }

  #publish({ boot, shards }: Report): void {
    const lost = peerOfBoot(boot)
    const since = this.#missedAt.get(lost)
    const counts = { recovered: 0, uncertain: 0, lost: 0, waiting: 0 }
    for (const { outcome, count } of shards) counts[outcome] += count
    const durationMs = since === undefined ? undefined : performance.now() - since
    peerRecovered.publish({ peer: this.#self, lost, durationMs, actors: counts })
  }

  #fenced(detail: NodeEvents['fenced']): void {
    if (!this.emit('fenced', detail)) this.#unheard(detail, FENCED_TEXT)
  }

  #recovered({ id, shards }: Report): void {
    const bad: string[] = []
    const hasListener = this.#emitter.listenerCount('actor:recovered') > 0
    for (const { shard, count, outcome, detail: raw } of shards) {
      if (outcome === 'recovered' && !hasListener) continue // Its callers would wait for a text that nobody reads.
      if (typeOfActor(shard) === REMOVED_CONSUMERS_TYPE) continue // They have a warning that says what to do.
      const detail = withNames(raw, (peer) => this.#describe(peerId(peer)).name)
      const name = isHashed(shard) ? undefined : nameOfActor(shard)
      const event = { type: typeOfActor(shard), name, shard, count, outcome, detail }
      if (!this.emit('actor:recovered', event)) bad.push(`${shard} is ${outcome}: ${detail}`)
    }
    if (bad.length === 0) return
    const more = bad.length - MAX_LISTED
    const rest = more > 0 ? `; and ${more} more` : ''
    this.#unheard(
      { report: id },
      `not every actor was recovered: ${bad.slice(0, MAX_LISTED).join('; ')}${rest}`,
    )
  }
}

const here = ({ actor, epoch }: { readonly actor: ActorKey; readonly epoch: number }): ActorHere => ({
  ...nameOf(actor),
  epoch,
})
