// A gateway with many kinds of schemas and errors, for checks of its description.

import { z } from 'zod'
import { Actor, PublicError } from '../../../index.ts'
import { defineGateway, type GatewayUser, USER } from '../index.ts'

const Tag = z.enum(['new', 'old']).meta({ id: 'a/tag' })
const Tree = z.object({
  tag: Tag,
  get below() {
    return z.array(Tree).max(2).optional()
  },
})

export class Shelf extends Actor<{ things: Map<string, unknown> }> {
  static readonly options = { methods: { list: { read: true }, count: { read: true } } }
  override state = { things: new Map<string, unknown>() }
  put(user: GatewayUser, name: string, thing: unknown) {
    this.state.things.set(name, { user, thing, at: new Date() })
    return thing
  }
  plant(tree: z.infer<typeof Tree>, prices?: Record<string, number>) {
    this.state.things.set('tree', { tree, prices })
  }
  refuse(status: number) {
    throw new PublicError('REFUSED', 'As you wish.', { status, data: { status } })
  }
  list(prefix: string, most: number) {
    return new Map([...this.state.things].filter(([name]) => name.startsWith(prefix)).slice(0, most))
  }
  async count() {
    return this.state.things.size
  }
}

export const AUTHORIZATION = 'Bearer secret'

export const described = defineGateway({
  user: ({ headers }) => (headers.get('authorization') === AUTHORIZATION ? { id: 'ada' } : undefined),
  actors: (expose) => ({
    Shelf: expose(Shelf, {
      allow: (_user, { name }) => !name.startsWith('x'),
      methods: {
        put: [USER, z.string().min(1).max(40), z.unknown()],
        plant: [Tree, z.record(z.string(), z.number()).optional()],
        refuse: [z.literal([403, 409, 429])],
        list: [z.string(), z.int().min(1).max(100).default(10)],
        count: [],
      },
    }),
  }),
})
