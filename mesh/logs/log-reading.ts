// Reads a registry log up to a length: first what this peer has in memory, then what its store has, and the rest from
// another holder, with proofs. It stores nothing, so it works even if this peer's own copy is damaged.

import type { Env } from '../env.ts'
import type { LogKey, PeerId } from '../ids.ts'
import type { LogMessage } from '../messages.ts'

export interface LogReadingInit {
  readonly log: LogKey
  readonly length: number
  /** Its first blocks, if this peer has applied them. */
  readonly known: readonly Uint8Array[]
  readonly holder: PeerId
  /** Distinguishes the answers to this reading from others. Never 0, which stands for a repair. */
  readonly id: number
  /** Called when blocks have arrived. */
  readonly progressed: () => void
  /** Called with all blocks, in order. */
  readonly done: (blocks: readonly Uint8Array[]) => void
  /** The holder's copy has turned out to be damaged after these blocks. */
  readonly failed: (blocks: readonly Uint8Array[]) => void
}

export class LogReading {
  readonly #env: Env
  readonly #init: LogReadingInit
  #blocks: readonly Uint8Array[]
  #state: 'looking' | 'fetching' | 'stopped' = 'looking'

  constructor(env: Env, init: LogReadingInit) {
    this.#env = env
    this.#init = init
    this.#blocks = init.known.slice(0, init.length)
    env.read(init.log, this.#blocks.length, init.length, (blocks) => this.#add(blocks))
  }

  get holder(): PeerId {
    return this.#init.holder
  }

  stop(): void {
    this.#state = 'stopped'
  }

  /** Asks (again) for what is missing. */
  ask(): void {
    if (this.#state !== 'fetching') return
    const { log, length: upTo, holder, id } = this.#init
    this.#env.send(holder, { kind: 'fetch', log, from: this.#blocks.length, upTo, id })
  }

  handle(from: PeerId, message: LogMessage & { kind: 'fetched' }): void {
    const { log, holder, id, progressed, failed } = this.#init
    const isNext = (): boolean => this.#state === 'fetching' && message.from === this.#blocks.length
    if (!isNext() || from !== holder || message.id !== id || message.log !== log) return
    if (message.proofs.length === 0) {
      this.stop()
      return failed(this.#blocks)
    }
    this.#env.verify(log, message.proofs, (verified) => {
      if (!isNext() || !verified?.every(({ blockNumber }, n) => blockNumber === message.from + n)) return
      progressed()
      this.#add(verified.map(({ block }) => block))
    })
  }

  #add(blocks: readonly Uint8Array[]): void {
    if (this.#state === 'stopped') return
    const { length, done } = this.#init
    this.#blocks = this.#blocks.concat(blocks).slice(0, length)
    if (this.#blocks.length < length) {
      this.#state = 'fetching'
      return this.ask()
    }
    this.stop()
    done(this.#blocks)
  }
}
