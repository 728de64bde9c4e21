// Reads source files for the rules of the project, and separates code from comments and strings.

export interface SourceFile {
  /** Relative to the project's root, with slashes. */
  readonly path: string
  readonly text: string
}

export interface Violation {
  readonly rule: string
  readonly path: string
  readonly detail: string
}

/** A regular expression can begin after these. Elsewhere, a slash means a division. */
const BEFORE_REGEX = /(?:^|[(,=:[!&|?{};+\-*%<>~^]|\b(?:return|typeof|case|in|of|void|delete))\s*$/

/** Replaces comments, or comments and the content of strings, by spaces. Lines and columns stay the same. */
export function blank(text: string, what: 'comments' | 'comments and strings'): string {
  const strings = what === 'comments and strings'
  const out = text.split('')
  const wipe = (from: number, to: number): void => {
    for (let i = from; i < to; i++) if (out[i] !== '\n') out[i] = ' '
  }
  /** For each open `${` in a template literal: the depth of braces at which it began. */
  const templates: number[] = []
  let braces = 0
  let i = 0
  const template = (): void => {
    const start = i
    while (i < text.length && text[i] !== '`' && !text.startsWith('${', i)) i += text[i] === '\\' ? 2 : 1
    if (strings) wipe(start, Math.min(i, text.length))
    if (text.startsWith('${', i)) {
      templates.push(braces)
      i += 2
    } else i++
  }
  const quoted = (end: string): void => {
    const start = ++i
    let inClass = false
    while (i < text.length && text[i] !== '\n' && (text[i] !== end || inClass)) {
      if (end === '/' && text[i] === '[') inClass = true
      else if (text[i] === ']') inClass = false
      i += text[i] === '\\' ? 2 : 1
    }
    if (strings) wipe(start, Math.min(i, text.length))
    i++
  }
  while (i < text.length) {
    const char = text[i]!
    if (text.startsWith('//', i)) {
      const end = text.indexOf('\n', i)
      const stop = end < 0 ? text.length : end
      wipe(i, stop)
      i = stop
    } else if (text.startsWith('/*', i)) {
      const end = text.indexOf('*/', i + 2)
      const stop = end < 0 ? text.length : end + 2
      wipe(i, stop)
      i = stop
    } else if (char === "'" || char === '"') quoted(char)
    else if (char === '/' && BEFORE_REGEX.test(out.slice(Math.max(0, i - 40), i).join(''))) quoted('/')
    else if (char === '`') {
      i++
      template()
    } else if (char === '}' && templates.at(-1) === braces) {
      templates.pop()
      i++
      template()
    } else {
      if (char === '{') braces++
      else if (char === '}') braces--
      i++
    }
  }
  return out.join('')
}
