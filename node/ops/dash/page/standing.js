// Who answers now. Only a head can change the registry, so in an outage that still calls a dead peer the head, and its actors
// running. Every view takes peers and actors from here, where the registry's word is checked against the members' liveness.

export const isThere = ({ liveness }) => liveness !== 'dead' && liveness !== 'left'

/** A busy peer is there, but frozen or blocked. */
const responds = (member) => member !== undefined && isThere(member) && member.liveness !== 'busy'

const memberOf = (members, { peerId }) => members.find((member) => member.peerId === peerId)

/** The live replicas. */
export const liveReplicas = ({ members }, { replicas }) =>
  replicas.filter(({ peerId }) => members.some((member) => member.peerId === peerId && isThere(member)))

/** Why an actor that has a host answers no calls, as "mesh explain" judges it. Undefined if no peer is to blame. */
function whySilent(members, { peer, process, replicas }) {
  const host = memberOf(members, peer)
  if (!responds(host) || host.processes?.some(({ peerId, silent }) => silent && peerId === process?.peerId))
    return `the host ${(process ?? peer).name} ${host && isThere(host) ? 'does not respond' : 'is lost'}`
  const away = replicas.filter((replica) => !responds(memberOf(members, replica)))
  if (away.length === 0 || 2 * away.length < replicas.length) return undefined
  return `too few replicas respond, without ${away.map(({ name }) => name).join(' and ')}`
}

/** The status of an actor or of a group: `waiting` also if its host or its replicas are away. */
export function standingOf({ members }, actor) {
  const cause = actor.peer && actor.status !== 'waiting' && whySilent(members, actor)
  return cause ? { ...actor, status: 'waiting', cause } : actor
}

/** The `members` and `groups` of the page's mesh, and its `actors`: the groups that are one actor with a name. */
export function standings({ warningDetails = [] }, listed, registered) {
  const hasQuorum = !warningDetails.some(({ code }) => code === 'NO_MAJORITY')
  const members = listed.map((member) => ({ ...member, head: member.head && hasQuorum && responds(member) }))
  const groups = registered.map((group) => standingOf({ members }, group))
  return { members, groups, actors: groups.filter(({ name }) => name !== undefined) }
}
