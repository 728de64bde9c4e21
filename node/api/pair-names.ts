// The names of the actors of a relation (relation.ts). Browsers load this file, too, so it imports nothing.
//
//     ada:tea     the pair from ada to tea
//     ada:        all pairs from ada
//     :tea        all pairs to tea
//
// Within an end, ":" and "%" are escaped as in a URL. So each pair has exactly one name, whatever its ends are.

/** The names of the two actors that a pair connects, or any other two texts. */
export interface Ends {
  readonly from: string
  readonly to: string
}

const escaped = (end: string): string => end.replace(/[%:]/g, encodeURIComponent)

function checked(end: unknown): string {
  if (typeof end === 'string' && end !== '') return escaped(end)
  throw new TypeError(
    `an end of a pair must be a text that is not empty, but it is ${end === '' ? 'empty' : `of the type ${typeof end}`}`,
  )
}

/**
 * The name of a pair's actor: `node.actor(Favourite, pair('ada', 'tea'))`. Like any name, it has at most 512 characters.
 * Throws TypeError unless both ends are texts that are not empty.
 */
export const pair = (from: string, to: string): string => `${checked(from)}:${checked(to)}`

/** The name of the actor that stands for all pairs with that end, for `removeAll`. Throws TypeError unless exactly one end is given. */
export function pairsOf(end: Pick<Ends, 'from'> | Pick<Ends, 'to'>): string {
  if ('from' in end === 'to' in end)
    throw new TypeError("pairsOf needs exactly one end: { from: 'ada' } or { to: 'tea' }")
  return 'from' in end ? `${checked(end.from)}:` : `:${checked(end.to)}`
}

/** With an empty end for a name from {@link pairsOf}. Undefined for a name that is neither from there nor from {@link pair}. */
export function endsInName(name: string): Ends | undefined {
  const [from = '', to = ''] = name.split(':').map((end) => end.replace(/%25|%3A/g, decodeURIComponent))
  return name !== ':' && name === `${escaped(from)}:${escaped(to)}` ? { from, to } : undefined
}

/** The reverse of {@link pair}, as for a gateway's `allow`. Undefined for any other name. */
export function endsOf(name: string): Ends | undefined {
  const ends = endsInName(name)
  return ends?.from && ends.to ? ends : undefined
}
