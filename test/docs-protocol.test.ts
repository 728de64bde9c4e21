// Checks that docs/internals/protocol.md and its chapters have the same messages, commands and frames as the code.

import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { CHANGE_KINDS } from '../checkpoint/records/task-queue.ts'
import { isRelayable, type MeshMessage } from '../mesh/messages.ts'
import { PROTOCOL_VERSION } from '../node/net/transport/handshake.ts'
import { commands, messages } from '../node/net/transport/schemas.ts'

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
  const source = read('node/kernel/messages/frames.ts')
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
  ['answer', unionIn('node/kernel/messages/frames.ts', 'Answer'), KINDS],
  ['request', sourcesIn('node').join('\n'), /= request(?:Type|ToEachHost)\(\s*'(\w+)'/g],
  ['task queue change', CHANGE_KINDS.join(' '), /(\w+)/g],
  ['change of workflows', read('node/modules/workflows/workflow-table.ts'), /readonly \['(\w+)'/g],
])('the table of each %s', (title, source, pattern) => {
  const kinds = [...source.matchAll(pattern)].map((match) => match[1]!)
  expect(kinds.length).toBeGreaterThan(2)
  expect(firstCells(title)).toEqual([...new Set(kinds)].sort())
})

test('the services, and the reasons for refused commands', () => {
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

test('which messages may be forwarded', () => {
  const [, listed = ''] = /`message` is one of (.*)\./.exec(everything) ?? []
  const kinds = Object.keys(messages)
  expect([...listed.matchAll(/`(\w+)`/g)].map((match) => match[1]!).sort()).toEqual(
    kinds.filter((kind) => isRelayable({ kind } as MeshMessage)).sort(),
  )
})
