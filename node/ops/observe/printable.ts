// Names and errors are untrusted. They must not inject escape sequences or bidi controls into a terminal.

const STEERING = /[\p{Control}\p{Bidi_Control}]/gu

/** For a text within a line: it cannot begin a line of its own either. */
export const printable = (text: string): string => text.replace(STEERING, '?')

/** For whole lines. Writes such characters as `\u001b`, so JSON keeps its meaning. */
export const printableLines = (text: string): string =>
  text.replace(STEERING, (found) =>
    found === '\n' || found === '\t' ? found : `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )

/** The fields of the node's own log entries, except numbers. */
export interface LogLine {
  readonly msg?: string | undefined
  readonly actor?: string | undefined
  readonly err?:
    | { readonly message?: string; readonly stack?: string; readonly remoteStack?: string }
    | undefined
}

/** An entry as the app's user reads it on stderr. */
export const logText = (line: LogLine): string => `actor-mesh: ${printable(inWords(line))}`

/** One line for people: the actor, what happened, why, and where in the app's code. */
export function inWords({ msg, actor, err }: LogLine): string {
  const why = err?.message === msg ? undefined : err?.message
  const place = appFrame(err?.remoteStack ?? err?.stack)
  return `${[actor, msg, why].filter(Boolean).join(': ')}${place ? ` (${place})` : ''}`
}

/** The innermost line of a stack that belongs neither to Node.js nor to a package, as `at Cart.add (file:///app/cart.js:9:11)`. */
const appFrame = (stack = ''): string | undefined =>
  stack
    .split('\n')
    .map((line) => line.trim())
    .find((line) => /^at .+:\d+:\d+\)?$/.test(line) && !/[(/ ]node:|node_modules/.test(line))
