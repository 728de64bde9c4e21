// The app of real peers. Each request to a gateway signs somebody up, in the process of that peer.

import { AuthUser, authActors } from '../../node/adapters/better-auth/index.ts'
import { Actor, defineMesh } from '../../node/index.ts'
import { defineGateway } from '../../node/web/http/index.ts'
import { authOn, signUp } from './app.ts'

export class Greeter extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }
  async greet(id: string): Promise<string> {
    return `Hello, ${(await this.context.states(AuthUser, [id]))[0]?.fields.name}`
  }
}

export const app = defineMesh({
  actors: { ...authActors, Greeter },
  gateway: defineGateway({
    user: async ({ headers }, node) => ({ id: (await signUp(authOn(node), `${headers.get('x-name')}`)).id }),
    actors: () => ({}),
  }),
})
