// What pins.test.ts needs to know of a format, and the helpers that formats share.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PRESENT } from '../installed.ts'

export interface Format {
  /** The bytes, the text or the hash that the product makes of a value, in a mesh of the line's version. */
  write(value: never, version: number): unknown
  /** The value that the product makes of a result. A hash has none. */
  read?(result: never): unknown
  /** The product's reader for such values (checkpoint/shapes.ts). Each kind that it accepts at any depth needs a line. */
  shape?(value: never): unknown
  /** Further kinds that need a line, from a table of the product. */
  readonly kinds?: readonly unknown[]
  /** The kinds that a line covers. Without this method, those are all names, texts and numbers in its value. */
  kindsIn?(value: never, result: never): readonly unknown[]
  /** What is read also has the value's prototypes, holes and undefined fields. */
  readonly isExact?: true
}

export type Formats = Readonly<Record<string, Format>>

/**
 * The first group of each match in a source file, for kinds that have no table at run time, such as the members of a type.
 * With `declaration`, only from that text to the next empty line.
 */
export function inSource(file: string, pattern: RegExp, declaration?: string): readonly string[] {
  const source = readFileSync(join(PRESENT, file), 'utf8')
  const part = declaration === undefined ? source : (source.split(declaration)[1]?.split('\n\n')[0] ?? '')
  const found = Array.from(part.matchAll(pattern), ([, name]) => name!)
  if (found.length === 0) throw new Error(`${file} has nothing like ${pattern} in ${declaration ?? 'it'}`)
  return found
}

export const fieldsOf = (file: string, type: string): readonly string[] =>
  inSource(file, /readonly (\w+)\??:/g, `interface ${type} `)

/** The `kind` of each member of a union, or the first item of each of its tuples. */
export const membersOf = (file: string, type: string): readonly string[] =>
  inSource(file, /readonly (?:kind: |\[)'(\w+)'/g, `type ${type} =`)

export async function inFolder<Result>(use: (folder: string) => Promise<Result>): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), 'mesh-pins-'))
  try {
    return await use(folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
