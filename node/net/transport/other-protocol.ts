// Asks whether a peer runs a release that cannot run beside this one, without joining its mesh. It takes the first two messages of a
// handshake, and needs no credentials.

import { bootId } from '../../../mesh/ids.ts'
import { AddressFilter } from './address-lists.ts'
import { readAddress, tcpTarget } from './addresses.ts'
import { TransportError } from './errors.ts'
import { peerIdOf } from './identity.ts'
import { probe } from './links/probe.ts'
import { type NetworkOptions, startNetwork } from './network.ts'

const ANSWER_MS = 5000

export type Asker = Pick<NetworkOptions, 'identity' | 'allow' | 'deny' | 'transports'>

/** `addresses`: those of one peer, each with its ID. False if the peer speaks this release's protocol, or does not answer. */
export async function speaksOtherProtocol(asker: Asker, addresses: readonly string[]): Promise<boolean> {
  const ports = addresses
    .flatMap((text) => readAddress(text) ?? [])
    .flatMap((address) => tcpTarget(address) ?? [])
  // Most ports are closed, which a dialler would try again and again.
  if (
    ports.length === addresses.length &&
    (await probe(ports, new AddressFilter(asker), ANSWER_MS)) !== 'accepted'
  )
    return false
  const challenged = Promise.withResolvers<false>()
  const ignore = (): void => {}
  const network = await startNetwork(
    {
      ...asker,
      name: '',
      listen: [],
      boot: () => bootId(peerIdOf(asker.identity), 'asking'),
      meshId: () => undefined,
      trust: {
        meshKey: '',
        standing: () => 'stranger',
        credentialsFor: () => ({ proofs: [], marks: [] }),
        expelledBy: ignore,
        refusalOf() {
          challenged.resolve(false)
          // A rejection ends the handshake without a refusal, of which the other peer would warn.
          return Promise.reject(new Error('no link is wanted'))
        },
      },
    },
    {
      connected: ignore,
      disconnected: ignore,
      message: ignore,
      service: ignore,
      gossip: ignore,
      warning: ignore,
    },
  )
  const refused = network.connectTo(addresses, { timeoutMs: ANSWER_MS }).then(
    () => false,
    (error: unknown) => error instanceof TransportError && error.code === 'INCOMPATIBLE_VERSION',
  )
  return Promise.race([challenged.promise, refused]).finally(() => network.stop())
}
