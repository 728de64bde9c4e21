// The app: its actors, what browsers may do with them, its services, and its work in the background.

import { defineMesh, type MeshNode } from 'actor-mesh'
import { authActors } from 'actor-mesh/better-auth'
import { defineGateway, USER } from 'actor-mesh/http'
import { startMesh } from 'actor-mesh/server'
import { z } from 'zod'
import { createAuth, signedIn } from '@/server/auth'
import { Member } from '@/server/members'
import { Nightly } from '@/server/nightly'
import { DeletedUsers, Person } from '@/server/people'
import { PRIORITIES, Team, Ticket } from '@/server/teams'
import { createWebhooks } from '@/server/webhooks'

const id = z.string().regex(/^[\w-]{1,64}$/)
const status = z.enum(['open', 'closed'])
const text = (max: number) => z.string().trim().min(1).max(max)
const url = z.url({ protocol: /^https?$/ }).max(500)

export const app = defineMesh({
  actors: { ...authActors, Person, DeletedUsers, Team, Member, Ticket, Nightly },

  gateway: defineGateway({
    user: (request, node) => signedIn(node, request.headers),
    actors: (expose) => ({
      Person: expose(Person, {
        allow: (user, { name }) => name === user.id,
        methods: { view: [], createTeam: [text(60)], join: [id, id] },
      }),
      // The methods of teams and tickets check the user themselves. A check here could be out of date when they run.
      Team: expose(Team, {
        allow: () => true,
        methods: {
          view: [USER],
          tickets: [USER, status, text(2000).nullish()],
          openTicket: [USER, text(120), z.enum(PRIORITIES)],
          rename: [USER, text(60)],
          removeMember: [USER, id],
          setWebhook: [USER, url.nullable()],
          delete: [USER],
        },
      }),
      Ticket: expose(Ticket, {
        allow: () => true,
        methods: {
          view: [USER],
          rename: [USER, text(120)],
          setStatus: [USER, status],
          comment: [USER, text(2000)],
          delete: [USER],
        },
      }),
    }),
  }),

  services: () => ({
    auth: createAuth(async (): Promise<MeshNode> => (await startMesh(app)).node),
    webhooks: createWebhooks({ allowPrivate: process.env.WEBHOOKS_ALLOW_PRIVATE === '1' }),
  }),

  jobs: {
    erasure: { cron: '* * * * *', timeZone: 'UTC', actor: 'DeletedUsers', method: 'catchUp' },
    report: { cron: '0 3 * * *', timeZone: 'UTC', actor: 'Nightly', method: 'report' },
  },
})
