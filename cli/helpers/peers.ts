// How people read and write peers: by name (mesh/peer-names.ts), and with --verbose by the whole ID as well.

import { isCalled, namesOf } from '../../mesh/peer-names.ts'
import type { PeerRef } from '../../node/api/status.ts'
import type { Run } from './command.ts'
import { UsageError } from './errors.ts'
import { parseActor } from './parse.ts'

export type NameOf = (peer: string) => string

/** Resolves with the names of the peers that the node knows, and of `others`. */
export async function peerNames(run: Run, others: readonly PeerRef[] = []): Promise<NameOf> {
  const { dataDir, verbose } = run.options()
  const members = await run.services.control(dataDir).send('GET /v1/members')
  const nameOf = namesOf([...others, ...members].map(({ peerId, name }) => ({ peer: peerId, name })))
  return verbose ? (peer) => `${nameOf(peer)} (${peer})` : nameOf
}

/** Parses `<type>/<name>`. A daemon's name is the ID of its peer; people may write the name of the peer instead. */
export async function findActor(
  run: Run,
  text: string,
): Promise<{ readonly type: string; readonly name: string }> {
  const actor = parseActor(text)
  const client = run.services.control(run.options().dataDir)
  const meant = (await client.send('GET /v1/members')).filter(({ peerId, name }) =>
    isCalled({ peer: peerId, name }, actor.name),
  )
  if (meant.length === 0) return actor
  const daemons = (await client.send('GET /v1/groups')).filter(
    ({ type, daemonOf }) => type === actor.type && meant.some(({ peerId }) => peerId === daemonOf),
  )
  if (daemons.length > 1)
    throw new UsageError(
      `${daemons.length} peers are called ${actor.name}: write ${actor.type}/ and the ID of one`,
    )
  return { ...actor, name: daemons[0]?.name ?? actor.name }
}
