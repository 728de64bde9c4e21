// Requests between peers, and their answers: about journals, backups, metrics and the like. Each request has an ID,
// which its answer repeats, and a deadline. Both are checked on arrival. Calls have their own frames.
//
// Some requests go to every host. Those for one other machine cross as a *bundle*, and its holder returns their answers together:
//
//     A ══ asks B, B.1 and B.2 ══▶ holder B ──▶ B.1, B.2          A ◀══ three answers ══ holder B ◀── B.1, B.2
//
// - [lost-link-ends-requests] A request fails when the link to its peer ends. Otherwise whoever could ask another replica
//   would first wait out the deadline, and so would the calls behind it, at each deployment.
// - [role-holds-until-answer] The asker needs its role when it asks, and when it is answered. A request can wait for a
//   change, and would otherwise show one that was made after a demotion.
// - [bundle-keeps-asker] Each process answers its part of a bundle itself, and checks the role of the peer that has asked. It takes
//   that name only from its own holder. Otherwise any member could ask with the role of a host.
// - [bundle-awaits-nobody] An answer waits at most `GATHER_MS` for the others. Otherwise a frozen process, or a long poll, would
//   make a whole machine look silent.
// - [bundle-is-bounded] A bundle has at most `MOST_PER_BUNDLE` requests. A holder passes them on in one turn, before any role is
//   checked. Otherwise one frame of any member could block a whole machine.

import { isError } from '../../checkpoint/realms.ts'
import { amount, anything, list, object, optional, text, tryRead } from '../../checkpoint/shapes.ts'
import { GRANTS, type RequestKind } from '../../mesh/grants.ts'
import { isAttached, machineOf, type PeerId } from '../../mesh/ids.ts'
import { isAmong } from '../../mesh/registry/roles.ts'
import type { Clock } from '../ports/ports.ts'
import { Debounce } from '../ports/timing.ts'
import { type MeshHandle, type RequestType, SilentPeer } from './mesh-handle.ts'
import { RequestIds } from './request-ids.ts'

const ASK_SERVICE = 'ask'
const TELL_SERVICE = 'tell'
/** Processes answer within a few milliseconds of each other. An answer that is later takes a frame of its own. */
const GATHER_MS = 10
/** How often an overdue request checks whether its answer can still be on the link. */
const LOOK_AGAIN_MS = 100
/** A holder waits no longer for one of its processes, whatever a bundle says. */
const MOST_BUNDLED_MS = 60_000
/** More than a machine has processes, and few enough to pass on in a millisecond or two. */
const MOST_PER_BUNDLE = 128

interface PeerRequestFrame {
  readonly id: string
  readonly kind: string
  readonly body?: unknown
  /** From a holder to its process: the peer that has sent the bundle. */
  readonly asker?: PeerId | undefined
}

interface BundledRequest extends Pick<PeerRequestFrame, 'id' | 'body'> {
  readonly peer: PeerId
  readonly timeoutMs: number
}

interface RequestBundle {
  readonly kind: string
  readonly requests: readonly BundledRequest[]
}

interface Told {
  readonly id: string
  readonly answer?: unknown
  /** The reason why there is no answer. */
  readonly why?: string
}

const idAndBody = { id: text(), body: optional(anything) }
const asked = object<PeerRequestFrame>({ ...idAndBody, kind: text(), asker: optional(text<PeerId>()) })
const bundled = object<RequestBundle>({
  kind: text(),
  requests: list(
    object<BundledRequest>({ ...idAndBody, peer: text<PeerId>(), timeoutMs: amount() }),
    MOST_PER_BUNDLE,
  ),
})
const told = object<Told>({ id: text(), answer: optional(anything), why: optional(text()) })

type Frames = Pick<MeshHandle, 'self' | 'boot' | 'roleOf' | 'sendService' | 'onService' | 'lagMs'>

interface OpenPeerRequest {
  /** The peer from which the answer has to come. For a part of a bundle, that is the holder. */
  peer: PeerId
  readonly end: (outcome: Told | Error) => void
}

export class PeerRequests implements Pick<MeshHandle, 'answer' | 'ask'> {
  readonly #mesh: Frames
  readonly #clock: Clock
  readonly #ids: RequestIds
  readonly #handlers = new Map<string, (body: unknown, from: PeerId) => unknown>()
  readonly #open = new Map<string, OpenPeerRequest>()
  /** The requests of this turn that may share a frame, by their machine and kind. */
  readonly #unsent = new Map<string, BundledRequest[]>()

  constructor(mesh: Frames, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    this.#ids = new RequestIds(mesh.boot)
    mesh.onService(ASK_SERVICE, (from, _boot, frame) => {
      const request = tryRead(asked, frame)
      if (request === undefined) return this.#fanOut(from, tryRead(bundled, frame))
      const asker = (from === machineOf(mesh.self) && request.asker) || from // [bundle-keeps-asker]
      void this.#reply(request, asker).then((answer) => this.#tell(from, answer))
    })
    mesh.onService(TELL_SERVICE, (from, _boot, frame) => {
      for (const answer of tryRead(list(told), [frame].flat()) ?? []) this.#hear(from, answer)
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
    const { kind, goesToEachHost } = request
    const id = this.#ids.next()
    const answered = this.#outcomeOf(id, peer, timeoutMs)
    if (goesToEachHost && machineOf(peer) !== machineOf(this.#mesh.self))
      this.#bundle(kind, { id, peer, body, timeoutMs: Math.max(0, timeoutMs) })
    else this.#send(peer, { id, kind, body })
    const outcome = await answered
    if (outcome instanceof Error) throw outcome
    if (outcome.why !== undefined) throw new Error(outcome.why)
    try {
      return request.answer(outcome.answer)
    } catch (cause) {
      throw new Error('sent an answer that this version does not understand', { cause })
    }
  }

  #outcomeOf(id: string, peer: PeerId, timeoutMs: number): Promise<Told | Error> {
    return new Promise((resolve) => {
      const end = (outcome: Told | Error): void => {
        timer.cancel()
        this.#open.delete(id)
        resolve(outcome)
      }
      const deadline = this.#clock.now() + timeoutMs
      const look = (): void => {
        const lagMs = this.#mesh.lagMs(peer)
        if (lagMs > 0 && this.#clock.now() < deadline + lagMs)
          timer = this.#clock.setTimer(LOOK_AGAIN_MS, look) // [time-outs-add-lag]
        else end(new SilentPeer(true))
      }
      let timer = this.#clock.setTimer(timeoutMs, look)
      this.#open.set(id, { peer, end })
    })
  }

  #send(peer: PeerId, frame: PeerRequestFrame): void {
    if (peer === this.#mesh.self)
      void this.#reply(frame, frame.asker ?? peer).then((answer) => this.#hear(peer, answer))
    else if (!this.#mesh.sendService(peer, { service: ASK_SERVICE, body: frame }))
      this.#open.get(frame.id)?.end(new SilentPeer(false))
  }

  /** Sends `request` at the end of this turn, with the others of its kind for the same machine. */
  #bundle(kind: string, request: BundledRequest): void {
    const holder = machineOf(request.peer)
    const key = `${holder} ${kind}`
    const begun = this.#unsent.get(key)
    if (begun !== undefined && begun.length < MOST_PER_BUNDLE) return void begun.push(request) // [bundle-is-bounded]
    const requests = [request]
    this.#unsent.set(key, requests)
    queueMicrotask(() => {
      this.#unsent.delete(key)
      const isBundled =
        requests.length > 1 &&
        requests.some(({ peer }) => isAttached(peer)) &&
        this.#mesh.sendService(holder, { service: ASK_SERVICE, body: { kind, requests } })
      for (const { id, peer, body } of requests) {
        const open = this.#open.get(id)
        if (!isBundled) this.#send(peer, { id, kind, body })
        else if (open) open.peer = holder
      }
    })
  }

  /** At a holder: asks the peers of this machine for `asker`, and gathers their answers. */
  #fanOut(asker: PeerId, bundle: RequestBundle | undefined): void {
    if (!bundle?.requests.every(({ peer }) => machineOf(peer) === this.#mesh.self)) return
    const gathered: Told[] = []
    const flush = (): void => {
      const answers = gathered.splice(0)
      // Together, the answers may be too large for a frame.
      if (answers.length > 0 && !this.#tell(asker, answers))
        for (const each of answers) this.#tell(asker, each)
    }
    const soon = new Debounce(this.#clock, GATHER_MS, flush)
    let left = bundle.requests.length
    for (const { id, peer, body, timeoutMs } of bundle.requests) {
      const ownId = this.#ids.next()
      void this.#outcomeOf(ownId, peer, Math.min(timeoutMs, MOST_BUNDLED_MS)).then((outcome) => {
        gathered.push(outcome instanceof Error ? { id, why: outcome.message } : { ...outcome, id })
        if (--left === 0) flush()
        else soon.ask() // [bundle-awaits-nobody]
      })
      this.#send(peer, { id: ownId, kind: bundle.kind, body, asker })
    }
  }

  #tell(peer: PeerId, body: Told | readonly Told[]): boolean {
    return this.#mesh.sendService(peer, { service: TELL_SERVICE, body })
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
