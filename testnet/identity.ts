// The peer with the lowest ID becomes the head, so some trials have to choose a peer's place in that order.

import { rm } from 'node:fs/promises'
import { join } from 'node:path'

/** Draws identities for a new data directory until the peer ID fits. */
export async function chooseIdentity(dataDir: string, fits: (peerId: string) => boolean): Promise<void> {
  const file = join(dataDir, 'identity.key')
  // Loaded only here: it takes longer than all that `mesh` commands need otherwise.
  const { loadIdentity, peerIdOf } = await import('../node/net/transport/identity.ts')
  while (!fits(peerIdOf(await loadIdentity(file)))) await rm(file)
}
