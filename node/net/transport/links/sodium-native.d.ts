// The parts of sodium-native 5.1 that this project calls. It is CommonJS and comes without types.

declare module 'sodium-native' {
  const sodium: {
    /** `c` has room for `m` and a tag of 16 bytes. */
    crypto_aead_chacha20poly1305_ietf_encrypt(
      c: Uint8Array,
      m: Uint8Array,
      ad: Uint8Array,
      nsec: null,
      npub: Uint8Array,
      k: Uint8Array,
    ): number
    /** Throws if the tag at the end of `c` does not belong to the rest and to `ad`. `m` can be the same memory as `c`. */
    crypto_aead_chacha20poly1305_ietf_decrypt(
      m: Uint8Array,
      nsec: null,
      c: Uint8Array,
      ad: Uint8Array,
      npub: Uint8Array,
      k: Uint8Array,
    ): number
    /** X25519 of the private key `n` and the public key `p`, into `q`. Throws if the result is all zeros. */
    crypto_scalarmult(q: Uint8Array, n: Uint8Array, p: Uint8Array): void
  }

  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { sodium as default }
}
