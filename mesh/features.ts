// What the software of a peer can do beyond the base of the protocol. During an upgrade, peers of different releases are
// in one mesh. Each lists its features in its handshake and in its entry of the registry. A feature is used only after
// the command `use`, which needs all members to have it [feature-needs-all-members].
// See docs/adr/0026-features-instead-of-a-version-number.md.

import type { PeerEntry, RegistryState } from './registry/types.ts'

/** The features of this release. A name is never removed or used for something else. */
export const FEATURES: readonly string[] = []

type Release = Pick<PeerEntry, 'features'>

const hasFeature = (peer: Release, feature: string): boolean => peer.features?.includes(feature) === true

export const quoted = (features: readonly string[]): string =>
  features.map((name) => `"${name}"`).join(' and ')

/**
 * Says which members have to be upgraded before a feature can be used. Undefined if all have it. A peer that was given
 * up does not count, because it may never return.
 */
export function whoLacks({ peers, boots }: RegistryState, feature: string): string | undefined {
  const names = [...peers.values()]
    .filter((peer) => !hasFeature(peer, feature) && boots.get(peer.boot)?.status !== 'dead')
    .map(({ name }) => name)
  if (names.length === 0) return undefined
  return `not every peer of this mesh has ${quoted([feature])} yet. Upgrade ${names.join(', ')} first`
}

/** Says why a peer is too old for a mesh that has used these features. Undefined if it has them all. */
export function whyTooOld(peer: Release, used: readonly string[]): string | undefined {
  const missing = used.filter((feature) => !hasFeature(peer, feature))
  if (missing.length === 0) return undefined
  return `this mesh has used ${quoted(missing)}, which the release of this peer lacks. Upgrade this peer`
}
