// Describes missing and relayed links. A separate file, so that `mesh doctor` does not load the transport.

import { namesOf } from '../../../mesh/peer-names.ts'
import type { MissingLink, RelayedLink } from '../../api/admin.ts'

/** At most this many peers are named in one sentence. */
const MAX_NAMED = 5

/** One text for all links that are missing for the same reason. */
export function inSentences(links: readonly MissingLink[]): readonly string[] {
  const groups = new Map<string, MissingLink[]>()
  for (const link of links) {
    const key = `${link.from.peerId} ${link.help}`
    groups.set(key, [...(groups.get(key) ?? []), link])
  }
  const nameOf = namesOf(
    links.flatMap(({ from, to }) => [from, to]).map(({ peerId, name }) => ({ peer: peerId, name })),
  )
  return [...groups.values()].map((group) => {
    const { from, help } = group[0]!
    const names = group.map(
      ({ to, cause }) => `${nameOf(to.peerId)}${cause === undefined ? '' : ` (${cause})`}`,
    )
    return `${nameOf(from.peerId)} has no working link to ${inList(names)}.${help === undefined ? '' : ` ${help}`}`
  })
}

export const ANOTHER_RELAY =
  'add a peer that all can dial, or open a port to one of them (--listen, --announce)'

/** One text for each relay, and whether it has a substitute. */
export const relaysInSentences = (
  links: readonly RelayedLink[],
): readonly { readonly text: string; readonly onlyRelay: boolean }[] =>
  [...Map.groupBy(links, ({ relay, onlyRelay }) => `${relay.peerId} ${onlyRelay}`).values()].map((group) => {
    const { relay, onlyRelay } = group[0]!
    const pairs = group.map((link) => endsOf([link]).join(' ↔ ')).sort()
    const rest = onlyRelay ? `No other peer can: ${ANOTHER_RELAY}.` : 'Another peer can take over.'
    return { text: `${relay.name} is the relay for ${inList(pairs)}. ${rest}`, onlyRelay }
  })

/** The names of the peers that these links connect. */
export const endsOf = (links: readonly RelayedLink[]): readonly string[] =>
  [
    ...new Map(
      links.flatMap(({ from, to }) => [from, to]).map(({ peerId, name }) => [peerId, name]),
    ).values(),
  ].sort()

/** `a, b and 3 more` */
export function inList(names: readonly string[]): string {
  const more = names.length - MAX_NAMED
  const all = [...names.slice(0, MAX_NAMED), ...(more > 0 ? [`${more} more`] : [])]
  return all.length > 1 ? `${all.slice(0, -1).join(', ')} and ${all.at(-1)}` : all.join()
}
