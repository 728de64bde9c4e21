// What the name of a page's file says about it. A name is a decoded path without its first slash, such as `assets/index.js`.

const CODE = /\.(m?js|css|wasm)$/i
const MEDIA = /\.(avif|gif|ico|jpe?g|png|svg|webp|otf|ttf|woff2?)$/i
/** Where Vite puts all that a page imports. */
const BUILT = /^assets\/(?!.*\.(html?|map)$)/i
const HASH = /-([\w-]{8})\.\w+$/
/** Such as `calendar`, `SemiBold` or `v2-64x64`. */
const WORDS = /^([A-Z]?[a-z]{2,}|[\d_xv-])+$/

/** False for a name that is hidden, or could lead out of its folder. */
export const isPublicName = (name: string): boolean =>
  !/(^|\/)\.|^\/|\/\/|[\\\0]/.test(name.replace(/^\.well-known\//, 'well-known/')) &&
  !(process.platform === 'win32' && /:|~\d/.test(name)) // streams, and the short names of hidden files

/** What an open page may load days after its release has gone. */
export const isLastingPart = (name: string): boolean =>
  isPublicName(name) && (CODE.test(name) || BUILT.test(name))

/** What a page loads by itself. Only such files go to other peers, and documents and data never do. */
export const isPart = (name: string): boolean =>
  isLastingPart(name) || (isPublicName(name) && MEDIA.test(name))

/** A hash that could be words does not count: a browser that asks again loses less than one that keeps a stale file for a year. */
export function hasContentHash(name: string): boolean {
  const hash = BUILT.test(name) ? HASH.exec(name)?.[1] : undefined
  return hash !== undefined && !WORDS.test(hash)
}
