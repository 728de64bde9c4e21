// The entries of one .env file. dotenv reads each name and value.
//
// - [env-loses-nothing] dotenv skips a line that it does not understand, ends a value at any `#`, and does not say which quotes
//   a value had. So it gets one entry at a time, and an entry that it would drop or cut is an error, unless it is not used.

import { parse } from 'dotenv'
import { MeshError } from '../api/errors.ts'

export interface EnvEntry {
  readonly name: string
  /** Without its quotes. `$NAME` is not replaced yet. */
  readonly value: string
  /** It was in single quotes. */
  readonly isLiteral: boolean
  /** The file and the line, for errors. */
  readonly place: string
  /** Why the value cannot be used. It does no harm if the variable is set elsewhere, as when Docker has read the file. */
  readonly fault: string | undefined
}

/** A line, or the lines up to the quote that closes its value. */
const ENTRY =
  /(?:[^\n=:#]*[=:][^\S\n]*(?<quote>['"`])(?:\\\k<quote>|(?!\k<quote>).)*\k<quote>(?=[^\S\n]*[#\n]))?[^\n]*\n/gs

/** With a name alone, Docker passes a variable on. */
const LONE_NAME = /^\s*(?:export\s+)?(\w+)\s*$/
const NO_SETTING = 'this is no setting. Write NAME=value, or put # before a comment'

/** Throws BAD_INPUT [env-loses-nothing]. No error quotes a value, which may be secret. */
export function entriesIn(text: string, file: string): readonly EnvEntry[] {
  const entries: EnvEntry[] = []
  let line = 1
  for (const { 0: source, groups } of `${text}\n`.replace(/\r\n?/g, '\n').matchAll(ENTRY)) {
    const place = `${file}, line ${line}`
    line += source.split('\n').length - 1
    if (/^\s*(#|$)/.test(source)) continue
    const [name = LONE_NAME.exec(source)?.[1], value] = Object.entries(parse(source))[0] ?? []
    if (name === undefined) throw wrongEntry(place, NO_SETTING)
    const quote = groups?.['quote']
    const fault = value === undefined ? NO_SETTING : quote ? undefined : faultWithoutQuotes(name, source)
    entries.push({ name, value: value ?? '', isLiteral: quote === "'", place, fault })
  }
  return entries
}

function faultWithoutQuotes(name: string, source: string): string | undefined {
  const written = source.replace(/^[^=:]*[=:]/, '')
  if (/^[^#]*(?<!\s)#/.test(written) && !written.startsWith('# '))
    return `a # would cut off the value of ${name}. Put the value in single quotes, or a space before a comment`
  if (/^\s*['"`]/.test(written))
    return `the value of ${name} begins with a quote, but does not end with it. Close the quote, or put the whole value in another kind of quotes`
  return undefined
}

export const wrongEntry = (place: string, why: string): MeshError =>
  new MeshError('BAD_INPUT', `${place}: ${why}`)
