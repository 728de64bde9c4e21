// What the software of a peer can do. During an upgrade, peers of different releases are in one mesh. Each lists its
// features in its entry of the registry, and a feature is used only when all members have it.

import type { Command, PeerEntry } from './registry/types.ts'

/** The features of this release, each with what people call it. A name is never removed or used for something else. */
const TITLES = {
  'protocol-2': 'the protocol of the releases after 0.1.0',
  'key-change': 'changes of the encryption key',
  access: 'invites, expulsions and new secrets',
} as const

export type Feature = keyof typeof TITLES
export const FEATURES = Object.keys(TITLES) as readonly Feature[]

/**
 * The feature that every member needs before a command of this kind is applied. Once one was applied, the table has
 * something that older peers cannot read, so the mesh admits none of them any more (apply A10).
 */
const NEEDED: Partial<Record<Command['kind'], Feature>> = {
  useKey: 'key-change',
  invite: 'access',
  redeem: 'access',
  withdraw: 'access',
  rotate: 'access',
  expel: 'access',
}

export const featureOf = (command: Command): Feature | undefined => NEEDED[command.kind]

type Member = Pick<PeerEntry, 'name' | 'features'>

export const hasFeature = ({ features }: Pick<Member, 'features'>, feature: string): boolean =>
  features?.includes(feature) === true

const titleOf = (feature: string): string => TITLES[feature as Feature] ?? `the feature "${feature}"`

/** Says which members have to be upgraded before a feature can be used. Undefined if all have it. */
export function whoLacks(members: Iterable<Member>, feature: Feature): string | undefined {
  const names = [...members].filter((member) => !hasFeature(member, feature)).map(({ name }) => name)
  if (names.length === 0) return undefined
  return `not every peer of this mesh has ${titleOf(feature)} yet. Upgrade ${names.join(', ')} first`
}

/** Says why a peer is too old for a mesh that has used these features. Undefined if it has them all. */
export function whyTooOld(peer: Pick<Member, 'features'>, used: readonly string[]): string | undefined {
  const missing = used.filter((feature) => !hasFeature(peer, feature))
  if (missing.length === 0) return undefined
  return `this mesh has used ${missing.map(titleOf).join(' and ')}, which the release of this peer lacks. Upgrade this peer`
}
