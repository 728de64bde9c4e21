// Takes out of the bundled packages what every start would pay for, and no peer needs. A name whose import is gone throws
// a ReferenceError where it is used.

import { sep } from 'node:path'
import type { Plugin } from 'rolldown'

/** By file, what to remove, or to replace with the text. */
const PATCHES: Readonly<Record<string, readonly [RegExp, string?]>> = {
  // libsodium and Node.js do the work of this WebAssembly and JavaScript (node/transport/links/noise.ts).
  '@libp2p/noise/dist/src/crypto/index.js': [/^(import .*'@chainsafe\/as-|const (ctx|asImpl) =).*/gm],
  '@libp2p/noise/dist/src/crypto/js.js': [/^import .*'@noble\/.*/gm],
  // Identities are Ed25519 keys, which Node.js draws. None comes from a seed.
  '@libp2p/crypto/dist/src/keys/ed25519/index.js': [/^import .*'@noble\/curves\/.*/gm],
  '@libp2p/crypto/dist/src/keys/index.js': [/^import .*\/(rsa|ecdsa|secp256k1)\/.*/gm],
  // Tables of 256 characters for an encoding that nothing uses.
  'multiformats/dist/src/basics.js': [/, \.\.\.base256emoji|^import \* as base256emoji.*/gm],
  // gossipsub gets no register for metrics.
  '@libp2p/gossipsub/dist/src/gossipsub.js': [/(?<=^import .*)getMetrics, /gm],
  // Any order will do for these lists in memory, and the first `localeCompare` sets up a collator.
  '@libp2p/peer-store/dist/src/utils/dedupe-addresses.js': byCodeUnits(),
  '@libp2p/peer-store/dist/src/utils/to-peer-pb.js': byCodeUnits(),
  // Blocks travel in our messages, not in hypercore's own streams.
  'hypercore/index.js': [/^const NoiseSecretStream = .*/gm],
}

function byCodeUnits(): readonly [RegExp, string] {
  return [/return (\S+)\.localeCompare\((\S+)\);/g, 'return $1 < $2 ? -1 : Number($1 > $2);']
}

/** Fails the build if a patch does not fit a new version of its package. */
export function patches(): Plugin {
  const unused = new Set(Object.keys(PATCHES))
  return {
    name: 'patches',
    transform: {
      filter: { id: /node_modules/ },
      handler(code, id) {
        const file = id.replaceAll(sep, '/').split('/node_modules/').at(-1)!
        const [pattern, text = ''] = PATCHES[file] ?? []
        if (pattern === undefined || code.search(pattern) === -1) return null
        unused.delete(file)
        return code.replace(pattern, text)
      },
    },
    buildEnd(error) {
      if (!error && unused.size > 0) this.error(`build/patches.ts does not fit ${[...unused].join(', ')}`)
    },
  }
}
