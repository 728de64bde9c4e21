// Checks that docs/internals/protocol.md and its chapters have the same messages, commands, frames and rules as the code.

import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { isRelayable, type MeshMessage } from '../mesh/messages.ts'
import { PROTOCOL_VERSION } from '../node/net/transport/handshake.ts'
import { commands, messages } from '../node/net/transport/schemas.ts'
import { rulesIn } from './rule-codes.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const filesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((name) => `${folder}/${name}`)

const documents = ['docs/internals/protocol.md', ...filesIn('docs/internals/protocol')].map((path) => ({
  path,
  text: read(path),
}))
const everything = documents.map(({ text }) => text).join('\n')

/** The messages, commands or frames that have a heading in these chapters. */
const headingsIn = (isWanted: (chapter: string) => boolean): readonly string[] =>
  documents
    .filter(({ path }) => isWanted(basename(path, '.md')))
    .flatMap(({ text }) => [...text.matchAll(/^### `([a-z]\w*)`$/gm)].map((match) => match[1]!))
    .sort()

test('every message between two peers', () => {
  const documented = headingsIn((chapter) => !['commands', 'calls'].includes(chapter))
  expect(documented).toEqual(Object.keys(messages).sort())
})

test('every command of the registry', () => {
  expect(headingsIn((chapter) => chapter === 'commands')).toEqual(Object.keys(commands).sort())
})

test('every frame about calls', () => {
  const source = ['node/actors/messages/frames.ts', 'node/actors/messages/cycle-frames.ts']
    .map(read)
    .join('\n')
  const frames = [...source.matchAll(/interface \w+[^{]*\{\n {2}readonly kind: '(\w+)'/g)]
  expect(headingsIn((chapter) => chapter === 'calls')).toEqual(frames.map((match) => match[1]!).sort())
})

/** The names in the first column of a table with that title. */
function firstCells(title: string): readonly string[] {
  const [, rows] = new RegExp(`^\\| ${title} \\|.*\\n\\| ---.*\\n((?:\\|.*\\n)+)`, 'm').exec(everything) ?? []
  const cells = (rows ?? '').split('\n').map((row) => row.split(' | ')[0]!)
  return cells.flatMap((cell) => [...cell.matchAll(/`([\w-]+)`/g)].map((match) => match[1]!)).sort()
}

const sourcesIn = (folder: string): string[] =>
  filesIn(folder)
    .filter((path) => /(?<!\.test)\.ts$/.test(path))
    .map(read)

const KINDS = /readonly kind: '(\w+)'/g
const unionIn = (path: string, name: string): string =>
  read(path).split(`type ${name} =`)[1]!.split('\n\n')[0]!

test.each([
  ['handshake message', read('node/net/transport/handshake.ts'), /^ {2}(\w+): \{.*\},$/gm],
  ['answer', unionIn('node/actors/messages/frames.ts', 'Answer'), KINDS],
  ['question', sourcesIn('node').join('\n'), /= question\(\s*'(\w+)'/g],
  ['agenda change', read('checkpoint/records/agenda.ts'), /readonly \['(\w+)'/g],
])('the table of each %s', (title, source, pattern) => {
  const kinds = [...source.matchAll(pattern)].map((match) => match[1]!)
  expect(kinds.length).toBeGreaterThan(3)
  expect(firstCells(title)).toEqual([...new Set(kinds)].sort())
})

test('the steps of a backup, the services, and the reasons for refused commands', () => {
  const [, steps = ''] = /type Step = (.*)/.exec(read('node/actors/moment.ts')) ?? []
  expect(firstCells('step')).toEqual([...steps.matchAll(/'([\w-]+)'/g)].map((match) => match[1]!).sort())
  const [, reasons = ''] = /type RejectReason =([\s\S]*?)\n\n/.exec(read('mesh/registry/types.ts')) ?? []
  expect(firstCells('reason')).toEqual([...reasons.matchAll(/'([\w-]+)'/g)].map((match) => match[1]!).sort())
  const services = filesIn('node')
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => [...read(path).matchAll(/SERVICE = '([\w-]+)'/g)].map((match) => match[1]!))
  expect(firstCells('service')).toEqual(services.sort())
})

test('the protocol version', () => {
  expect(everything).toContain(`\`version\` ${PROTOCOL_VERSION}, `)
})

test('which messages may take a detour', () => {
  const [, listed = ''] = /`message` is one of (.*)\./.exec(everything) ?? []
  const kinds = Object.keys(messages)
  expect([...listed.matchAll(/`(\w+)`/g)].map((match) => match[1]!).sort()).toEqual(
    kinds.filter((kind) => isRelayable({ kind } as MeshMessage)).sort(),
  )
})

/** The rules that a file declares itself. Some files also explain a rule of docs/guarantees.md. */
const ownRulesIn = (source: string) => rulesIn(source).filter((code) => !/^R\d/.test(code))

/** A list of rules, below a line with the names of their files. */
const LISTS = /^Rules of (`.*`)[^`\n]*:\n\n((?:- [^\n]*\n(?: {2}[^\n]*\n)*)+)/gm
const lists = [...everything.matchAll(LISTS)].map(([, files, rules]) => ({
  files: [...files!.matchAll(/`([^`]+)`/g)].map((match) => match[1]!),
  rules: rules!.split(/^- /m).slice(1),
}))
const codeOf = (rule: string): string => /^\*\*([A-Z]\d+)\*\* /.exec(rule)?.[1] ?? rule

test('every rule of the protocol, and of each other file whose rules are listed', () => {
  for (const { files, rules } of lists) {
    const declared = new Set(files.flatMap((path) => ownRulesIn(read(path))))
    expect(rules.map(codeOf), files.join(', ')).toEqual(
      [...declared].sort((a, b) => a.localeCompare(b, 'en', { numeric: true })),
    )
  }
  const listed = new Set(lists.flatMap(({ files }) => files))
  const sources = filesIn('mesh').filter(
    (path) => path.endsWith('.ts') && !/\.(test|testing)\.ts$/.test(path),
  )
  expect(sources.filter((path) => ownRulesIn(read(path)).length > 0 && !listed.has(path))).toEqual([])
})

test('every rule says what would go wrong without it', () => {
  const rules = lists.flatMap((list) => list.rules)
  expect(rules.length).toBeGreaterThan(100)
  expect(rules.filter((rule) => !rule.includes('\n  Otherwise '))).toEqual([])
})

test('outside of its own list, a rule is cited with its file', () => {
  const guarantees = read('docs/guarantees.md')
  const prose = everything
    .replaceAll(LISTS, (list) => list.replaceAll(/^- \*\*\w+\*\*/gm, ''))
    .replaceAll(/^\| I\d+ \|/gm, '')
  const cited = [...prose.matchAll(/`([a-z-]+) ([A-Z]\d+)`/g)].map(([, file, code]) => ({
    file: file!,
    code: code!,
  }))
  const declares = (file: string, code: string): boolean =>
    file === 'guarantees'
      ? guarantees.includes(`**${code}** `)
      : lists.some(
          ({ files, rules }) =>
            files.some((path) => basename(path, '.ts') === file) &&
            rules.some((rule) => codeOf(rule) === code),
        )
  expect(cited.filter(({ file, code }) => !declares(file, code))).toEqual([])
  expect(prose.replaceAll(/`[^`\n]*`/g, '').match(/\b[A-Z]\d{1,2}\b/g)).toBeNull()
})
