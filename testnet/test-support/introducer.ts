// An actor whose result is a reference.

import { Actor } from '../../node/index.ts'

export class Introducer extends Actor {
  introduce(other: unknown): unknown {
    return this.context.actor(Introducer, String(other))
  }
}
