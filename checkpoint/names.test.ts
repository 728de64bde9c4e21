import fc from 'fast-check'
import { expect, test } from 'vitest'
import { nameAt } from './names.ts'

const read = (bytes: Buffer): string => nameAt(bytes, 0, bytes.length)

test('any bytes are read as UTF-8, the first time and again', () => {
  const bytes = fc
    .oneof(fc.uint8Array(), fc.string({ unit: 'binary' }), fc.string())
    .map((each) => Buffer.from(each))
  fc.assert(
    fc.property(bytes, bytes, (before, name) => {
      const all = Buffer.concat([before, name, before])
      for (let time = 0; time < 2; time++)
        expect(nameAt(all, before.length, before.length + name.length)).toBe(name.toString())
    }),
  )
})

test('names with the same end are not mistaken for each other', () => {
  for (const name of ['Cart/a long name', 'Card/a long name', 'Cart/a long name'])
    expect(read(Buffer.from(name))).toBe(name)
})

test('a name is not mistaken for one whose characters are its bytes', () => {
  // Enough names that some of them get the same place as their twin.
  for (let n = 0; n < 50_000; n++) {
    const name = `é${n}é${n % 251}é`
    const twin = Buffer.from(name).toString('latin1')
    if (read(Buffer.from(twin)) !== twin || read(Buffer.from(name)) !== name) expect.fail(name)
  }
})
