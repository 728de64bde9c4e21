// How people read and write peers: by name (mesh/peer-names.ts), and with --verbose by the whole ID as well.

import { namesOf } from '../../mesh/peer-names.ts'
import type { PeerRef } from '../../node/api/status.ts'
import type { CommandRun } from './command.ts'

export type NameOf = (peer: string) => string

/** Resolves with the names of the peers that the node knows, and of `others`. */
export async function peerNames(run: CommandRun, others: readonly PeerRef[] = []): Promise<NameOf> {
  const { dataDir, verbose } = run.options()
  const members = await run.services.control(dataDir).send('GET /v1/members')
  const processes = members.flatMap((member) => member.processes?.slice(1) ?? [])
  const nameOf = namesOf(
    [...others, ...members, ...processes].map(({ peerId, name }) => ({ peer: peerId, name })),
  )
  return verbose ? (peer) => `${nameOf(peer)} (${peer})` : nameOf
}
