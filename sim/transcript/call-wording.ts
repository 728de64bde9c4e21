// Describes the frames of a call in words. An answer only has the token of its call, so the calls are remembered.

import { decode } from '../../checkpoint/records/codec.ts'
import { isBoot, nameOfActor } from '../../mesh/ids.ts'
import type { Answer, CallFrame, CallProtocolFrame } from '../../node/kernel/messages/frames.ts'
import { readBody } from '../../node/kernel/messages/packed.ts'
import type { ServiceFrame } from '../../node/ports/ports.ts'
import type { Names } from './names.ts'

export interface WordedFrame {
  readonly kind: 'call' | 'answer'
  readonly text: string
}

export class CallWording {
  readonly #names: Names
  readonly #tokens = new Map<string, string>()

  constructor(names: Names) {
    this.#names = names
  }

  /** Undefined if the frame is neither a call nor its answer. */
  of(sent: ServiceFrame): WordedFrame | undefined {
    const frame: CallProtocolFrame | undefined = readBody(sent.body)
    if (frame?.kind === 'call') return { kind: 'call', text: this.#call(frame) }
    if (frame?.kind !== 'answer') return undefined
    return { kind: 'answer', text: `${this.#tokens.get(frame.token) ?? 'a call'}: ${answer(frame.answer)}` }
  }

  #call({ id, token, actor, method, args, epoch }: CallFrame): string {
    const caller = isBoot(id.caller) ? this.#names.boot(id.caller) : id.caller
    const call = `call ${id.n} of ${caller}`
    this.#tokens.set(token, call)
    const values = (decode(args) as unknown[]).map((value) => JSON.stringify(value)).join(', ')
    return `${call}: ${nameOfActor(actor)}.${method}(${values}), epoch ${epoch}`
  }
}

function answer(given: Answer): string {
  switch (given.kind) {
    case 'result':
      return `result ${JSON.stringify(decode(given.result))}`
    case 'error':
      return given.error.message
    case 'running':
    case 'missing':
      return given.kind
    case 'retry':
    case 'lost':
    case 'waiting':
    case 'expired':
      return `${given.kind}: ${given.why}`
  }
}
