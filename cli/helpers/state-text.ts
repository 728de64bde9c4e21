// Shows a value on a terminal: nested, with large parts shortened. Each says how much it leaves out.

import { printable } from '../../node/ops/observe/printable.ts'
import { UsageError } from './errors.ts'
import { count } from './output.ts'

const WIDTH = 100
const MOST_ITEMS = 20
/** Texts are shortened to the rest of a line, but not to less than this. */
const LEAST_TEXT = 30
/** Columns for a field's name, and for the note of what is left out. */
const ASIDE = 45
/** Deeper objects are only counted. */
const MOST_DEPTH = 6

type StateFields = Readonly<Record<string, unknown>>

/** `value` is plain JSON. */
export const valueText = (value: unknown): string =>
  `${typeof value === 'string' ? quoted(value) : lines(value, '', 0)}\n`

function lines(value: unknown, indent: string, depth: number): string {
  if (typeof value === 'string') return clipped(value, WIDTH - ASIDE - indent.length)
  if (typeof value !== 'object' || value === null) return String(value)
  const isList = Array.isArray(value)
  const all = Object.entries(value as StateFields)
  const [open, close] = isList ? '[]' : '{}'
  if (all.length === 0) return `${open}${close}`
  if (depth >= MOST_DEPTH) return `${open}… ${sizeOf(all.length, isList)}${close}`
  const inner = `${indent}  `
  const items = all.slice(0, MOST_ITEMS).map(([name, item]) => {
    const text = lines(item, inner, depth + 1)
    return isList ? text : `${nameOf(name)}: ${text}`
  })
  const more = all.length - items.length
  if (more > 0) items.push(`… ${sizeOf(more, isList)} more`)
  const short = `${open}${isList ? '' : ' '}${items.join(', ')}${isList ? '' : ' '}${close}`
  if (indent.length + short.length <= WIDTH && !short.includes('\n')) return short
  return `${open}\n${items.map((item) => `${inner}${item}\n`).join('')}${indent}${close}`
}

const sizeOf = (size: number, isList: boolean): string => count(size, isList ? 'item' : 'field')

const nameOf = (name: string): string => (/^[\w$]{1,50}$/.test(name) ? name : clipped(name, LEAST_TEXT))

const quoted = (text: string): string => printable(JSON.stringify(text))

function clipped(text: string, room: number): string {
  const most = Math.max(LEAST_TEXT, room)
  const more = text.length - most
  return more > 0 ? `${quoted(text.slice(0, most))}… ${count(more, 'character')} more` : quoted(text)
}

/** The part of a value at `orders[3].lines`. Names with dots or brackets are written `["a.b"]`. */
export function partAt(value: unknown, path: string): unknown {
  const steps = [...path.matchAll(/\["((?:[^"\\]|\\.)*)"\]|\[(\d+)\]|\.?([^.[\]]+)/gy)]
  if (steps.map(([all]) => all).join('') !== path || path === '')
    throw new UsageError(`--path: "${path}" is not a path; write for example orders[3].lines`)
  let at = value
  let way = ''
  for (const [all, quoted, index, name] of steps) {
    const step = quoted === undefined ? (index ?? name!) : (JSON.parse(`"${quoted}"`) as string)
    if (typeof at !== 'object' || at === null || !Object.hasOwn(at, step))
      throw new UsageError(`--path: there is no ${all.replace(/^\./, '')} in ${way || 'the state'}`)
    at = (at as StateFields)[step]
    way += all
  }
  return at
}
