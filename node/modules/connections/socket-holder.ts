// All sockets of one process. It needs no peer, only paths to the hosts: the module gives its own, and node/attach/ gives paths
// through whichever process holds the data directory.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { ActorSocket, ConnectOptions } from '../../api/connections.ts'
import { MeshError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { refuseKey } from '../../kernel/call/keys.ts'
import { timeoutOf } from '../../kernel/call/long-calls.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import type { Target } from '../../kernel/call/target.ts'
import { HeldSocket, type HolderParts, IN_GROUPS, identityOf, type SocketOptions } from './held-socket.ts'
import { HeldStream } from './held-stream.ts'
import { CLOSED, MAX_STORED_BYTES } from './limits.ts'
import { OpeningGroups } from './opening-groups.ts'

export class SocketHolder {
  readonly #parts: HolderParts
  readonly #streams = new Map<ActorKey, HeldStream>()
  readonly #groups: OpeningGroups
  #sockets = 0
  #isLeaving = false

  constructor(parts: Omit<HolderParts, 'inputs'>) {
    this.#parts = { ...parts, inputs: { bytes: 0 } }
    this.#groups = new OpeningGroups(parts.clock)
  }

  connect(target: Target, given: ConnectOptions | undefined, options: SocketOptions): ActorSocket {
    if (currentScope() !== undefined)
      throw new MeshError(
        'BAD_INPUT',
        'a method or a transaction cannot hold a connection, because it may run again elsewhere. Call the other actor, or use ref.send',
      )
    const [parts, { key }] = [this.#parts, target]
    parts.checkOpen()
    timeoutOf(options) // Throws for a bad `timeoutMs`, before there is a stream.
    refuseKey(options, `a connection to ${key} is no call`, 'Connect through a reference without it')
    if (options.durability !== undefined)
      throw new MeshError(
        'BAD_INPUT',
        `a connection to ${key} takes no durability. Give it to the hook instead: methods: { onMessage: { durability: 'synced' } }`,
      )
    if (target.init.length > MAX_STORED_BYTES)
      throw new MeshError(
        'TOO_LARGE',
        `a connection can bring ${MAX_STORED_BYTES} bytes for the constructor of ${key}. Create the actor with createActor, and connect through a reference without arguments`,
      )
    options.signal?.throwIfAborted()
    const identity = { ...identityOf(parts, given, options), n: ++this.#sockets }
    const stream = this.#streams.get(key) ?? new HeldStream(parts, () => this.#streams.delete(key))
    this.#streams.set(key, stream)
    return outside(() => {
      const socket = new HeldSocket(parts, stream, target, options, identity)
      const join = stream.add(identity.n, socket)
      if (options[IN_GROUPS]) this.#groups.add(socket.opened, join)
      else join()
      if (this.#isLeaving && !socket.isResumable) socket.close(CLOSED.left.code, CLOSED.left.reason)
      return socket
    })
  }

  get #all(): readonly HeldSocket[] {
    return [...this.#streams.values()].flatMap(({ sockets }) => [...sockets.values()])
  }

  /** Spares the actors the wait for connections that nobody can resume, also for later ones. Returns the sockets that it has closed. */
  leave(): readonly ActorSocket[] {
    this.#isLeaving = true
    const closing = this.#all.filter(({ isResumable }) => !isResumable)
    for (const socket of closing) socket.close(CLOSED.left.code, CLOSED.left.reason)
    return closing
  }

  stop(): void {
    this.#groups.stop()
    const error = new MeshError('MESH_UNAVAILABLE', 'this node was closed. Connect through another one')
    // 1001 is final for our client, and it should resume its connection through another gateway.
    for (const socket of this.#all)
      socket.finish({ ...(socket.isResumable ? CLOSED.away : CLOSED.left), error })
  }
}
