// The blog of the tests of live queries, as an app with a gateway.

import { z } from 'zod'
import { Article, Author, Views } from '../../node/modules/queries/test-support/blog.ts'
import { defineGateway } from '../../node/web/http/index.ts'

export { Article, Author, Views }

export const gateway = defineGateway({
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({
    Author: expose(Author, { allow: () => true, methods: { rename: [z.string()] } }),
    Views: expose(Views, { allow: () => true, methods: { shelf: [z.string()] } }),
  }),
})
