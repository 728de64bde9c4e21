// An app whose module exports only its definition.

import { threadId } from 'node:worker_threads'
import { Actor, defineMesh } from '../../node/index.ts'

class Ticks extends Actor {
  override state = { dueAt: [] as number[] }
  tick(dueAt: Date): void {
    this.state.dueAt.push(dueAt.getTime())
  }
  all(): number[] {
    return this.state.dueAt
  }
  services(): unknown {
    return this.context.services
  }
}

class Isolated extends Ticks {
  static readonly options = { isolation: 'worker' }
}

export const app = defineMesh({
  actors: { Ticks, Isolated },
  services: async () => ({ isInWorker: threadId !== 0 }),
  jobs: { clock: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Ticks', method: 'tick' } },
})
