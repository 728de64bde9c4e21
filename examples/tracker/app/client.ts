import { createClient } from 'actor-mesh/client'
import { createAuthClient } from 'better-auth/client'
import type { app } from '@/mesh'

// Next.js serves no WebSockets, so the client need not try one.
export const client = createClient<typeof app.gateway>({ url: '/mesh', transport: 'http' })

export class AuthError extends Error {}

/** By default, Better Auth returns its errors. Here it throws them, as the mesh's client does. */
export const auth = createAuthClient({
  fetchOptions: {
    onError({ error }) {
      throw new AuthError(error.message ?? 'That has failed. Please try again.')
    },
  },
})
