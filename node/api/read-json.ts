// The one reader of the JSON that people give: in files, arguments, forms and plain HTTP.
//
// - [json-arrives-as-written] A value arrives as it was written, or the error names its line and place. `JSON.parse` alone
//   rounds a 64-bit ID, makes Infinity of 1e999, and keeps only the last of two equal keys.
//
// `JSON.parse` builds the value, and one pass over the text finds what it has changed. A reviver would be ten times slower, and
// never sees the first of two keys.

import { rethrowUnless } from '../../checkpoint/expected-errors.ts'
import { MAX_DEPTH } from '../../checkpoint/records/checked.ts'
import { shortened } from './shortened.ts'
import { FLATTEN } from './unfit-values.ts'

/** The keys and indexes that lead to a part of a value. */
export type JsonPath = readonly (string | number)[]

export interface JsonFault {
  readonly kind: 'syntax' | 'value' | 'depth'
  readonly problem: string
  readonly advice: string
  readonly path: JsonPath
  /** From 1. Left out if only the path is known. */
  readonly line?: number | undefined
}

export class UnfitJson extends Error {
  readonly code: 'BAD_INPUT' | 'TOO_LARGE'
  readonly fault: JsonFault

  constructor(fault: JsonFault) {
    const { kind, problem, advice, path } = fault
    const place = path.length === 0 ? '' : `, ${kind === 'syntax' ? 'near' : 'at'} ${placeOf(path)}`
    super(shortened(`${problem}${place}. ${advice}`))
    this.code = kind === 'depth' ? 'TOO_LARGE' : 'BAD_INPUT'
    this.fault = fault
  }
}

const placeOf = (path: JsonPath): string =>
  path
    .map((step) => (/^[a-z_$][\w$]*$/i.test(`${step}`) ? `.${step}` : `[${JSON.stringify(step)}]`))
    .join('')
    .replace(/^\./, '')

export const isNotJson = (
  error: unknown,
): error is UnfitJson & { readonly fault: { readonly kind: 'syntax' } } =>
  error instanceof UnfitJson && error.fault.kind === 'syntax'

type Finding = Pick<JsonFault, 'kind' | 'problem' | 'advice'>

/** The message of `JSON.parse` is not passed on, because it quotes the text, which may be secret. */
export const NOT_JSON: Finding = {
  kind: 'syntax',
  problem: 'it is not JSON',
  advice: 'Check its quotes, commas and brackets',
}
export const TOO_DEEP: Finding = {
  kind: 'depth',
  problem: `a value is nested more than ${MAX_DEPTH} levels deep`,
  advice: FLATTEN,
}
export const KEY_TWICE: Finding = { kind: 'value', problem: 'a key is given twice', advice: 'Remove one' }
/** Code that copies such a key into an object would write to a prototype. */
const PROTO_KEY: Finding = { kind: 'value', problem: 'no key may be __proto__', advice: 'Rename it' }

/** Tagged JSON has up to three brackets for a level, as in `{"$map":[[`, and a few around a state and its innermost values. */
export const MOST_BRACKETS = 3 * MAX_DEPTH + 16

/** Throws UnfitJson [json-arrives-as-written]. */
export function readJson(text: string): unknown {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    rethrowUnless(error, SyntaxError)
    // V8 names the position of each fault but a misplaced token, which the scan finds.
    const position = / JSON at position (\d+)( \(line \d+ column \d+\))?$/.exec(error.message)?.[1]
    scan(text, Number(position ?? text.trimEnd().length))
  }
  scan(text)
  return value
}

/** An argument that a person types. A word that does not look like JSON is a string, so that names need no quotes. */
export function readWord(word: string): unknown {
  try {
    return readJson(word)
  } catch (error) {
    if (isNotJson(error) && /^\s*[^\s{["]/.test(word)) return word
    throw error
  }
}

/**
 * What needs no check. A double keeps any decimal of 15 digits, and programs print fractions with up to 17 digits to name a double.
 */
const SHORT_SCALAR = /-?(?:0\.0{0,9}\d{1,17}|(?=\d{1,15}(?!\d))[\d.]{1,18})(?![\d.eE])|true|false|null/y
const NUMBER = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/** Throws the first fault of `text`. `brokenAt`: it is no JSON, and the fault is at this position or before it. */
function scan(text: string, brokenAt?: number): void {
  /** For each open bracket, the current index or key. An object has '' before its first key. */
  const path: (string | number)[] = []
  /** The keys of each open object, by its depth. */
  const keys: Set<string>[] = []
  let at = 0
  let previous = ':'
  const unfit = (finding: Finding): UnfitJson => {
    const known =
      finding === TOO_DEEP ? [] : path.at(-1) === '' && previous === '{' ? path.slice(0, -1) : path
    return new UnfitJson({ ...finding, path: known, line: text.slice(0, at).split('\n').length })
  }
  const isJson = brokenAt === undefined
  for (const end = brokenAt ?? text.length; at < end; at++) {
    const token = text[at]!
    const depth = path.length - 1
    switch (token) {
      case ' ':
      case '\t':
      case '\r':
      case '\n':
        continue
      case '{':
      case '[':
        if (path.push(token === '[' ? 0 : '') > MOST_BRACKETS) throw unfit(isJson ? TOO_DEEP : NOT_JSON)
        if (token === '{') keys[depth + 1] = new Set()
        break
      case '}':
      case ']':
      case ',':
      case ':':
        if (!isJson && /^(?:[,:].|\[[^\]])$/.test(previous + token)) throw unfit(NOT_JSON)
        if (token === '}' || token === ']') path.pop()
        else if (token === ',' && typeof path[depth] === 'number') path[depth]++
        break
      case '"': {
        const close = endOfString(text, at)
        if (close >= end) throw unfit(NOT_JSON)
        if (typeof path[depth] === 'string' && (previous === '{' || previous === ',')) {
          const written = text.slice(at + 1, close)
          const key: string = isJson && written.includes('\\') ? JSON.parse(`"${written}"`) : written
          path[depth] = key
          if (isJson && key === '__proto__') throw unfit(PROTO_KEY)
          if (isJson && keys[depth]!.has(key)) throw unfit(KEY_TWICE)
          keys[depth]!.add(key)
        }
        at = close
        break
      }
      default: {
        SHORT_SCALAR.lastIndex = at
        if (SHORT_SCALAR.test(text)) {
          at = SHORT_SCALAR.lastIndex - 1
          break
        }
        NUMBER.lastIndex = at
        const number = NUMBER.exec(text)?.[0]
        if (number === undefined) throw unfit(NOT_JSON)
        if (isJson && !isKept(number)) throw unfit(rounded(number))
        at += number.length - 1
      }
    }
    previous = token
  }
  if (!isJson) throw unfit(NOT_JSON)
}

/** The position of the quote that closes the string which opens at `from`, or the length of `text`. */
function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return at
  }
  return text.length
}

function rounded(number: string): Finding {
  const shown = number.length > 60 ? `${number.slice(0, 60)}…` : number
  return {
    kind: 'value',
    problem: `${shown} has more digits than a number can keep`,
    advice: `Write it as a string: "${shown}"`,
  }
}

const DOUBLE_DIGITS = 17
/** The limit of `toPrecision`. */
const MOST_DIGITS = 100
/** From here on, JavaScript prints an exponent. Below it, a long number may be an ID. */
const FIRST_WITH_EXPONENT = 1e21

/** The significant digits of a decimal number. */
export const digitsOf = (number: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(number.replace(/[eE].*|\./g, ''))?.[0] ?? ''

/** Whether the nearest double is the number that was written, or one that a program prints like this. */
function isKept(written: string): boolean {
  const size = Math.abs(Number(written))
  const digits = digitsOf(written)
  if (size === 0 || size === Number.POSITIVE_INFINITY) return digits === ''
  if (digits === digitsOf(String(size))) return true
  if (!/[.eE]/.test(written)) return false
  const mayBeId = size > Number.MAX_SAFE_INTEGER && size < FIRST_WITH_EXPONENT
  if (digits.length <= DOUBLE_DIGITS && !mayBeId) return true
  return digits.length <= MOST_DIGITS && digits === digitsOf(size.toPrecision(digits.length))
}
