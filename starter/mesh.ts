import { defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { Board } from './board.ts'
import { networkOf } from './visitor.ts'

/** Browsers can call only the methods that are listed here, and only with such arguments. */
export const gateway = defineGateway({
  // Everybody is a guest, and each network has its own budget of requests. To tell people apart, check a login here.
  user: (request) => ({ id: 'guest', budgetGroup: networkOf(request) }),
  actors: (expose) => ({
    Board: expose(Board, {
      allow: (_user, { name }) => name === 'ideas',
      methods: { add: [z.string().trim().min(1).max(140)], like: [z.int()], view: [] },
    }),
  }),
})

export const app = defineMesh({ actors: { Board }, gateway })
