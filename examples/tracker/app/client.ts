import { createClient } from 'actor-mesh/client'
import type { app } from '@/mesh'

// Next.js serves no WebSockets, so the client need not try one.
export const client = createClient<typeof app.gateway>({ url: '/mesh', transport: 'http' })
