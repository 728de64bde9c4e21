// Reads the planted bugs from catalogue/, which has a file for each area and a paragraph for each bug
// (docs/internals/simulator.md).

import { readdirSync, readFileSync } from 'node:fs'
import type { Detector, Hunk, Mutant } from './mutant.ts'

const FOLDER = new URL('catalogue/', import.meta.url)

/** The bugs in a text. Throws for a line without a meaning. */
function mutantsIn(text: string): readonly Mutant[] {
  return text
    .trim()
    .split(/\n{2,}/)
    .filter((paragraph) => !paragraph.startsWith('#'))
    .map(mutantOf)
}

function mutantOf(paragraph: string): Mutant {
  const [head = '', breaks = '', ...lines] = paragraph.split('\n')
  const [, name, rule] = /^(\w+) \((.+)\)$/.exec(head) ?? []
  if (name === undefined || rule === undefined) throw new Error(`no name with its rule in brackets: ${head}`)
  const changes: { file: string; from: string[]; to: string[] }[] = []
  const tests: Detector[] = []
  const notes: { guarantee?: string; beyondSeeds?: string } = {}
  for (const line of lines) {
    const [, file, title] = /^([\w./-]+\.ts)(?:: (.+))?$/.exec(line) ?? []
    if (/^-( |$)/.test(line)) changes.at(-1)?.from.push(line.slice(2))
    else if (/^\+( |$)/.test(line)) changes.at(-1)?.to.push(line.slice(2))
    else if (line.startsWith('guarantee: ')) notes.guarantee = line.slice('guarantee: '.length)
    else if (line.startsWith('beyond seeds: ')) notes.beyondSeeds = line.slice('beyond seeds: '.length)
    else if (file?.endsWith('.test.ts')) tests.push({ file, ...(title === undefined ? {} : { title }) })
    else if (file !== undefined && title === undefined) changes.push({ file, from: [], to: [] })
    else throw new Error(`${name}: neither a file, nor a change, nor a test: ${line}`)
  }
  return { name, rule, breaks, ...notes, patch: changes.map(hunkOf), tests }
}

/** Lines without a replacement are removed completely. */
const hunkOf = ({ file, from, to }: { file: string; from: string[]; to: string[] }): Hunk =>
  to.length === 0
    ? { file, find: `${from.join('\n')}\n`, replace: '' }
    : { file, find: from.join('\n'), replace: to.join('\n') }

/** All planted bugs, by area. */
export const MUTANTS: readonly Mutant[] = readdirSync(FOLDER)
  .sort()
  .flatMap((name) => mutantsIn(readFileSync(new URL(name, FOLDER), 'utf8')))
