// What `startMesh` does differently in Next.js. There only `register` starts the peer, from the app's file and not from a bundle.

import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { MeshError } from '../api/errors.ts'
import { isBuild } from './environment.ts'

/** bin/next/outside.cjs sets this mark before a bundle gets anything of the package. Unlike a variable, no child inherits it. */
export const isInNext = (): boolean => Symbol.for('actor-mesh.next') in process

/**
 * Next.js prerenders in a build, but also in the running server, as after `revalidatePath`. This stops both. Unlike
 * `connection`, these two functions are allowed where the app asks for a cache, as with "use cache".
 */
export function stayDynamic(): Promise<void> | undefined {
  const load = createRequire(resolve('package.json'))
  const { unstable_noStore, io = load('next/server').connection } = load('next/cache')
  unstable_noStore() // without Cache Components
  try {
    return io()
  } catch {
    return undefined // It refuses where nothing is rendered, as in `after`.
  }
}

/** Throws MESH_UNAVAILABLE with the reason why there is none. */
export function peerOfNext<T>(mesh: T | undefined): T {
  if (mesh !== undefined) return mesh
  throw new MeshError(
    'MESH_UNAVAILABLE',
    isBuild(process)
      ? 'no peer runs during "next build": use the mesh only in what is rendered for a request. Before you call a cached function that uses it, write: await connection()'
      : "no peer runs in this process. Add to instrumentation.ts: export { register } from 'actor-mesh/next'",
  )
}
