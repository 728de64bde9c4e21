import { expect, test } from 'vitest'
import { textOf, textsOf } from './text.ts'

const TEXT = 'é\r\n😀\u010a\ufffd\n'
const marked = (encoding: BufferEncoding): Buffer => Buffer.from(`\ufeff${TEXT}`, encoding)

async function byteByByte(bytes: Buffer): Promise<string> {
  let whole = ''
  for await (const text of textsOf(Array.from(bytes, (byte) => Uint8Array.of(byte)))) whole += text
  return whole
}

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', marked('utf8')],
  ['UTF-16LE', marked('utf16le')],
  ['UTF-16BE', marked('utf16le').swap16()],
])('%s is read, however it is cut', async (_, bytes) => {
  expect([textOf(bytes), await byteByByte(bytes)]).toEqual([TEXT, TEXT])
})

test.each([
  ['Latin-1', Buffer.from('a\né\n', 'latin1'), 2],
  ['half a character', Buffer.from('a\n\né').subarray(0, -1), 3],
  ['UTF-16 without a mark', Buffer.from('ab', 'utf16le'), 1],
  ['UTF-16 that was appended to UTF-8', Buffer.concat([Buffer.from('a\n'), Buffer.from('b', 'utf16le')]), 2],
])('%s is refused with its line', async (_, bytes, line) => {
  expect(() => textOf(bytes)).toThrow(`line ${line}: it is not text`)
  await expect(byteByByte(bytes)).rejects.toThrow(`line ${line}: it is not text`)
})
