// Actors whose code misuses its worker, which must not harm its peer.

import { isMainThread, parentPort } from 'node:worker_threads'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { Actor } from '../../../index.ts'
import { ODD } from '../../../kernel/test-support/odd.ts'

if (!isMainThread && process.env['HOSTILE_MODULE'] === 'broken') throw new RangeError('not today')

const isolation = { worker: import.meta.url }

export class Hostile extends Actor<{ n: number }> {
  static readonly options: ActorOptions = { isolation }
  #throws = 0
  override state = { n: 0 }
  /** Posts like a library that takes every worker for its own. */
  post(message: unknown): string {
    parentPort!.postMessage(message)
    return 'posted'
  }
  async throwOutside(value: unknown): Promise<number> {
    setTimeout(() => {
      throw value
    }, 0)
    void Promise.reject(value)
    await new Promise((resolve) => setTimeout(resolve, 5))
    return ++this.#throws
  }
  exit(): void {
    process.exit(1)
  }
  fail(what: string): void {
    this.state.n += 100
    throw ODD[what]!()
  }
  async greet(type: string, name: string): Promise<number> {
    this.state.n++
    await this.context.actor(type, name).hear!()
    return this.state.n
  }
  hear(): number {
    return ++this.state.n
  }
  async reach(type: string): Promise<unknown> {
    return this.context.actor(type, '0').get!('x')
  }
}

export class Fragile extends Hostile {
  static override readonly options: ActorOptions = { isolation, maxRestarts: 1 }
}

/** The same class in the peer. */
export class HostileHere extends Hostile {
  static override readonly options: ActorOptions = { isolation: undefined }
}
