// Requests between peers, and their answers: about journals, backups, metrics and the like. Each request has an ID,
// which its answer repeats, and a deadline. Both are checked on arrival. Calls have their own frames.
//
// - [lost-link-ends-requests] A request fails when the link to its peer ends. Otherwise whoever could ask another replica
//   would first wait out the deadline, and so would the calls behind it, at each deployment.
// - [role-holds-until-answer] The asker needs its role when it asks, and when it is answered. A request can wait for a
//   change, and would otherwise show one that was made after a demotion.

import { isError } from '../../checkpoint/realms.ts'
import { anything, object, optional, text, tryRead } from '../../checkpoint/shapes.ts'
import { GRANTS, type RequestKind } from '../../mesh/grants.ts'
import type { PeerId } from '../../mesh/ids.ts'
import { isAmong } from '../../mesh/registry/roles.ts'
import type { Clock } from '../ports/ports.ts'
import { type MeshHandle, type RequestType, SilentPeer } from './mesh-handle.ts'
import { RequestIds } from './request-ids.ts'

const ASK_SERVICE = 'ask'
const TELL_SERVICE = 'tell'

interface PeerRequestFrame {
  readonly id: string
  readonly kind: string
  readonly body?: unknown
}

interface Told {
  readonly id: string
  readonly answer?: unknown
  /** The reason why there is no answer. */
  readonly why?: string
}

const asked = object<PeerRequestFrame>({ id: text(), kind: text(), body: optional(anything) })
const told = object<Told>({ id: text(), answer: optional(anything), why: optional(text()) })

type Frames = Pick<MeshHandle, 'self' | 'boot' | 'roleOf' | 'sendService' | 'onService'>

interface OpenPeerRequest {
  readonly peer: PeerId
  readonly end: (outcome: Told | Error) => void
}

export class PeerRequests implements Pick<MeshHandle, 'answer' | 'ask'> {
  readonly #mesh: Frames
  readonly #clock: Clock
  readonly #ids: RequestIds
  readonly #handlers = new Map<string, (body: unknown, from: PeerId) => unknown>()
  readonly #open = new Map<string, OpenPeerRequest>()

  constructor(mesh: Frames, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    this.#ids = new RequestIds(mesh.boot)
    mesh.onService(ASK_SERVICE, (from, _boot, frame) => {
      const request = tryRead(asked, frame)
      if (request !== undefined)
        void this.#reply(request, from).then((body) =>
          mesh.sendService(from, { service: TELL_SERVICE, body }),
        )
    })
    mesh.onService(TELL_SERVICE, (from, _boot, frame) => {
      const answer = tryRead(told, frame)
      if (answer !== undefined) this.#hear(from, answer)
    })
  }

  answer<Body, Answer>(
    request: RequestType<Body, Answer>,
    handler: (body: Body, from: PeerId) => Answer | Promise<Answer>,
  ): void {
    this.#handlers.set(request.kind, async (body, from) => {
      this.#checkRole(from, request.kind)
      try {
        return await handler(request.body(body), from)
      } finally {
        this.#checkRole(from, request.kind) // [role-holds-until-answer]
      }
    })
  }

  #checkRole(peer: PeerId, kind: RequestKind): void {
    const role = this.#mesh.roleOf(peer)
    if (!isAmong(role, GRANTS.request[kind]))
      throw new Error(`does not tell that to a peer with ${role ? `the role "${role}"` : 'no role'}`)
  }

  async ask<Body, Answer>(
    peer: PeerId,
    request: RequestType<Body, Answer>,
    body: Body,
    timeoutMs: number,
  ): Promise<Answer> {
    const id = this.#ids.next()
    const frame: PeerRequestFrame = { id, kind: request.kind, body }
    const { promise, resolve: end } = Promise.withResolvers<Told | Error>()
    const timer = this.#clock.setTimer(timeoutMs, () => end(new SilentPeer(true)))
    this.#open.set(id, { peer, end })
    if (peer === this.#mesh.self) void this.#reply(frame, peer).then(end)
    else if (!this.#mesh.sendService(peer, { service: ASK_SERVICE, body: frame })) end(new SilentPeer(false))
    const outcome = await promise
    timer.cancel()
    this.#open.delete(id)
    if (outcome instanceof Error) throw outcome
    if (outcome.why !== undefined) throw new Error(outcome.why)
    try {
      return request.answer(outcome.answer)
    } catch (cause) {
      throw new Error('sent an answer that this version does not understand', { cause })
    }
  }

  /** [lost-link-ends-requests] */
  linkLost(peer: PeerId): void {
    for (const open of this.#open.values()) if (open.peer === peer) open.end(new SilentPeer(false))
  }

  /** No more answers will be heard. */
  stop(): void {
    for (const { end } of this.#open.values()) end(new SilentPeer(true))
  }

  /** A late answer is ignored, and so is one from a peer that was not asked. */
  #hear(from: PeerId, answer: Told): void {
    const open = this.#open.get(answer.id)
    if (open?.peer === from) open.end(answer)
  }

  async #reply({ id, kind, body }: PeerRequestFrame, from: PeerId): Promise<Told> {
    const handler = this.#handlers.get(kind)
    if (handler === undefined) return { id, why: 'runs a version that does not know the request' }
    try {
      return { id, answer: await handler(body, from) }
    } catch (error) {
      return { id, why: isError(error) ? error.message : String(error) }
    }
  }
}
