// The app: its actors, what browsers may do with them, its services and its job.

import { defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { PRIORITIES, Reports, Ticket, User } from '@/server/actors'
import { userOf } from '@/server/login'
import { createWebhooks } from '@/server/webhooks'

const status = z.enum(['open', 'closed'])
const text = (max: number) => z.string().trim().min(1).max(max)

export const app = defineMesh({
  actors: { User, Ticket, Reports },

  gateway: defineGateway({
    user: (request, node) => userOf(node, request.headers),
    actors: (expose) => ({
      User: expose(User, {
        allow: (user, { name }) => name === user.id,
        methods: {
          profile: [],
          setWebhook: [
            z
              .url({ protocol: /^https?$/ })
              .max(500)
              .nullable(),
          ],
        },
      }),
      Ticket: expose(Ticket, {
        allow: (user, { name }) => name.startsWith(`${user.id}_`),
        methods: {
          open: [text(120), z.enum(PRIORITIES)],
          addNote: [text(2000)],
          setStatus: [status],
          view: [],
        },
      }),
    }),
    lists: (exposeIndex) => ({
      tickets: exposeIndex(Ticket, 'byOwner', {
        args: [status],
        range: (user, status) => ({ prefix: [user.id, status], reverse: true }),
      }),
    }),
  }),

  services: () => ({
    webhooks: createWebhooks({ allowPrivate: process.env.WEBHOOKS_ALLOW_PRIVATE === '1' }),
  }),

  jobs: { nightly: { cron: '0 3 * * *', timeZone: 'UTC', actor: 'Reports', method: 'run' } },
})
