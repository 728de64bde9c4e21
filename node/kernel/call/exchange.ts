// Delivers answers to the waiting calls of this peer, and calls of other peers to the host.
//
// - [call-holds-its-bytes] Large arguments are held for the host until their call has a result, and a large result is held for its
//   caller (checkpoint/shared-buffers.ts). Code that needs them for longer takes them through `kept`. After an error nothing is let go,
//   because the method may still run, or run again.

import { hold, letGo, spend } from '../../../checkpoint/shared-buffers.ts'
import { GRANTS } from '../../../mesh/grants.ts'
import { type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import { LARGE_BYTES } from '../../../mesh/large-messages.ts'
import { HOSTS, isAmong } from '../../../mesh/registry/roles.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { RequestIds } from '../../driver/request-ids.ts'
import { notAllowed, tokenOf } from '../../driver/rights.ts'
import type { Clock } from '../../ports/ports.ts'
import type { ProbeFrame, RefuseFrame } from '../messages/frames.ts'
import {
  type Answer,
  CALL_SERVICE,
  type CallFrame,
  type CallProtocolFrame,
  type CancelFrame,
  type PollFrame,
  type Reply,
  refusal,
} from '../messages/frames.ts'
import { pack, readBody } from '../messages/packed.ts'
import { BoundedMap } from './cancellation.ts'
import { isCallOf, isPlainCall } from './plain-calls.ts'

export interface CallServer {
  receive(frame: CallFrame, reply: Reply): void
  cancel(frame: CancelFrame): void
  poll(frame: PollFrame): void
  probe(frame: ProbeFrame): void
  refuse(frame: RefuseFrame): void
}

const MAX_LARGE = 1000
/** A lag is reported a little late, so a result counts as under way for this much longer. */
const REPORT_MS = 1000
const MAX_OWNERS = 1000

/** Receives the answers to the frames of an attempt. */
export interface AnswerListener {
  hear(answer: Answer): void
  /** One frame of the attempt has certainly reached nobody. */
  unsent(): void
}

export class Exchange {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #server: CallServer
  readonly #waiting = new Map<string, AnswerListener>()
  readonly #requestIds: RequestIds
  /** When large results were sent, by the tokens of their attempts. */
  readonly #largeResults = new BoundedMap<number>(MAX_LARGE)
  /** The tokens of the unanswered attempts with large arguments. */
  readonly #largeCalls = new BoundedMap(MAX_LARGE)
  /** Caches `peerOfBoot`, because a new string would be hashed again for each call's lookups. */
  readonly #peers = new BoundedMap<PeerId>(MAX_OWNERS)

  constructor(mesh: MeshHandle, clock: Clock, server: CallServer) {
    this.#mesh = mesh
    this.#clock = clock
    this.#requestIds = new RequestIds(mesh.boot)
    this.#server = server
    mesh.onService(CALL_SERVICE, (from, _boot, body) => this.#receive(from, body), {
      pack,
      unsent: (body) => this.#unsent(body),
    })
  }

  token(): string {
    return this.#requestIds.next()
  }

  listen(token: string, listener: AnswerListener): void {
    this.#waiting.set(token, listener)
  }
  forget(token: string): void {
    this.#waiting.delete(token)
  }

  /** False if the owner's peer cannot be reached. Calls to this peer itself take the same path, without the network. */
  send(owner: BootId, frame: CallFrame, isLate = false): boolean {
    const to = this.#peers.get(owner) ?? this.#peers.add(owner, peerOfBoot(owner))
    const hasValues = frame.args.length >= LARGE_BYTES
    if (to !== this.#mesh.self)
      return this.#mesh.sendService(
        to,
        { service: CALL_SERVICE, body: frame, flow: frame.actor, hasValues },
        isLate,
      )
    const reply: Reply = (answer) => this.#hear(frame.token, answer)
    this.#server.receive(frame, hasValues ? holdingArguments(frame, reply) : reply)
    return true
  }

  /** The listener may let go of a large result [call-holds-its-bytes]. */
  #hear(token: string, answer: Answer): void {
    const listener = this.#waiting.get(token)
    if (listener !== undefined && isLargeResult(answer)) hold(answer.result)
    listener?.hear(answer)
  }

  /** Best effort. After a lost `cancel`, the host finishes the call for nobody. After a lost `poll`, the call is sent again. */
  tell(host: BootId, frame: CancelFrame | PollFrame): void {
    const to = peerOfBoot(host)
    if (to !== this.#mesh.self)
      this.#mesh.sendService(to, { service: CALL_SERVICE, body: frame, flow: frame.actor })
    else if (frame.kind === 'cancel') this.#server.cancel(frame)
    else this.#server.poll(frame)
  }

  /** For the search for deadlocks (cycles.ts). Best effort: a run that still waits begins another probe. */
  notify(to: PeerId, frame: ProbeFrame | RefuseFrame): void {
    this.#mesh.sendService(to, { service: CALL_SERVICE, body: frame })
  }

  #unsent(body: Uint8Array): void {
    const frame = readBody(body)
    if (frame?.kind === 'call') this.#waiting.get(frame.token)?.unsent()
  }

  #receive(from: PeerId, body: unknown): void {
    const frame = readBody(body)
    if (frame === undefined) return
    const { token } = frame
    const reply: Reply = (answer) =>
      void this.#mesh.sendService(from, {
        service: CALL_SERVICE,
        body: { kind: 'answer', answer, token },
        flow: token,
        hasValues: isLargeResult(answer),
      })
    // Hosts may send any frame. A mere caller may only make, cancel and poll its own plain calls (plain-calls.ts).
    const role = this.#mesh.roleOf(from)
    const granted = GRANTS.frame.call[frame.kind]
    if (!isAmong(role, granted)) {
      if (frame.kind === 'call') reply(refusal(notAllowed(this.#mesh, 'a call', from, granted)))
    } else if (isAmong(role, HOSTS)) this.#serve(from, frame, reply)
    else if (frame.kind === 'call' && !isPlainCall(from, frame))
      reply(refusal(notAllowed(this.#mesh, 'this call', from, HOSTS)))
    else if (
      (frame.kind === 'call' || frame.kind === 'cancel' || frame.kind === 'poll') &&
      isCallOf(from, frame)
    )
      this.#serve(from, { ...frame, token: tokenOf(from, token) }, reply)
  }

  #serve(from: PeerId, frame: CallProtocolFrame, answer: Reply): void {
    if (frame.kind === 'call') this.#serveCall(from, frame, answer)
    else if (frame.kind === 'cancel') this.#server.cancel(frame)
    else if (frame.kind === 'poll' && frame.isLarge && !this.#largeCalls.has(frame.token))
      answer({ kind: 'missing' })
    else if (frame.kind === 'poll') this.#server.poll(frame)
    else if (frame.kind === 'answer') this.#hearRemote(frame.token, frame.answer)
    else if (frame.kind === 'probe') this.#server.probe(frame)
    else this.#server.refuse(frame)
  }

  #hearRemote(token: string, answer: Answer): void {
    this.#hear(token, answer)
    if (isLargeResult(answer)) spend(answer.result)
  }

  #serveCall(from: PeerId, frame: CallFrame, answer: Reply): void {
    const { token } = frame
    if (this.#isResultUnderWay(from, token)) return
    const isLarge = frame.args.length >= LARGE_BYTES
    if (isLarge) this.#largeCalls.add(token, true)
    const replyOnce: Reply = (reply) => {
      if (isLarge && reply.kind !== 'waiting' && reply.kind !== 'running') this.#largeCalls.delete(token)
      if (isLargeResult(reply)) {
        if (this.#isResultUnderWay(from, token)) return
        this.#largeResults.add(token, this.#clock.now())
      }
      answer(reply)
    }
    this.#server.receive(frame, isLarge ? holdingArguments(frame, replyOnce) : replyOnce)
    if (isLarge) spend(frame.args)
  }

  /** A repeated call can cross its large result. A second copy would only follow the first, and delay other large frames. */
  #isResultUnderWay(to: PeerId, token: string): boolean {
    const sentAt = this.#largeResults.size === 0 ? undefined : this.#largeResults.get(token)
    if (sentAt === undefined) return false
    const lagMs = this.#mesh.lagMs(to)
    return lagMs > 0 ? this.#clock.now() - sentAt < lagMs + REPORT_MS : this.#mesh.queued(to) > 0
  }
}

const isLargeResult = (answer: Answer): answer is Extract<Answer, { readonly kind: 'result' }> =>
  answer.kind === 'result' && answer.result.length >= LARGE_BYTES

/** Holds the frame's arguments, and returns `reply` with the end of that hold [call-holds-its-bytes]. */
function holdingArguments({ args, init, transaction, system }: CallFrame, reply: Reply): Reply {
  hold(args)
  // A transaction keeps its calls until it ends. A constructor's arguments are in the same buffer, and so is a restored state.
  if (transaction || system || init?.length) return reply
  let isHeld = true
  return (answer) => {
    reply(answer)
    if (answer.kind !== 'result' || !isHeld) return
    isHeld = false
    letGo(args)
  }
}
