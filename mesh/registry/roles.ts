// The roles of members (docs/adr/0044), and the sets of them to which mesh/grants.ts grants something. Roles have no rank:
// a web server calls and keeps no copies, and a storage server keeps copies and must not call.

export const ROLES = ['call', 'keep', 'host', 'admin'] as const
/** What a member may do: only use actors; only keep replicas; do both, and run and manage actors; or also decide who belongs. */
export type Role = 'call' | 'keep' | 'host' | 'admin'

export type Roles = readonly Role[]

export const MEMBERS: Roles = ROLES
export const CALLERS: Roles = ['call', 'host', 'admin']
export const KEEPERS: Roles = ['keep', 'host', 'admin']
export const HOSTS: Roles = ['host', 'admin']
export const ADMINS: Roles = ['admin']

/** A peer without a role may do nothing. */
export const isAmong = (role: Role | undefined, roles: Roles): boolean =>
  role !== undefined && roles.includes(role)

/** Whether that change of role takes a right away. Between `call` and `keep`, it does in both directions. */
export const losesRights = (from: Role | undefined, to: Role): boolean =>
  [CALLERS, KEEPERS, HOSTS, ADMINS].some((roles) => isAmong(from, roles) && !isAmong(to, roles))

/** Whether that change of role only adds rights. */
export const isPromotion = (from: Role | undefined, to: Role): boolean =>
  from !== to && !losesRights(from, to)

/** The error text for a peer that has none of these roles. */
export function whyNotAllowed(what: string, roles: Roles, name: string, role: Role | undefined): string {
  if (role === undefined)
    return `${what} is for members, and the mesh does not list ${name}. Start it with a new invite`
  const needed = roles.filter((each, at) => at === 0 || each !== 'admin').join('" or "')
  const advised = roles.find((each) => isPromotion(role, each))
  return `${what} needs the role "${needed}", and ${name} has the role "${role}". Use another peer ("mesh members" shows the roles), or, if you trust ${name} that far, give it the role "${advised}" with "mesh members set-role" on an admin`
}

interface RoleOffer {
  readonly canHost: boolean
  readonly canKeep: boolean
  readonly types: readonly string[]
  readonly capabilities?: object
  readonly hasArchiveKey?: boolean
}

/** What a peer offers, as far as its role allows. The classes and the key of a peer that may not host must influence nothing. */
export function withinRole<Given extends RoleOffer>(offer: Given, role: Role): Given {
  if (isAmong(role, HOSTS)) return offer
  const { capabilities: _, hasArchiveKey: __, ...rest } = offer
  return {
    ...rest,
    types: [],
    canHost: false,
    canKeep: offer.canKeep && role === 'keep',
  } as RoleOffer as Given
}
