// Tells of missing links (missing-links.ts) in sentences. Apart, so that `mesh doctor` does not load the transport.

import { namesOf } from '../../mesh/peer-names.ts'
import type { MissingLink } from '../api/node.ts'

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
    const names = group
      .slice(0, MAX_NAMED)
      .map(({ to, cause }) => `${nameOf(to.peerId)}${cause === undefined ? '' : ` (${cause})`}`)
    const more = group.length - MAX_NAMED
    const all = more > 0 ? [...names, `${more} more`] : names
    const last = all.pop()
    const listed = all.length > 0 ? `${all.join(', ')} and ${last}` : last
    return `${nameOf(from.peerId)} has no working link to ${listed}.${help === undefined ? '' : ` ${help}`}`
  })
}
