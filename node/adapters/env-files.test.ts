// biome-ignore-all lint/suspicious/noTemplateCurlyInString: they are references of .env files

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { loadEnvFiles } from './env-files.ts'
import { dataDirIn } from './environment.ts'

/** The variables that these files add. */
function load(files: Readonly<Record<string, string | Buffer>>): object {
  const folder = mkdtempSync(join(tmpdir(), 'env-'))
  onTestFinished(() => {
    rmSync(folder, { recursive: true })
    loadEnvFiles(folder, undefined)
  })
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content)
  const before = { ...process.env }
  loadEnvFiles(folder, 'production')
  return Object.fromEntries(Object.entries(process.env).filter(([name, value]) => before[name] !== value))
}

test.each<[string | Buffer, object]>([
  ['A= \nB=1', { A: '', B: '1' }],
  ['A=# none yet\nB=1', { A: '', B: '1' }],
  ['A:\t\nB=1', { A: '', B: '1' }],
  [Buffer.from('\ufeffA=é\r\nB=1\r\n', 'utf16le'), { A: 'é', B: '1' }],
  ["# it's=a comment\n\nexport A = 'pa$word#1' # isn't\nB=$A!", { A: 'pa$word#1', B: 'pa$word#1!' }],
  ['A="1\n# 2\\n3"\nB=x # y', { A: '1\n# 2\n3', B: 'x' }],
  ['A=$(echo x) `echo y`\nB="pa\\$word 5$ $&"', { A: '$(echo x) `echo y`', B: 'pa$word 5$ $&' }],
  ['A=$B/$B\nB=1', { A: '1/1', B: '1' }],
  ['A=\nB=${A:-${C-x}}${A-y}${A+z}${C:+w}', { A: '', B: 'xz' }],
  ['MESH_DATA_DIR=~/data\nA=~', { MESH_DATA_DIR: join(homedir(), 'data'), A: '~' }],
  ['PATH=$UNSET\nA=$PATH', { A: process.env['PATH'] }],
])('%j is read', (content, variables) => expect(load({ '.env': content })).toEqual(variables))

test('the file of the mode wins, and can use the variables of the others', () => {
  expect(load({ '.env': 'A=1\nB=$UNSET', '.env.production': 'B=$A-2' })).toEqual({ A: '1', B: '1-2' })
})

test.each(['B=pa#word', 'B="Shop" <shop@example.com>', 'B', 'export B'])(
  '%j does no harm if the variable is set elsewhere',
  (line) => {
    expect(load({ '.env': line, '.env.local': 'B=1' })).toEqual({ B: '1' })
    load({})
    vi.stubEnv('B', 'from Docker')
    onTestFinished(() => void vi.unstubAllEnvs())
    expect(load({ '.env': `${line}\nA=$B` })).toEqual({ A: 'from Docker' })
  },
)

test.each<[string | Buffer, string]>([
  ['B', 'no setting'],
  ['B=${UNSET}/x', 'UNSET}, which is not set'],
  ['B="pa$word"', 'single quotes'],
  ['B=$B', 'depends on itself'],
  ['A=${A}2', 'another name'],
  ['B=${', 'names no variable'],
  ["B='pa\\$word'", 'in single quotes'],
  ['B=pa#word', 'cut off'],
  ['B="open\nC=1', 'does not end with it'],
  ['MESH_ARCHIVE ./backups', 'no setting'],
  ['MESH_DATA_DIR="C:\\new"', 'line break'],
  [Buffer.from('B=é', 'latin1'), 'not text'],
])('[env-loses-nothing]: %j is refused with its line', (content, said) => {
  const file = Buffer.concat([Buffer.from('A="\n"\n'), Buffer.from(content)])
  expect(() => load({ '.env': file })).toThrow(
    new RegExp(String.raw`\.env, line 3: .*${RegExp.escape(said)}`),
  )
  expect(process.env['A']).toBeUndefined()
})

test('a ~ that nothing has replaced does not become a folder', () => {
  expect(() => dataDirIn({ MESH_DATA_DIR: '~/data' })).toThrow('full path')
})
