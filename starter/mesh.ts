import { defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { Board } from './board.ts'

/** Browsers can call only the methods that are listed here, and only with such arguments. */
export const gateway = defineGateway({
  // Everybody is the same guest. Check a login here before you put the app on the internet.
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({
    Board: expose(Board, {
      allow: (_user, { name }) => name === 'ideas',
      methods: { add: [z.string().trim().min(1).max(140)], like: [z.int()], view: [] },
    }),
  }),
})

export const app = defineMesh({ actors: { Board }, gateway })
