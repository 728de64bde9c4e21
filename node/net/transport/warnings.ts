// Warnings for people, without repetitions: a peer with a wrong secret tries again every few seconds.

import type { WarningCode } from '../../../mesh/warning-codes.ts'
import { WARNING_REPEAT_MS } from './limits.ts'

export class WarningThrottle {
  readonly #said = new Map<string, number>()
  readonly #say: (code: WarningCode, text: string) => void

  constructor(say: (code: WarningCode, text: string) => void) {
    this.#say = say
  }

  /** `about`: the peer. The same code about the same peer appears once per {@link WARNING_REPEAT_MS}. */
  warn(code: WarningCode, about: string, text: string, now: number = performance.now()): void {
    for (const [old, at] of this.#said) if (now - at >= WARNING_REPEAT_MS) this.#said.delete(old)
    const key = `${code} ${about}`
    if (this.#said.has(key)) return
    this.#said.set(key, now)
    this.#say(code, text)
  }
}
