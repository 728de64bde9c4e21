import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Project } from './project.ts'

test('the files of an app are read as Windows saves them, and one that is no text is named', () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'project-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const write = (name: string, text: string, encoding: BufferEncoding): void =>
    writeFileSync(join(root, name), `\ufeff${text}\r\n`, encoding)
  write('package.json', '{"type":"module"}', 'utf8')
  write('tsconfig.json', '{"extends":"./base.json"}', 'utf16le')
  write('base.json', '{"compilerOptions":{"paths":{"@/*":["./*"]}}}', 'utf16le')
  write('main.ts', '// é', 'utf16le')
  const main = join(root, 'main.ts')
  const project = new Project(main, [])
  expect(project.source(main)).toMatchObject({ text: '// é\r\n', isModule: true })
  expect(project.resolve('@/main', main, ['import'])).toBe(main)
  write('main.ts', '// é', 'latin1')
  expect(() => project.source(main)).toThrow('main.ts, line 1: it is not text')
  write('main.ts', '', 'utf8')
  write('package.json', '{"type":"module",}', 'utf8')
  expect(() => project.source(main)).toThrow('package.json is not JSON')
})
