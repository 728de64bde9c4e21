// Questions that people ask one peer about another, such as what it measured. Each kind has one place that answers it.

import type { PeerId } from '../../mesh/ids.ts'
import { textOf } from '../actors/messages/remote-error.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { Questions } from '../questions.ts'

/** Questions and answers are two services: each has one listener. */
const ASK_SERVICE = 'ask'
const ANSWER_SERVICE = 'tell'

/** Somebody is looking at a screen, and a healthy peer answers from memory. */
const ANSWER_MS = 2000

type Handler = (about: unknown) => unknown

export class PeerQuestions {
  readonly #mesh: MeshHandle
  readonly #handlers = new Map<unknown, Handler>()
  readonly #questions: Questions<unknown>

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#questions = new Questions({ mesh, clock, service: ASK_SERVICE, timeoutMs: ANSWER_MS })
    mesh.onService(ASK_SERVICE, (from, _boot, body) => void this.#reply(from, body))
    mesh.onService(ANSWER_SERVICE, (_from, _boot, body) => {
      const { id, answer, why } = fieldsOf(body)
      if (typeof id === 'string') this.#questions.hear(id, typeof why === 'string' ? new Error(why) : answer)
    })
  }

  /** Answers questions of one kind, from this peer and from others. What `handler` returns must be plain data. */
  answer(kind: string, handler: Handler): void {
    this.#handlers.set(kind, handler)
  }

  /**
   * Asks a peer, or this one. Resolves with its answer, which has to be checked, or rejects within two seconds with the
   * reason why there is none.
   */
  async ask(peer: PeerId, kind: string, about?: unknown): Promise<unknown> {
    if (peer === this.#mesh.self) return this.#handlers.get(kind)?.(about)
    return this.#questions.ask(peer, { kind, about })
  }

  async #reply(to: PeerId, body: unknown): Promise<void> {
    const { id, kind, about } = fieldsOf(body)
    const handler = this.#handlers.get(kind)
    if (typeof id !== 'string') return
    const answer = await Promise.resolve(about)
      .then(handler ?? (() => Promise.reject(new Error('runs a version that does not know the question'))))
      .then(
        (said) => ({ id, answer: said }),
        (error: unknown) => ({ id, why: textOf(error) }),
      )
    this.#mesh.sendService(to, { service: ANSWER_SERVICE, body: answer })
  }
}

const fieldsOf = (body: unknown): Readonly<Record<string, unknown>> => (body ?? {}) as Record<string, unknown>
