import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { passagesIn } from './passages.ts'

const scratch = mkdtempSync(join(tmpdir(), 'passages-'))
after(() => rmSync(scratch, { recursive: true }))

function folderWith(files: Record<string, string | Uint8Array>): string {
  const folder = mkdtempSync(join(scratch, 'texts-'))
  for (const [file, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), content)
  }
  return folder
}

function read(folder: string) {
  const skipped: Record<string, string> = {}
  const passages = [...passagesIn(folder, (file, why) => (skipped[file] = why))]
  return { passages, skipped }
}

test('a text gives the same passages, however it was saved', () => {
  const first = 'The café opens at nine. '.repeat(15).trim()
  const second = 'It closes\nat five. '.repeat(15).trim()
  const clean = `${first}\n\n${second}\n`
  const ofWindows = `\ufeff${clean.replaceAll('\n', '\r\n')}`
  const utf16 = (): Buffer => Buffer.from(ofWindows, 'utf16le')
  for (const saved of [clean, clean.trim(), ofWindows, utf16(), utf16().swap16()])
    assert.deepEqual(read(folderWith({ 'a.txt': saved })).passages, [
      { file: 'a.txt', line: 1, text: first },
      { file: 'a.txt', line: 3, text: second },
    ])
})

test('a long text is cut without a loss, also if it has no spaces', () => {
  for (const text of ['one more word '.repeat(100_000), `x${'🙂'.repeat(2000)}`]) {
    const texts = read(folderWith({ long: text })).passages.map(({ text }) => text)
    assert(texts.every((each) => [...each].length <= 500 && each.isWellFormed()))
    assert.equal(texts.join(text.includes(' ') ? ' ' : ''), text.trim())
  }
})

test('subfolders are read, and each file that is no text is named with the reason', () => {
  const folder = folderWith({
    'deep/er/a.md': 'A text',
    '.git/config': 'hidden',
    'blank.txt': '\ufeff\r\n',
    'latin1.txt': Buffer.from('café', 'latin1'),
    'zeros.bin': new Uint8Array(10),
  })
  symlinkSync(folder, join(folder, 'circle'), 'junction')
  const { passages, skipped } = read(folder)
  assert.deepEqual(passages, [{ file: join('deep/er/a.md'), line: 1, text: 'A text' }])
  const notText = 'it is binary, or not in UTF-8. If it is a text, save it as UTF-8'
  assert.deepEqual(skipped, {
    'blank.txt': 'it is empty',
    circle: 'it is no regular file',
    'latin1.txt': notText,
    'zeros.bin': notText,
  })
})
