// Parameter servers, whose states, arguments and results are large typed arrays.

import type { ActorOptions } from '../../../api/actor-options.ts'
import { Actor } from '../../../index.ts'

export const PARAMETERS = 100_000

export class Server extends Actor {
  static readonly options: ActorOptions = { methods: { pull: { read: true } } }
  override state = { layers: [{ weights: new Float32Array(PARAMETERS) }] }

  protected weights(): Float32Array {
    return this.state.layers[0]!.weights
  }

  pull(): Float32Array {
    return this.weights()
  }

  /** Adds the gradient, with a checkpoint after each time but the last. */
  push(gradient: Float32Array, times: number, fails = false): Float32Array {
    const weights = this.weights()
    for (let i = 0; i < weights.length; i++) weights[i]! += gradient[i]!
    if (times > 1) return this.checkpoint(gradient, times - 1, fails)
    if (fails) throw new Error('diverged')
    return weights
  }
}

export class ServerInThread extends Server {
  static override readonly options: ActorOptions = {
    ...Server.options,
    isolation: { worker: import.meta.url },
  }
}

export class ServerWithFields extends Server {
  #weights: Float32Array = new Float32Array(PARAMETERS)

  protected override weights(): Float32Array {
    return this.#weights
  }

  getState(): { weights: Float32Array } {
    return { weights: this.#weights }
  }

  loadState({ weights }: { weights: Float32Array }): void {
    this.#weights = weights
  }
}
