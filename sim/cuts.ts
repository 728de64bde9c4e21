// Partly broken networks, as the pairs of peers between which no message passes.

import type { PeerId } from '../mesh/ids.ts'
import type { CutKind, SimNetwork } from '../testnet/in-process/network.ts'

export type Pairs = readonly (readonly [PeerId, PeerId])[]

export const between = (some: readonly PeerId[], rest: readonly PeerId[]): Pairs =>
  some.flatMap((a) => rest.filter((b) => b !== a).map((b) => [a, b] as const))

/** The peer reaches nobody. */
export const around = (id: PeerId, all: readonly PeerId[]): Pairs => between([id], all)

/** The peer reaches only one other, which reaches everybody. */
export const behindBridge = (id: PeerId, bridge: PeerId, all: readonly PeerId[]): Pairs =>
  between(
    [id],
    all.filter((other) => other !== bridge),
  )

/** Every peer reaches only its two neighbours. */
export const ring = (all: readonly PeerId[]): Pairs =>
  all.flatMap((a, index) => all.slice(index + 2, index === 0 ? -1 : undefined).map((b) => [a, b] as const))

/** Cuts these links in both directions. Returns the function that repairs them. */
export function cutPairs(network: SimNetwork, pairs: Pairs, cut: CutKind = 'unnoticed'): () => void {
  for (const [a, b] of pairs) {
    network.cut(a, b, cut)
    network.cut(b, a, cut)
  }
  return () => pairs.forEach(([a, b]) => void network.mend(a, b))
}
