import { expect, test } from 'vitest'
import { glibcProblem, whyNotLoaded } from './system.ts'

const linux = (glibc: string | undefined) => ({ platform: 'linux-x64', glibc })

test.each([linux('2.34'), linux('3.0'), { platform: 'darwin-arm64', glibc: undefined }])(
  'the C library is good enough: %o',
  (system) => expect(glibcProblem(system)).toBeUndefined(),
)

test.each([
  ['Alpine', 'Error loading shared library libatomic.so.1', linux(undefined), ['linux-x64']],
  ['2.34 or newer', "version `GLIBC_2.34' not found", linux('2.31'), ['linux-x64']],
  ['install libatomic1', 'libatomic.so.1: cannot open shared object file', linux('2.36'), ['linux-x64']],
  ['does not load: file too short', 'file too short', linux('2.36'), ['linux-x64']],
  ['no binaries for linux-x64, only for darwin-arm64', 'Cannot find module', linux('2.36'), ['darwin-arm64']],
  ['inside a bundle', 'Cannot find module', linux('2.36'), []],
])('an addon that does not load is explained: %s', (says, reason, system, installed) => {
  expect(whyNotLoaded(reason, system, installed)).toContain(says)
})
