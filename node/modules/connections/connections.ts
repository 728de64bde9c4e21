// Connections: sockets to an actor, which outlive its host. See README.md.

import { GRANTS } from '../../../mesh/grants.ts'
import type { ActorKey, BootId, PeerId } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { isAmong } from '../../../mesh/registry/roles.ts'
import type { CallOptions } from '../../api/call-options.ts'
import type { ActorSocket, ConnectOptions } from '../../api/connections.ts'
import { BadInputError, MeshUnavailableError, TooLargeError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { checkCaller, tokenOf } from '../../driver/rights.ts'
import type { Companion, CompanionParts, CompanionType } from '../../kernel/activation/actor-module.ts'
import { timeoutOf } from '../../kernel/call/long-calls.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import type { Target } from '../../kernel/call/target.ts'
import type { Context } from '../../kernel/execute/context.ts'
import type { Host } from '../../kernel/host/host.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { PacedDebounce } from '../../ports/timing.ts'
import { ActorConnections } from './actor-side.ts'
import { CONNECTION_SECTION, type ConnectionChange, connectionsIn } from './connection-table.ts'
import { HeldSocket, identityOf } from './held-socket.ts'
import { HeldStream, type HeldStreamParts } from './held-stream.ts'
import { HostedConnections } from './hosted-connections.ts'
import { CLOSED, MAX_STORED_BYTES } from './limits.ts'
import { CONNECTION_SERVICE, readStreamFrame, type StreamFrame } from './stream-frames.ts'

export class ConnectionsModule implements Module {
  readonly sections = [CONNECTION_SECTION]
  readonly provides: NonNullable<Module['provides']>
  readonly companion: CompanionType = {
    isNeeded: ({ log }) => connectionsIn(log.taskQueue).size > 0,
    make: (actor) => this.#companionOf(actor),
  }
  readonly #parts: HeldStreamParts
  readonly #held = new Map<ActorKey, HeldStream>()
  readonly #ofContexts = new WeakMap<Context, ActorConnections>()
  readonly #sweep: PacedDebounce
  #knownHosted: HostedConnections | undefined
  #sockets = 0

  constructor({ parts }: Kernel) {
    const { mesh, clock } = parts
    this.#parts = {
      ...parts,
      inputs: { bytes: 0 },
      byToken: new Map(),
      emptied: (key) => this.#held.delete(key),
      send: (to, frame, isLate) => this.#send(to, frame, isLate),
      queued: (to) => (to === mesh.self ? 0 : mesh.queued(to)),
    }
    this.provides = {
      connect: (target, given, options) => this.#connect(target, given, options),
      connections: (context) => this.#connectionsOf(context),
    }
    this.#sweep = new PacedDebounce(clock, 0, () => {
      for (const stream of [...this.#held.values()]) stream.look()
    })
    mesh.onService(CONNECTION_SERVICE, (from, boot, body) => {
      const frame = readStreamFrame(body)
      if (frame !== undefined) this.#receive(from, boot, frame)
    })
    mesh.onWay((peer, way) => {
      for (const stream of [...this.#held.values()]) stream.wayChanged(peer, way)
      if (way === 'link') this.#hosted.resendTo(peer)
    })
  }

  host(parts: HostParts, host: Host): HostedConnections {
    this.#knownHosted = new HostedConnections(parts, host, this.#parts)
    return this.#knownHosted
  }

  get #hosted(): HostedConnections {
    return must(this.#knownHosted, 'the host of a started kernel')
  }

  registryChanged(): void {
    if (this.#held.size > 0) this.#sweep.ask()
  }

  /** Spares the actors the wait for connections that nobody can resume. */
  async beforeHandOver(): Promise<void> {
    for (const { sockets } of [...this.#held.values()])
      for (const socket of [...sockets.values()])
        if (!socket.isResumable) socket.close(CLOSED.left.code, CLOSED.left.reason)
  }

  stop(): void {
    const error = new MeshUnavailableError('this node was closed. Connect through another one')
    this.#sweep.stop()
    for (const stream of [...this.#held.values()]) stream.finishAll({ ...CLOSED.left, error })
  }

  #connect(target: Target, given: ConnectOptions | undefined, options: CallOptions): ActorSocket {
    if (currentScope() !== undefined)
      throw new BadInputError(
        'a method or a transaction cannot hold a connection, because it may run again elsewhere. Call the other actor, or use ref.send',
      )
    const parts = this.#parts
    parts.checkOpen()
    checkCaller(parts.mesh, 'a connection')
    timeoutOf(options) // Throws for a bad `timeoutMs`, before there is a stream.
    if (target.init.length > MAX_STORED_BYTES)
      throw new TooLargeError(
        `a connection can bring ${MAX_STORED_BYTES} bytes for the constructor of ${target.key}. Create the actor with createActor, and connect through a reference without arguments`,
      )
    options.signal?.throwIfAborted()
    const identity = { ...identityOf(parts, given), n: ++this.#sockets }
    const stream = this.#held.get(target.key) ?? new HeldStream(parts, target.key)
    this.#held.set(target.key, stream)
    return outside(() => {
      const socket = new HeldSocket(parts, stream, target, options, identity)
      stream.add(identity.n, socket)
      return socket
    })
  }

  #connectionsOf(context: Context): ActorConnections {
    const known = this.#ofContexts.get(context)
    if (known !== undefined) return known
    const made = new ActorConnections(context, this.#parts.makeRef, () => this.#hosted.find(context))
    this.#ofContexts.set(context, made)
    return made
  }

  /** Tells the host's side of a new object, and of each change of the table. */
  #companionOf({ entry, cameWithObject }: CompanionParts): Companion {
    const hosted = this.#hosted
    if (cameWithObject) hosted.actorOf(entry)?.started()
    return {
      isBusy: false,
      tasksChanged: (changes) => {
        for (const [kind, section, stored] of changes) {
          if (kind !== 'section' || section !== CONNECTION_SECTION.name) continue
          const change = stored as ConnectionChange
          const actor = change.kind === 'put' ? hosted.actorOf(entry) : hosted.find(entry)
          if (change.kind === 'clear') actor?.invalidated()
          else actor?.entryChanged(change.kind === 'put' ? change.entry.id : change.id)
        }
      },
    }
  }

  /** Frames to this peer itself take the same path, without the network. */
  #send(to: PeerId, frame: StreamFrame, isLate = false): void {
    const { mesh } = this.#parts
    const { boot } = mesh
    if (to !== mesh.self) mesh.sendService(to, { service: CONNECTION_SERVICE, body: frame }, isLate)
    else outside(() => queueMicrotask(() => this.#receive(to, boot, frame)))
  }

  #receive(from: PeerId, boot: BootId, frame: StreamFrame): void {
    const { mesh, closed, byToken } = this.#parts
    if (closed() || !isAmong(mesh.roleOf(from), GRANTS.frame.connection[frame.kind])) return
    const { token } = frame
    if (frame.kind === 'up') return this.#hosted.receive(from, boot, frame)
    if (frame.kind === 'end') return this.#hosted.end(tokenOf(from, token))
    const stream = byToken.get(token)
    if (!stream?.isServedBy(from))
      return frame.kind === 'down' ? this.#send(from, { kind: 'end', token }) : undefined
    if (frame.kind === 'down') stream.receive(frame)
    else stream.refused(frame.why)
  }
}
