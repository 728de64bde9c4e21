// actor-mesh/better-auth: keeps the users, sessions and other records of Better Auth in the mesh.
//
//   import { authActors, meshAdapter } from 'actor-mesh/better-auth'
//
//   const node = await createNode({ dataDir: './data', actors: { ...authActors } })
//   const auth = betterAuth({ database: meshAdapter(node), emailAndPassword: { enabled: true } })

/** @internal Left out of the declarations. */
import '#node-version'

export { AuthUser, type AuthUserFields } from './actors.ts'
export { authActors, meshAdapter } from './adapter.ts'
export { strictSignOut } from './plugins.ts'
