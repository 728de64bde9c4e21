// Keeps the text of an error short, whatever it quotes. Browsers load this file, so it imports nothing.

/** Room for the longest name of an actor several times, as in a message that advises a command. */
const MOST_CHARACTERS = 4096
/** A message begins with its subject, and ends with its advice. */
const KEPT_AT_START = 200
const KEPT_AT_END = 400

/** Cuts the middle out of a text that is only so long because it repeats somebody's input. */
export function shortened(text: string): string {
  if (text.length <= MOST_CHARACTERS) return text
  const leftOut = text.length - KEPT_AT_START - KEPT_AT_END
  const ends = `${text.slice(0, KEPT_AT_START)}… (${leftOut} more characters) …${text.slice(-KEPT_AT_END)}`
  return ends.replace(/\p{Cs}/gu, '') // A cut may have split a surrogate pair.
}
