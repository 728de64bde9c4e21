// Reads a folder of texts, and cuts them into passages that the model can take in whole.

import { lstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

export type Passage = { file: string; line: number; text: string }

/** A file is read in one piece. */
const MAX_FILE_MB = 50

/**
 * The model ignores all after 512 tokens, and an English text has no more tokens than characters. So a passage has up to
 * 500 characters, and ends with the text, else with a paragraph, else with a word, else anywhere.
 */
const PASSAGE = /\S(?:.{0,499}$|.{100,499}(?=\n\n)|.{0,499}(?=\s)|.{499})/gsu

/** In the order of the files' names. `skip` hears of each file or subfolder that gives no passage, and why. */
export function* passagesIn(
  folder: string,
  skip: (file: string, why: string) => void,
  below = '',
): Generator<Passage> {
  for (const name of readdirSync(join(folder, below)).sort()) {
    if (name.startsWith('.') || name === 'node_modules') continue
    const file = join(below, name)
    try {
      // A link to a folder is not followed, because it could lead in a circle.
      if (lstatSync(join(folder, file)).isDirectory()) yield* passagesIn(folder, skip, file)
      else yield* cut(file, textOf(join(folder, file)))
    } catch (error) {
      skip(file, (error as Error).message)
    }
  }
}

function textOf(path: string): string {
  const stats = statSync(path)
  if (!stats.isFile()) throw new Error('it is no regular file')
  if (stats.size > MAX_FILE_MB * 1e6)
    throw new Error(`it has more than ${MAX_FILE_MB} MB. If it is a text, split it`)
  const text = decode(readFileSync(path))
  if (text === undefined || text.includes('\0'))
    throw new Error('it is binary, or not in UTF-8. If it is a text, save it as UTF-8')
  if (text.trim() === '') throw new Error('it is empty')
  return text.replaceAll(/\r\n?/g, '\n')
}

/** Reads UTF-8, and UTF-16 with a byte order mark. The decoder drops the mark. */
function decode(bytes: Buffer): string | undefined {
  try {
    return new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

function* cut(file: string, text: string): Generator<Passage> {
  let line = 1
  let counted = 0
  for (const { 0: passage, index } of text.trimEnd().matchAll(PASSAGE)) {
    for (; counted < index; counted++) if (text[counted] === '\n') line++
    yield { file, line, text: passage.trimEnd() }
  }
}
