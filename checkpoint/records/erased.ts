// An erased answer still shows that its call has run, so a repeat is refused and never executed.

/** No value is encoded as zero bytes, so this cannot be taken for a result. */
const ERASED = new Uint8Array()
/**
 * A result up to this size is not erased: `undefined`, a flag or a 32-bit number. Most sends and all control calls return no
 * more, so their repeats still succeed.
 */
const HARMLESS_BYTES = 5

export const isErasable = (result: Uint8Array): boolean => result.length > HARMLESS_BYTES

export const erased = (result: Uint8Array): Uint8Array => (isErasable(result) ? ERASED : result)

export const isErased = (result: Uint8Array): boolean => result.length === 0

interface Answers {
  /**
   * Erases the answers of the records up to the sequence `upTo`. Answers inherited from a former incarnation have the sequence 0.
   */
  erase(upTo: number): boolean
  readonly hasInherited: boolean
}

type Tables = { readonly [Name in 'calls' | 'keys' | 'unrecorded']?: Answers | undefined }

/** Whether the tables have results of a deleted actor of the same name. */
export const hasInheritedAnswers = ({ calls, keys, unrecorded }: Tables): boolean =>
  calls?.hasInherited === true || keys?.hasInherited === true || unrecorded?.hasInherited === true

/** Returns whether there was anything to erase. */
export function eraseAnswers({ calls, keys, unrecorded }: Tables, upTo: number): boolean {
  return [calls, keys, unrecorded].map((table) => table?.erase(upTo)).includes(true)
}
