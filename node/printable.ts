// Names and errors come from others. They must not steer a terminal, or turn the direction of its text.

const STEERING = /[\p{Control}\p{Bidi_Control}]/gu

/** For a text within a line: it cannot begin a line of its own either. */
export const printable = (text: string): string => text.replace(STEERING, '?')

/** For whole lines. Writes such characters as `\u001b`, so JSON keeps its meaning. */
export const printableLines = (text: string): string =>
  text.replace(STEERING, (found) =>
    found === '\n' || found === '\t' ? found : `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
