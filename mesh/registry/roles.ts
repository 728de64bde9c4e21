// The roles of members (docs/adr/0044). Each may do all that those before it may.

export const ROLES = ['call', 'keep', 'host', 'admin'] as const
/** What a member may do: call actors, also keep copies, also run and manage actors, or also decide who belongs. */
export type Role = 'call' | 'keep' | 'host' | 'admin'

const RANK: Readonly<Record<Role, number>> = { call: 0, keep: 1, host: 2, admin: 3 }

/** A peer without a role may do nothing. */
export const allows = (role: Role | undefined, least: Role): boolean =>
  role !== undefined && RANK[role] >= RANK[least]

/** The error text for a peer whose role is too low. */
export const whyNotAllowed = (what: string, least: Role, name: string, role: Role | undefined): string =>
  role === undefined
    ? `${what} is for members, and the mesh does not list ${name}. Start it with a new invite`
    : `${what} needs the role "${least}", and ${name} has the role "${role}". Use another peer ("mesh members" shows the roles), or run "mesh role ${name} ${least}" on an admin`

interface Offer {
  readonly canHost: boolean
  readonly canKeep: boolean
  readonly types: readonly string[]
  readonly capabilities?: object
  readonly keyId?: string
  readonly previousKeyIds?: readonly string[]
}

/** What a peer offers, as far as its role allows. Classes and keys of a peer that may not host must influence nothing. */
export function withinRole<Given extends Offer>(offer: Given, role: Role): Given {
  if (allows(role, 'host')) return offer
  const { capabilities: _, keyId: __, previousKeyIds: ___, ...rest } = offer
  return { ...rest, types: [], canHost: false, canKeep: offer.canKeep && role === 'keep' } as Offer as Given
}
