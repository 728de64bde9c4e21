// Takes out of the bundled packages what every start would pay for, and no peer needs. A name whose import is gone throws
// a ReferenceError where it is used.

import { sep } from 'node:path'
import type { Plugin } from 'rolldown'

/** A file in node_modules, what to remove from it, and a text to put there. */
type Patch = readonly [file: string, pattern: RegExp, text?: string]

const UNUSED_SODIUM =
  /^exports\.(?!crypto_(?:generichash|sign|box|scalarmult |stream_xor |aead_chacha)|randombytes_buf |sodium_free )(\w+) = (?:async )?function .*?^\}$/gms
const GOSSIPSUB = '@libp2p/gossipsub/dist/src/gossipsub.js'
const MIGRATION = 'hypercore-storage/migrations/0/index.js'
/** Makes the imported name a class that does nothing. */
const EMPTY_CLASS = 'class $1 {}'
const EMPTY_PEER_STORE = `import { NotFoundError } from '@libp2p/interface';
const persistentPeerStore = () => ({
  async get() { throw new NotFoundError() }, async merge() {}, async patch() {}, async delete() {},
});`

const PATCHES: readonly Patch[] = [
  // libsodium and Node.js do the work of this WebAssembly and JavaScript (node/transport/links/noise.ts).
  ['@libp2p/noise/dist/src/crypto/index.js', /^(import .*'@chainsafe\/as-|const (ctx|asImpl) =).*/gm],
  ['@libp2p/noise/dist/src/crypto/js.js', /^import .*'@noble\/.*/gm],
  // Identities are Ed25519 keys, which Node.js draws. None comes from a seed.
  ['@libp2p/crypto/dist/src/keys/ed25519/index.js', /^import .*'@noble\/curves\/.*/gm],
  ['@libp2p/crypto/dist/src/keys/index.js', /^import .*\/(rsa|ecdsa|secp256k1)\/.*/gm],
  // Tables of 256 characters for an encoding that nothing uses.
  ['multiformats/dist/src/basics.js', /, \.\.\.base256emoji|^import \* as base256emoji.*/gm],
  // gossipsub gets no register for metrics.
  [GOSSIPSUB, /(?<=^import .*)getMetrics, |^import \{ computeAllPeersScoreWeights .*/gm],
  [GOSSIPSUB, /^ {4}onScrapeMetrics\(.*?^ {4}\}$/gms],
  // Each protobuf message has a second decoder, for streams.
  ['@libp2p/gossipsub/dist/src/message/rpc.js', /^( +\}), function\* \(reader, .*?^\1\);$/gms, '$1);'],
  // libp2p's connection monitor, routing, redialler and dialler are not used (node/transport/libp2p-node.ts).
  ['libp2p/dist/src/libp2p.js', /^import \{ ConnectionMonitor .*/gm],
  ['libp2p/dist/src/libp2p.js', /^import \{ (\w+Routing|RandomWalk) .*/gm, EMPTY_CLASS],
  ['libp2p/dist/src/connection-manager/index.js', /^import \{ (DialQueue|ReconnectQueue) .*/gm, EMPTY_CLASS],
  ['libp2p/dist/src/connection-manager/resolvers/dnsaddr.js', /^import .*'@multiformats\/dns'.*/gm],
  // libp2p writes to its peer store at each new stream, but only those parts and the service identify need it.
  ['libp2p/dist/src/libp2p.js', /^import \{ persistentPeerStore .*/gm, EMPTY_PEER_STORE],
  ['libp2p/dist/src/libp2p.js', /^import \{ (MemoryDatastore) .*/gm, EMPTY_CLASS],
  // libp2p's debug log would open stderr to choose its colours, even while it is off. DEBUG_COLORS still switches them on.
  ['weald/dist/src/node.js', /^import (tty|supportsColor) .*/gm, 'const $1 = false;'],
  ['weald/dist/src/node.js', /tty\.isatty\(process\.stderr\.fd\)/g, 'false'],
  // Blocks travel in our messages, not in hypercore's own streams.
  ['hypercore/index.js', /^const (NoiseSecretStream|Protomux) = .*/gm],
  ['hypercore/lib/replicator.js', /^class Peer \{.*?^\}$|^ {2}static Peer = [^\n]*/gms],
  [
    'hypercore/lib/replicator.js',
    /^const (ReceiverQueue|w|.*RemoteWants .) = .*|^(class (Roundtrip|Proof)|function onwire)[\s\S]*?^\}$/gm,
  ],
  ['hypercore/lib/messages.js', /^const wire = .*?(?=^const uintArray)/gms],
  // The store only opens, appends, reads and removes logs (checkpoint/store/hypercore-logs.ts).
  [
    'hypercore/index.js',
    /^const .*\/lib\/(wants|mark-bitfield|info|download|default-encryption|streams|fully-remote-proof)'\)|static DefaultEncryption .*/gm,
  ],
  ['hypercore/lib/core.js', /^const (audit|copyPrologue) = .*/gm],
  // The addon for bitfields is always there. It leaves only three functions to JavaScript.
  ['quickbit-universal/index.js', /\} catch \{[^}]*\}/g, '} finally {}'],
  ['quickbit-universal/fallback.js', /^const simdle = [^\n]*|^exports\.clear = .*/gms],
  // No store is in the format of hypercore 10. What remains of its migration begins a new store.
  [
    MIGRATION,
    /^const m = .*|^ {2}const stream = new CoreListStream.*|(?<=^module\.exports = \{ store), core/gm,
  ],
  [MIGRATION, /^class CoreListStream .*?(?=^module\.exports)/gms],
  [MIGRATION, /^ {2}for await \(const data of stream\).*?^ {2}\}$/gms],
  // Most functions of libsodium are never called. The others need node:assert only if an argument is wrong.
  ['sodium-native/index.js', UNUSED_SODIUM, 'exports.$1 = undefined'],
  ['sodium-native/index.js', /require\('assert'\)/g, '(holds, text) => holds || $&(holds, text)'],
]

/** Fails the build if a patch does not fit a new version of its package. */
export function patches(): Plugin {
  const unused = new Set(PATCHES)
  return {
    name: 'patches',
    transform: {
      filter: { id: /node_modules/ },
      handler(code, id) {
        const file = id.replaceAll(sep, '/').split('/node_modules/').at(-1)!
        const fitting = PATCHES.filter(([name, pattern]) => name === file && code.search(pattern) !== -1)
        for (const patch of fitting) unused.delete(patch)
        if (fitting.length === 0) return null
        return fitting.reduce((rest, [, pattern, text = '']) => rest.replace(pattern, text), code)
      },
    },
    buildEnd(error) {
      if (!error && unused.size > 0) this.error(`build/patches.ts does not fit ${[...unused].join('\n')}`)
    },
  }
}
