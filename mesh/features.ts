// What the software of a peer can do. During an upgrade, peers of different releases are in one mesh. Each lists its
// features in its handshake and in its entry of the registry. A feature is used only when all members have it (apply
// A10). See docs/adr/0026-features-instead-of-a-version-number.md.

import type { RegistryTable } from './registry/state.ts'
import type { Command, PeerEntry, RegistryState } from './registry/types.ts'

/** The features of this release, each with what people call it. A name is never removed or used for something else. */
const TITLES = {
  'protocol-2': 'the protocol of the releases after 0.1.0',
  'packed-blocks': 'the compact messages for blocks',
  trials: 'the search for calls that end their hosts',
  backups: 'backups',
  'class-versions': 'placement by the versions of classes',
  'kept-history': 'promised histories',
  'key-change': 'changes of the encryption key',
  access: 'invites, expulsions and new secrets',
} as const

export type Feature = keyof typeof TITLES
export const FEATURES = Object.keys(TITLES) as readonly Feature[]

/** The feature that every member needs before a command of this kind is applied. */
const NEEDED: Partial<Record<Command['kind'], Feature>> = {
  trying: 'trials',
  tried: 'trials',
  migrating: 'class-versions',
  useKey: 'key-change',
  rekey: 'key-change',
  dropKey: 'key-change',
  invite: 'access',
  redeem: 'access',
  withdraw: 'access',
  rotate: 'access',
  expel: 'access',
}

/**
 * These leave nothing in the table that an older peer reads, or that decides anything it reads. So older peers may
 * return after their use.
 */
const REVERSIBLE: ReadonlySet<string> = new Set<Feature>(['trials'])

export const featureOf = (command: Command): string | undefined =>
  command.kind === 'use' ? command.feature : NEEDED[command.kind]

export const hasFeature = (peer: Pick<PeerEntry, 'features'> | undefined, feature: string): boolean =>
  peer?.features?.includes(feature) === true

export const titlesOf = (features: readonly string[]): string =>
  features
    .map((feature) => (Object.hasOwn(TITLES, feature) ? TITLES[feature as Feature] : `"${feature}"`))
    .join(' and ')

/** The members without a feature. A peer that was given up does not count, because it may never return. */
export const membersWithout = ({ peers, boots }: RegistryState, feature: string): readonly PeerEntry[] =>
  [...peers.values()].filter((peer) => !hasFeature(peer, feature) && boots.get(peer.boot)?.status !== 'dead')

export const upgradeFirst = (members: readonly PeerEntry[], feature: string): string =>
  `not every peer of this mesh has ${titlesOf([feature])} yet. Upgrade ${members.map(({ name }) => name).join(', ')} first`

/** Says which members have to be upgraded before a feature can be used. Undefined if all have it. */
export function whoLacks(registry: RegistryState, feature: string): string | undefined {
  const members = membersWithout(registry, feature)
  return members.length === 0 ? undefined : upgradeFirst(members, feature)
}

export function markUsed(table: RegistryTable, feature: string): void {
  if (!REVERSIBLE.has(feature) && !table.usedFeatures.includes(feature))
    table.usedFeatures = [...table.usedFeatures, feature]
}

/**
 * For a rule that would give another table than an older release computes: true if the rule applies, and then the
 * feature counts as used.
 */
export function tryUse(table: RegistryTable, feature: Feature): boolean {
  if (table.usedFeatures.includes(feature)) return true
  if (membersWithout(table, feature).length > 0) return false
  markUsed(table, feature)
  return true
}

/** Says why a peer is too old for a mesh that has used these features. Undefined if it has them all. */
export function whyTooOld(peer: Pick<PeerEntry, 'features'>, used: readonly string[]): string | undefined {
  const missing = used.filter((feature) => !hasFeature(peer, feature))
  if (missing.length === 0) return undefined
  return `this mesh has used ${titlesOf(missing)}, which the release of this peer lacks. Upgrade this peer`
}
