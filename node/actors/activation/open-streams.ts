// The generators that one live actor is running, by the caller's token.

import { outside } from '../../api/running-call.ts'
import type { Waits } from '../call/waits.ts'
import type { Answer, CallFrame, MoreFrame, Reply } from '../messages/frames.ts'
import { HostedStream } from './hosted-stream.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import type { OutputGate } from './output-gate.ts'

export class OpenStreams {
  readonly #init: LiveActorInit
  readonly #gate: OutputGate
  readonly #ended: () => void
  /** Made on demand, because most actors have none. */
  #open: Map<string, HostedStream> | undefined

  constructor(init: LiveActorInit, gate: OutputGate, ended: () => void) {
    this.#init = init
    this.#gate = gate
    this.#ended = ended
  }

  get size(): number {
    return this.#open?.size ?? 0
  }

  get all(): Iterable<HostedStream> {
    return this.#open?.values() ?? []
  }

  /** False if there is no such generator. */
  more({ token, taken, again }: Omit<MoreFrame, 'kind' | 'actor'>): boolean {
    const stream = this.#open?.get(token)
    stream?.more(taken, again)
    return stream !== undefined
  }

  waitsOf(token: string): Waits | undefined {
    return this.#open?.get(token)?.waits
  }

  run(frame: CallFrame, reply: Reply): void {
    const { entry, executor, services } = this.#init
    const { base, leave } = this.#gate.view(frame)
    const gate = leave()
    gate.catch(() => {}) // the stream takes its outcome itself
    const waits = services.waits(frame.actor)
    this.#open ??= new Map()
    const open = this.#open
    const ended = (): void => {
      open.delete(frame.token)
      this.#ended()
    }
    const stream = new HostedStream({
      entry,
      executor,
      clock: services.clock,
      frame,
      reply,
      base,
      gate,
      waits,
      ended,
    })
    open.set(frame.token, stream)
    void outside(() => stream.run())
  }

  close(token: string): void {
    this.#open?.get(token)?.close()
  }
  closeAll(answer: Answer): void {
    for (const stream of this.#open?.values() ?? []) stream.close(answer)
  }
}
