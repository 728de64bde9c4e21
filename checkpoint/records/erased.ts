// An erased answer still shows that its call has run, so a repeat is refused and never executed.

/** No value is encoded like this. */
const ERASED = new Uint8Array()
/**
 * Enough for `undefined`, a flag or a 32-bit number. Most sends and all control calls return no more, so their repeats
 * succeed.
 */
const HARMLESS_BYTES = 5

export const erased = (result: Uint8Array): Uint8Array => (result.length > HARMLESS_BYTES ? ERASED : result)

export const isErased = (result: Uint8Array): boolean => result.length === 0

interface Answers {
  /** Erases the answers of the records up to that one. Those of a former incarnation have the number 0. */
  erase(upTo: number): boolean
}

type Tables = { readonly [Name in 'calls' | 'keys' | 'unrecorded']?: Answers | undefined }

/** Returns whether there was anything to erase. */
export function eraseAnswers({ calls, keys, unrecorded }: Tables, upTo: number): boolean {
  return [calls, keys, unrecorded].map((table) => table?.erase(upTo)).includes(true)
}
