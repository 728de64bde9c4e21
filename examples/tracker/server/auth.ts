// The login. Better Auth does the work, and keeps its users and sessions in the mesh.

import type { MeshNode } from 'actor-mesh'
import { meshAdapter } from 'actor-mesh/better-auth'
import { APIError, betterAuth } from 'better-auth'
import { hashPassword, verifyPassword } from 'better-auth/crypto'
import { z } from 'zod'

declare module 'actor-mesh' {
  interface Services {
    auth: ReturnType<typeof createAuth>
  }
}

/** Services are made before their node runs, so this takes a function that gives the node later. */
export function createAuth(node: () => Promise<MeshNode>) {
  return betterAuth({
    database: meshAdapter(node),
    emailAndPassword: {
      enabled: true,
      minPasswordLength: 10,
      password: { hash: inTurn(hashPassword), verify: inTurn(verifyPassword) },
    },
    user: { deleteUser: { enabled: true } },
    // It counts by IP address, so wrong guesses stop the guesser and not the victim.
    rateLimit: { enabled: true, storage: 'database' },
    databaseHooks: {
      user: { create: { before: checkProfile }, update: { before: checkProfile } },
    },
  })
}

export async function signedIn(node: MeshNode, headers: Headers) {
  const found = await node.services.auth.api.getSession({ headers, query: { disableRefresh: true } })
  return found ? { id: found.user.id, loginExpiresAt: found.session.expiresAt } : undefined
}

const Profile = z.object({
  name: z.string().max(60).regex(/\S/),
  email: z.string().max(254),
  image: z.null(),
})

/** Better Auth takes a name of any size, which would end up in the lists of the whole team. */
async function checkProfile(changes: object) {
  const { error } = Profile.partial().safeParse(changes)
  if (error)
    throw new APIError('BAD_REQUEST', { message: `Please choose another ${String(error.issues[0].path)}.` })
}

let lastHash: Promise<unknown> = Promise.resolve()

/** Node.js hashes in the four threads that also write to the disk, so a flood of logins would stop all writes. */
function inTurn<Input, Result>(work: (input: Input) => Promise<Result>) {
  return (input: Input) => {
    const result = lastHash.then(() => work(input))
    lastHash = result.catch(() => {})
    return result
  }
}
