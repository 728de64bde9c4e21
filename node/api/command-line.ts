// Commands that messages advise, and that people paste into a shell. Users choose the names in them, so each value becomes one
// word that no shell expands, and that our own output leaves as it is. test/structure.ts refuses a command that is built otherwise.

type Value = string | number

/** A flag with `true` takes no value, and one with `undefined` is left out. */
export type Flags = Readonly<Record<`--${string}`, Value | true | undefined>>

/**
 * `commandLine('mesh actors migrate', [type], { '--to': 3 })`. `words` is our own text.
 * In a sentence, put the result in double quotes.
 */
export function commandLine(words: string, values: readonly Value[] = [], flags: Flags = {}): string {
  const given = Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : value === true ? flag : [flag, word(value)],
  )
  const looksLikeFlag = values.some((value) => `${value}`.startsWith('-'))
  const rest = looksLikeFlag ? [...given, '--', ...values.map(word)] : [...values.map(word), ...given]
  return [words, ...rest].join(' ')
}

/** An advised command in a sentence. A line break in it would have the shell run its first half. */
export const ADVISED = /"(?:npx actor-)?mesh (?:'[^']*'|\\.|"\$[^"]*"|[^"'\\])*"/g

/** What a terminal must not get, or what a text loses on its way there. */
const UNPRINTABLE = /[\p{Control}\p{Bidi_Control}]|[^\S ]/u
/** The beginning of a peer's ID, which `withNames` would shorten. */
const PEER_ID = /12D3Koo(?=W)/g
const UNTYPABLE = '"(no shell can pass this value)"'

function word(value: Value): string {
  const text = `${value}`
  if (process.platform === 'win32') return windowsWord(text)
  if (/^[\w./:@-]+$/.test(text) && text.search(PEER_ID) < 0) return text
  if (text.includes('\0')) return UNTYPABLE.replaceAll('"', "'")
  if (UNPRINTABLE.test(text)) return printed(text)
  // Outside the single quotes, these stay harmless if somebody also pastes the double quotes around the command.
  return `'${text.replace(/['"$`]/g, "'\\$&'").replace(PEER_ID, "$&''")}'`
}

/** `printf` makes the bytes. `$(…)` drops the newlines at their end, so those come from `IFS`, whose third character is one. */
function printed(text: string): string {
  const start = text.replace(/\n+$/, '')
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, '0')}`
  const format = start.replace(/[^a-zA-Z/]/gu, (found) => Array.from(Buffer.from(found), octal).join(''))
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the shell expands it
  return `"$(printf '${format}')${'${IFS#??}'.repeat(text.length - start.length)}"`
}

/** Double quotes are all that cmd.exe and PowerShell have in common, and each expands some characters even there. */
function windowsWord(text: string): string {
  if (/^[\w./:\\-]+$/.test(text)) return text
  return UNPRINTABLE.test(text) || /["$`%!“”„]|\\$/.test(text) ? UNTYPABLE : `"${text}"`
}
