// Only Node.js can run a peer.

import { MeshError } from './errors.ts'

/** Bun and Deno would abort the process at the first call of a function of libuv that they lack. */
export function refuseOtherRuntimes(): void {
  const other = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions)
  if (other !== undefined)
    throw new MeshError(
      'UNSUPPORTED_PLATFORM',
      `actor-mesh does not run on ${other}, which lacks functions that its storage engine needs. Start your app with node`,
    )
}
