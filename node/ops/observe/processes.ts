// The peers on a machine: that of its data directory, and those of the attached processes (docs/adr/0078). Gossip has only
// the nonces of the attached ones, so their classes and duties come from the registry.

import { attachedPeer, type BootId, machineOf, type PeerId } from '../../../mesh/ids.ts'
import { processesOf } from '../../../mesh/membership/attached.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import type { MeshHandle, RequestType } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'

export interface PeerOnMachine extends Pick<Member['description'], 'types' | 'labels' | 'canHost'> {
  readonly peer: PeerId
  /** Undefined for a process that neither its holder nor the registry knows yet. */
  readonly boot: BootId | undefined
  readonly release: string | undefined
  readonly behind: Member['behind'] | undefined
  /** An attached process that does not answer its holder. */
  readonly isSilent: boolean
}

/** The peer of the directory comes first. */
export function peersOn(
  { registry }: Pick<MeshHandle, 'registry'>,
  machine: Member,
): readonly PeerOnMachine[] {
  const { peer, boot, behind, description } = machine
  const { types, labels, release } = description
  // The registry decides what a peer is used for. Gossip can still have what it offered before its admission.
  const admitted = registry?.peers.get(peer)
  const { canHost } = admitted?.boot === boot ? admitted : description
  const attached = processesOf(machine).map(({ peer, boot, release, behind, standing }): PeerOnMachine => {
    const entry = registry?.peers.get(peer)
    const { types = [], labels = {}, canHost = false } = entry ?? {}
    const isSilent = standing === 'silent'
    return { peer, boot: boot ?? entry?.boot, release, behind, types, labels, canHost, isSilent }
  })
  return [{ peer, boot, release, behind, types, labels, canHost, isSilent: false }, ...attached]
}

/** The peers on live machines, without the silent processes. */
export const livePeers = (mesh: MeshHandle): readonly PeerOnMachine[] =>
  live(mesh).flatMap((machine) => peersOn(mesh, machine).filter(({ isSilent }) => !isSilent))

/** The peers of each process, the holder first. Only a holder that has taken over has two: the directory's, and its own. */
export function peersByProcess(
  mesh: Pick<MeshHandle, 'registry'>,
  machine: Member,
): readonly (readonly PeerOnMachine[])[] {
  const { holderNonce } = machine.description
  const ofHolder = holderNonce && attachedPeer(machine.peer, holderNonce)
  const processOf = ({ peer }: PeerOnMachine): PeerId => (peer === ofHolder ? machine.peer : peer)
  return [...Map.groupBy(peersOn(mesh, machine), processOf).values()]
}

/** The peers on the machine of `mesh.self`, which is among them once its holder lists it. */
export const peersHere = (
  mesh: Pick<MeshHandle, 'registry' | 'members' | 'self'>,
): readonly PeerOnMachine[] =>
  mesh.members().flatMap((machine) => (machine.peer === machineOf(mesh.self) ? peersOn(mesh, machine) : []))

/** Like `mesh.answer`, for a request that only the processes of this machine may make. */
export function answerOnMachine<Body, Answer>(
  mesh: Pick<MeshHandle, 'self' | 'answer'>,
  request: RequestType<Body, Answer>,
  handler: (body: Body, from: PeerId) => Answer | Promise<Answer>,
): void {
  mesh.answer(request, (body, from) => {
    if (machineOf(from) !== machineOf(mesh.self)) throw new Error('tells that only to its own machine')
    return handler(body, from)
  })
}
