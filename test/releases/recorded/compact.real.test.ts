// What the last release has stored opens under the present code. Encrypted data also passes through all code for plain data.
// thorough.night.test.ts has the whole matrix, with the earlier releases and mesh versions.

import { describe } from 'vitest'
import { originNamed } from './dialect.ts'
import { RecordedSuite } from './suite.ts'

describe('0.7, with a key', () => {
  const suite = new RecordedSuite(originNamed('0.7'), true)
  suite.testsOfTheStop()
  suite.testOfRestoring('backup')
  suite.testsOfTheDirectories()
  suite.testsOfTheEnd()
})
