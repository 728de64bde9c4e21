// The first version of a class that runs in a worker.

import type { ActorOptions } from '../../../api/actor-options.ts'
import { Actor } from '../../../index.ts'

export class Shape extends Actor<{ size: number }> {
  static readonly options: ActorOptions = { isolation: { worker: import.meta.url } }
  override state = { size: 0 }
  grow(by: number): number {
    this.state.size += by
    return this.state.size
  }
  crash(text: string): void {
    setTimeout(() => {
      throw new Error(text)
    }, 0)
  }
}
