import { expect, test } from 'vitest'
import { glibcProblem, whyNotLoaded } from './system.ts'

const linux = (glibc: string | undefined) => ({ platform: 'linux-x64', glibc })

test.each([linux('2.34'), linux('3.0'), { platform: 'darwin-arm64', glibc: undefined }])(
  'the C library is good enough: %o',
  (system) => expect(glibcProblem(system)).toBeUndefined(),
)

const missing = Object.assign(new Error('Cannot find addon'), { code: 'ADDON_NOT_FOUND' })
const refused = (reason: string) =>
  Object.assign(new Error('Cannot load addon', { cause: new Error(reason) }), { code: 'CANNOT_LOAD' })

test.each([
  ['Alpine', missing, linux(undefined)],
  ['2.34 or newer', refused("version `GLIBC_2.34' not found"), linux('2.31')],
  ['install libatomic1', refused('libatomic.so.1: cannot open shared object file'), linux('2.36')],
  ['does not load: file too short', refused('file too short'), linux('2.36')],
  ['inside a bundle', Object.assign(new Error('Cannot find addon'), { candidates: [] }), linux('2.36')],
  ['no binary for linux-x64', missing, linux('2.36')],
])('an addon that does not load is explained: %s', (says, error, system) => {
  expect(whyNotLoaded(error, system)).toContain(says)
})

test('another error of an import is not blamed on the system', () => {
  expect(whyNotLoaded(new SyntaxError('Unexpected token'), linux(undefined))).toBeUndefined()
})
