// Reads the lines of pins.txt, and prints values in its notation.

import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'
import { Reference } from '../../../checkpoint/records/reference.ts'
import { temporal } from '../../../checkpoint/temporal.ts'

export interface Pin {
  /** The line as it is in the file. */
  readonly text: string
  readonly lineNumber: number
  /** The first mesh version whose releases all know what the line has. */
  readonly version: number
  /** A name in `FORMATS`. */
  readonly format: string
  /** Each call makes the value anew, so a writer may keep or change it. */
  value(): never
  result(): never
}

const LOG = 'ab'.repeat(32)

/** What a line can use besides JavaScript's own names. */
const NAMES = {
  LOG,
  Temporal: temporal(),
  hex: (digits: string): Buffer => Buffer.from(digits, 'hex'),
  ref: (type: string, name: string, init = new Uint8Array()): Reference =>
    new Reference({ type, name, init }),
}

const compiled = (expression = 'undefined'): (() => never) => {
  const make = compileFunction(`return (${expression})`, Object.keys(NAMES))
  return () => make(...Object.values(NAMES)) as never
}

export function pinOf(text: string, lineNumber: number): Pin {
  const [version, format = '', value, result] = text.split(' | ')
  return {
    text,
    lineNumber,
    version: Number(version),
    format,
    value: compiled(value),
    result: compiled(result),
  }
}

export const readPins = (): readonly Pin[] =>
  readFileSync(new URL('pins.txt', import.meta.url), 'utf8')
    .split('\n')
    .flatMap((text, at) => (text === '' || text.startsWith('#') ? [] : pinOf(text, at + 1)))

/** An expression for plain data, bytes, Maps and Sets. */
export function notationOf(value: unknown): string {
  if (value === LOG) return 'LOG'
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value !== 'object' || value === null) return String(value)
  if (value instanceof Uint8Array) return `hex("${Buffer.from(value).toString('hex')}")`
  if (value instanceof Map || value instanceof Set)
    return `new ${value.constructor.name}(${notationOf([...value])})`
  if (Array.isArray(value)) return `[${value.map(notationOf).join(', ')}]`
  const fields = Object.entries(value).flatMap(([name, field]) =>
    field === undefined
      ? []
      : `${/^[a-z]\w*$/i.test(name) ? name : JSON.stringify(name)}: ${notationOf(field)}`,
  )
  return `{${fields.join(', ')}}`
}
