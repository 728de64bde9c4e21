// The app of each peer in client-failover.night.test.ts.

import { Actor } from '../../node/index.ts'
import { defineGateway } from '../../node/web/http/index.ts'

export class Tally extends Actor {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

export const gateway = defineGateway({
  user: () => ({ id: 'ada' }),
  actors: (expose) => ({ Tally: expose(Tally, { allow: () => true, methods: { add: [] } }) }),
})
