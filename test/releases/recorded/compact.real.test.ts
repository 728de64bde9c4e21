// What the last release has stored opens under the present code, at each mesh version. Encrypted data also passes through all code
// for plain data. thorough.night.test.ts has the whole matrix, with the earlier releases.

import { describe } from 'vitest'
import { originNamed } from './dialect.ts'
import { RecordedSuite } from './suite.ts'

describe.each(['0.7', '0.7, not finalized'])('%s, with a key', (name) => {
  const suite = new RecordedSuite(originNamed(name), true)
  suite.testsOfTheStop()
  suite.testOfRestoring('backup')
  suite.testsOfTheDirectories()
  suite.testsOfTheEnd()
})
