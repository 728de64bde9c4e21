// Takes the place of the WebAssembly of @libp2p/noise in the bundle. noise would set it up at every start, although
// libsodium does its work (node/transport/links/noise.ts).

export function newInstance() {}
export class ChaCha20Poly1305 {}
export function digest() {
  throw new Error('the WebAssembly of noise is not in the bundle')
}
